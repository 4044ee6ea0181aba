/** Checks `declareQueue` with PostgreSQL, with several processes, and from the command line. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { machineFolder } from '../../node/multiprocess/running-machine.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { mpreg, startMpreg } from '../../support/run-mpreg.ts'

async function start(settings: SettingsInput = {}) {
  const node = await createNode({ host: '127.0.0.1', port: 0, logLevel: 'CRITICAL', ...settings })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

describe('a declared queue', () => {
  it.runIf(isPostgresNeeded)(
    'is one queue in PostgreSQL, with the changes of all replicas',
    async () => {
      const server = await createPostgresServer()
      await server.start()
      onTestFinished(() => server.dispose())
      const persistenceConfig = { mode: 'postgres', postgresUrl: server.url } as const
      const options = [{ maxRetries: 8 }, { maxSize: 2 }, { maxInFlight: 7 }, { deadLettersMax: 9 }]
      const nodes: Node[] = []
      for (const index of options.keys())
        nodes.push(await start({ name: `r${index}`, persistenceConfig }))

      const answers = await Promise.all(
        nodes.map((node, at) => node.declareQueue('mails', options[at])),
      )

      const statuses = answers.map(({ status }) => status).sort()
      expect(statuses).toEqual(['created', 'updated', 'updated', 'updated'])
      const config = { max_retries: 8, max_size: 2, max_in_flight: 7, dead_letters_max: 9 }
      for (const node of nodes)
        await expect.poll(() => node.queues?.info('mails')?.config).toMatchObject(config)
      const [first, last] = [nodes[0], nodes.at(-1)]
      await first?.send('mails', 1)
      await first?.send('mails', 2)
      await expect(first?.send('mails', 3)).rejects.toThrow('maximum capacity')
      await first?.declareQueue('mails', { maxSize: 3 })
      await first?.send('mails', 3)
      expect(await last?.anywhere.queues.peek('mails')).toHaveLength(3)
    },
  )

  it('is created without storage if the only node with storage has set its name aside', async () => {
    const common = { enableDefaultQueue: true } as const
    const persistenceConfig = { mode: 'sqlite', dataDir: machineFolder() } as const
    const plain = await start({ ...common, name: 'plain' })
    const stored = { ...common, name: 'stored', persistenceConfig, peers: [plain.url] }
    const first = await start(stored)
    await first.declareQueue('bills')
    await expect.poll(() => plain.anywhere.queues.list()).toHaveLength(1)
    await first.send('bills', 'old')
    await first.stop()
    await using client = await connect({ url: plain.url })
    await expect
      .poll(() => client.call('queue_create', 'bills', null, null, false, true))
      .toMatchObject({ created: true })
    const holder = await start(stored)
    await expect.poll(() => holder.queues?.get('bills') === undefined).toBe(true)
    await holder.send('bills', 'new')
    await client.call('queue_delete', 'bills')

    expect(await plain.declareQueue('bills')).toMatchObject({ status: 'created' })
    expect(plain.queues?.get('bills')).toBeDefined()
  })

  it('is one queue for all processes of a machine, also across a reload', async () => {
    const storage = ['--persistence-mode', 'sqlite', '--persistence-dir', machineFolder()]
    const server = startMpreg(['server', 'start', '--processes', '2', ...storage])
    onTestFinished(async () => {
      server.process.kill('SIGTERM')
      await server.finished
    })
    const [, url = ''] = await server.printed(/^MPREG_URL=(\S+)\n/m)
    await using one = await connect({ url })
    await using other = await connect({ url })
    await Promise.all([one, other].map((client) => client.declareQueue('invoices')))
    for (const client of [one, other]) {
      await client.submit('invoices', 'own')
      await client.submit('invoices', 'repeated', { messageId: 'order-42' })
    }

    server.process.kill('SIGHUP')
    await expect.poll(() => server.stderr, { timeout: 240_000 }).toContain('reload done')

    await expect.poll(() => one.queues.list()).toHaveLength(1)
    const waiting = await other.queues.peek('invoices')
    expect(waiting.map(({ payload }) => payload)).toEqual(['own', 'repeated', 'own'])
  })

  it('is changed by operators, and only real changes are in the audit log', async () => {
    const token = 'of-the-operators-in-this-test'
    const node = await start({ mgmtEnabled: true, monitoringToken: token })
    const run = (...args: string[]) =>
      mpreg(args, { MPREG_URL: node.url, MPREG_MONITORING_TOKEN: token })
    for (const maxRetries of [1, 1, 2]) await node.declareQueue('mails', { maxRetries })

    const updated = await run('queue', 'update', 'mails', '--option', 'max_in_flight=5')
    const inputs = ['--input', 'option=max_retries', '--input', 'value=7', '--yes']
    const acted = await run('act', 'queue', 'update', 'mails', ...inputs)

    expect(JSON.parse(updated.stdout).changes).toEqual({ max_in_flight: { from: 10_000, to: 5 } })
    expect(acted).toMatchObject({ code: 0, stderr: expect.stringContaining('value=2') })
    const summaries = async (path: string) => {
      const headers = { authorization: `Bearer ${token}` }
      const text = await (await fetch(`${node.monitoringUrl}/mgmt/v1/${path}`, { headers })).text()
      return [...new Set(text.match(/queue mails was \w+( \([^)]* to \d+\))?/g))].sort()
    }
    const expected = [
      'queue mails was created',
      'queue mails was updated (max_in_flight from 10000 to 5)',
      'queue mails was updated (max_retries from 1 to 2)',
      'queue mails was updated (max_retries from 2 to 7)',
    ]
    expect(await summaries('audit')).toEqual(expected)
    await expect.poll(() => summaries('work/changes'), { timeout: 30_000 }).toEqual(expected)
  })
})
