/** A queue that requires encryption, on real storages. */
import { describe, expect, it } from 'vitest'
import { isEncryptionError, type SettingsInput } from '../../../src/index.ts'
import { connect } from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { sampleTests } from '../../support/sampled.ts'
import { inTransaction, newName, poolOf, useDatabase } from '../database-client/database.ts'
import { dumpOf, filesIn } from '../erasure/stored.ts'
import { withKeys } from './keys.ts'
import { inSqlite, nodesOn, serve, startWaiting } from './nodes.ts'

const REQUIRED = { requireEncryption: true }
const MARKER = 'private marker'
const REFUSAL = 'refuses an unencrypted value'

async function expectRefused(calls: Record<string, () => Promise<unknown>>): Promise<void> {
  const outcomes: Record<string, unknown> = {}
  for (const [name, call] of Object.entries(calls))
    outcomes[name] = await call().then(
      () => 'accepted',
      (error) => isEncryptionError(error) || String(error),
    )
  expect(outcomes).toEqual(Object.fromEntries(Object.keys(calls).map((name) => [name, true])))
}

describe.runIf(isPostgresNeeded)('requireEncryption', () => {
  const database = useDatabase()
  const inPostgres = () => ({ databaseUrl: database.url, clusterId: newName() })
  const storedIn = async ({ persistenceConfig }: SettingsInput) =>
    persistenceConfig?.dataDir ? filesIn(persistenceConfig.dataDir) : dumpOf(database.server)

  describe.each(Object.entries({ inPostgres, inSqlite }))('%s', (_, storage) => {
    if (storage === inSqlite) sampleTests()

    it('refuses a node without keys on every way in, and finishes older work', async () => {
      const settings = storage()
      const { start } = nodesOn(settings)
      const first = await start(withKeys('k1'))
      await serve(first).ready
      await first.declareQueue('workflow.ask', { requireEncryption: false })
      await startWaiting(first, 'mixed')
      await first.stop()

      const node = await start()
      const { events, workflows } = node
      await workflows.get('ask', 'mixed').signal('go', 'in plain text')
      await serve(node).ready
      for (const id of ['plain', 'unwanted']) await startWaiting(node, id)
      await node.declareQueue('work')
      const job = await node.submit('work', 'older')
      for (const queue of ['work', 'workflow.ask']) await node.declareQueue(queue, REQUIRED)
      await node.workflow('mail', () => null, { on: 'asked', queue: REQUIRED }).ready
      const signal = { signal: 'go', value: MARKER }
      await expectRefused({
        send: () => node.send('work', MARKER),
        burst: () =>
          Promise.any([1, 2, 3].map(() => node.send('work', MARKER))).catch((all) =>
            Promise.reject(all.errors[2]),
          ),
        submit: () => node.submit('work', MARKER),
        dependent: () => node.submit('work', MARKER, { after: [job] }),
        schedule: () =>
          node.anywhere.queues.schedule('work', 'daily', { cron: '0 0 * * *', payload: MARKER }),
        start: () => workflows.start('ask', MARKER),
        signal: () => workflows.get('ask', 'plain').signal('go', MARKER),
        request: () => workflows.get('ask', 'plain').request('go', MARKER),
        startOrSignal: () => workflows.startOrSignal('ask', MARKER, { id: 'new', ...signal }),
        fork: () => workflows.fork('ask', 'plain', { from: 'go' }),
        event: () => events.send('asked', MARKER),
      })
      expect(await workflows.get('ask', 'unwanted').cancel()).toBe(true)
      await node.stop()

      const last = await start(withKeys('k1'))
      await serve(last).ready
      expect(last.queues?.get('workflow.ask')?.config.require_encryption).toBe(true)
      await last.workflows.get('ask', 'plain').signal('unused', MARKER)
      await last.workflows.get('ask', 'plain').signal('go', 1)
      await last.workflows.startOrSignal('ask', MARKER, { id: 'new', ...signal })
      const results = ['mixed', 'plain', 'new'].map((id) => last.workflows.get('ask', id).result())
      expect(await Promise.all(results)).toEqual([
        ['input mixed', 'in plain text'],
        ['input plain', 1],
        [MARKER, MARKER],
      ])
      await last.stop()
      expect((await storedIn(settings)).includes(MARKER)).toBe(false)
    })

    it('runs a new job with a child, output and a redrive', async () => {
      const node = await nodesOn(storage()).start(withKeys('k1'))
      let fails = true
      const options = { queue: REQUIRED, onError() {} }
      await node.workflow('child', (_, input) => input, options).ready
      await node.workflow(
        'parent',
        async (run, input) => {
          await run.step('say', ({ output }) => output.write(input))
          const result = await run.child('child', 'child', input)
          if (fails) throw new Error('not yet')
          return result
        },
        options,
      ).ready
      const run = await node.workflows.start('parent', MARKER)
      await expect(run.result()).rejects.toThrow('not yet')
      fails = false
      expect(await node.queues?.get('workflow.parent')?.durably.redrive()).toBe(1)
      expect(await node.workflows.get('parent', run.id).result()).toBe(MARKER)
      const chunks: unknown[] = []
      for await (const chunk of run.output()) chunks.push(chunk)
      expect(JSON.stringify(chunks)).toContain(MARKER)
    })

    it('is not needed to encrypt the later events of a batch that was open without keys', async () => {
      const settings = storage()
      const batch = Promise.withResolvers<unknown>()
      const on = { event: 'used', batch: { max: 6, maxMs: 600_000 } }
      const later = Array<string>(5).fill(MARKER)
      for (const keys of [undefined, withKeys('k1')]) {
        const node = await nodesOn(settings).start(keys)
        await node.workflow('bill', (_, input) => batch.resolve(input), { on }).ready
        const sent = await node.events.sendMany(
          (keys ? later : ['older']).map((data) => ({ name: 'used', data })),
        )
        await sent[0]?.effects()
        if (keys) expect(await batch.promise).toEqual(['older', ...later])
        await node.stop()
      }
      expect((await storedIn(settings)).includes(MARKER)).toBe(false)
    })
  })

  it('refuses a database client without a current key, also in a transaction', async () => {
    const place = inPostgres()
    const node = await nodesOn(place).start(withKeys('k1'))
    await node.workflow('ask', (run) => run.waitFor('go'), { on: 'asked', queue: REQUIRED }).ready
    await startWaiting(node, 'open')
    await using keyless = await connect(place)
    await using reader = await connect({
      ...place,
      encryption: { ...withKeys('k1'), current: null },
    })
    const { events, workflows } = keyless
    await inTransaction(poolOf(database.url), (transaction) =>
      expectRefused({
        reader: () => reader.workflows.start('ask', 1),
        start: () => workflows.start('ask', 1, { transaction }),
        signal: () => workflows.get('ask', 'open').signal('go', 1, { transaction }),
        startOrSignal: () =>
          workflows.startOrSignal('ask', 1, { id: 'open', signal: 'go', value: 1, transaction }),
        event: () => events.send('asked', 1, { transaction }),
      }),
    )
  })

  it.each([
    [
      'step',
      `job_part SET value = regexp_replace(value, ',"encrypted":\t"[^"]+"', '') WHERE name LIKE 'step/%' AND job`,
    ],
    [
      'signal',
      `job_part SET value = '{"name":"go","at":1,"value":2}' WHERE name = 'signal/00000000' AND job`,
    ],
    ['message', `message SET body = replace(body, 'x-mpreg-encrypted', 'other') WHERE name`],
  ])('does not run with a plain %s, until the option is turned off', async (_, edit) => {
    const { logs, start } = nodesOn(inPostgres())
    const node = await start(withKeys('k1'))
    const worker = serve(node)
    await worker.ready
    await node.declareQueue('workflow.ask', REQUIRED)
    const run = node.workflows.get('ask', newName())
    await startWaiting(node, run.id)
    await worker.stop()
    await run.signal('go', 1)
    await database.sql(`UPDATE mpreg.${edit} = $1`, [run.id])
    const seen: unknown[] = []
    serve(node, seen)
    await logs(REFUSAL)
    expect(seen).toEqual([])
    await node.declareQueue('workflow.ask', { requireEncryption: false })
    expect(await run.result()).toHaveLength(2)
  })

  it('does not hand out a plain result', async () => {
    const place = inPostgres()
    const node = await nodesOn(place).start(withKeys('k1'))
    await node.declareQueue('work', REQUIRED)
    node.consume('work', () => 1)
    const job = await node.submit('work', null)
    expect(await job.result()).toBe(1)
    await database.sql("UPDATE mpreg.job SET result = '2' WHERE name = $1", [job.id])
    await using client = await connect({ ...place, encryption: withKeys('k1') })
    await expect(client.job('work', job.id).result()).rejects.toThrow(REFUSAL)
  })
})
