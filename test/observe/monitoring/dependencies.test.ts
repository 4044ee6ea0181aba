import { once } from 'node:events'
import { Agent, createServer, get } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import { connect, createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { DependencyMeters } from '../../../src/observe/recording/dependency-meters.ts'
import { addQueue } from '../../support/add-queue.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { collectRows, observedTable } from '../../support/observed-table.ts'
import { reachableBytes } from '../../support/reachable-bytes.ts'

/** Starts a server that answers with the status in the path, and otherwise hangs up. */
async function startApi() {
  const server = createServer((request, response) => {
    const status = Number(request.url?.slice(1, 4))
    if (status > 0) response.writeHead(status).end('{}')
    else request.socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { host, url: `http://${host}` }
}

async function start(settings: SettingsInput = {}) {
  const { node } = await startMonitored({ release: 'r1', ...settings })
  onTestFinished(() => node.stop())
  return { node, rows: collectRows(node) }
}

const tableOf = (node: Node) => node.debugWork() as WorkTable

const CLIENTS = {
  fetch: (url: string) => fetch(url, { method: 'POST', body: 'secret' }).catch(() => {}),
  http: (url: string) =>
    new Promise((resolve) =>
      get(url, { auth: 'me:secret' }, (response) => resolve(response.resume())).on(
        'error',
        resolve,
      ),
    ),
}

describe('requests of the process', () => {
  it.each(['fetch', 'http'] as const)(
    'are recorded by host, once, at the node whose function makes them with %s',
    async (client) => {
      const { host, url } = await startApi()
      const other = await start()
      const { node, rows } = await start()
      node.register('quote', async () => {
        await nextTurn()
        for (const status of [200, 404, 401, 429, 503, 0])
          await CLIENTS[client](`${url}/${status}/secret?key=secret`)
        throw new Error('no quote')
      })
      await expect(node.call('quote')).rejects.toThrow('no quote')
      expect(rows('dependency')).toMatchObject([
        { name: host, caller: 'call:quote', release: 'r1', count: 6, failures: 4 },
      ])
      expect(rows('dependency')[0]?.answers).toEqual({
        'HTTP 200': { count: 1 },
        'HTTP 404': { count: 1 },
      })
      expect(other.rows('dependency')).toEqual([])
      const [call] = rows('call')
      expect(call?.own?.sum_ms).toBeLessThan(call?.total?.sum_ms ?? 0)
      const [span] = tableOf(node).examples.find([call?.failed_id ?? ''])
      expect(span?.steps.map(({ name }) => name)).toEqual(Array(6).fill(host))
      expect(span?.steps[4]?.error).toBe('HTTP 503')
      expect(span?.steps[5]?.error).toMatch(/ECONNRESET|UND_ERR_SOCKET/)
      expect(JSON.stringify([rows('dependency'), span])).not.toContain('secret')
    },
  )

  it('are recorded at the node whose handler or step makes them, and otherwise at the first', async () => {
    const { url } = await startApi()
    const first = await start()
    const { node, rows } = await start({ enableDefaultQueue: true })
    const ask = async () => (await fetch(`${url}/200`)).status
    await addQueue(node, 'mails')
    node.consume('mails', ask)
    await node.workflow('order', (run) => run.step('pay', ask)).ready
    await (await node.submit('mails', 1)).result()
    await (await node.workflows.start('order', 1)).result()
    await ask()
    expect(rows('dependency').map(({ caller }) => caller)).toEqual([
      'message:mails',
      'step:order/pay',
    ])
    expect(first.rows('dependency')).toMatchObject([{ count: 1 }])
    await first.node.stop()
    await ask()
    expect(rows('dependency')).toHaveLength(3)
  })

  it('say so if they wait for a socket of their agent', async () => {
    const { url } = await startApi()
    const env = createVirtualEnv({ seed: 1 })
    const table = observedTable(env)
    const meters = new DependencyMeters(env, table, undefined)
    meters.watchProcess()
    onTestFinished(() => meters.close())
    const reasons: unknown[] = []
    table.onInterval(({ rows }) => reasons.push(...rows.map(({ labels }) => labels.reason)))
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    const [unread] = await once(get(`${url}/404`, { agent }), 'response')
    const waiting = once(get(`${url}/200`, { agent }), 'response')
    await env.advance(20_000)
    expect(reasons).toContain('a free socket of their HTTP agent')
    unread.resume()
    ;(await waiting)[0].resume()
  })

  it('do not fail because the application cancels them', async () => {
    const { url } = await startApi()
    const { rows } = await start()
    const cancel = new AbortController()
    const request = get(`${url}/200`, { signal: cancel.signal })
    cancel.abort()
    await once(request, 'error')
    expect(rows('dependency').map(({ failures, losses }) => [losses, failures])).toEqual([
      [{ abandoned: 1 }, undefined],
    ])
  })

  it('are neither a tolerated failure nor the example of one if they are cancelled', async () => {
    const { url } = await startApi()
    const { node, rows } = await start()
    node.register('hedged', async () => {
      const cancel = new AbortController()
      const request = get(`${url}/200`, { signal: cancel.signal })
      cancel.abort()
      await once(request, 'error')
    })
    await node.call('hedged')
    const [{ caller, failed_id, tolerated } = {}] = rows('dependency')
    expect({ caller, failed_id, tolerated }).toEqual({ caller: 'call:hedged' })
  })

  it('do not store a URL that was passed as the host', async () => {
    const { rows } = await start()
    const request = get({
      host: 'ada@localhost/secret',
      lookup: (_host, _options, done) => setImmediate(done, new Error('unknown host'), ''),
    })
    await once(request, 'error')
    expect(rows('dependency')).toMatchObject([{ name: '(invalid host)', failures: 1 }])
  })

  it('lead to the trace of their run, as do its step and the run itself', async () => {
    const { host, url } = await startApi()
    const { node, rows } = await start({ enableDefaultQueue: true })
    const charge = () => fetch(`${url}/503`).then(() => Promise.reject(new Error('declined')))
    await node.workflow('order', (run) => run.step('charge', charge, { retries: 0 }), {
      onError() {},
    }).ready
    await (await node.workflows.start('order', 1, { id: 'o-1' })).result().catch(String)
    for (const kind of ['dependency', 'step', 'run'] as const)
      expect(rows(kind)).toContainEqual(expect.objectContaining({ failed_id: 'o-1' }))
    expect(
      tableOf(node)
        .examples.find(['o-1'])
        .flatMap(({ steps }) => steps),
    ).toContainEqual(expect.objectContaining({ name: host, error: 'HTTP 503' }))
  })

  it('do not include those of MPREG', async () => {
    const { url } = await startApi()
    const { node, rows } = await start()
    await (await connect(node.url)).close()
    const jwt = { jwksUrl: `${url}/200/keys?v=1`, issuer: 'i', audience: 'a', grant: () => ({}) }
    const guarded = await createNode({ port: 0, logLevel: 'ERROR' }, { users: { jwt } })
    await guarded.start()
    onTestFinished(() => guarded.stop())
    const token = `${Buffer.from('{"alg":"RS256"}').toString('base64url')}.e30.e30`
    await expect(connect({ url: guarded.url, authToken: token })).rejects.toThrow(
      'cannot be checked',
    )
    expect(rows('dependency')).toEqual([])
  })

  it('are not recorded if the setting is off', async () => {
    const { url } = await startApi()
    const { rows } = await start({ detectDependencies: false })
    await fetch(`${url}/200`)
    expect(rows('dependency')).toEqual([])
  })
})

describe('node.measure', () => {
  it('counts as nested time of a function, a handler and a step', async () => {
    using world = await measuredFabric(1, () => ({ enableDefaultQueue: true }))
    const node = world.fabric.node(0)
    const work = async () => {
      await world.sleep(0, 20)
      await node.measure('db', () => world.sleep(0, 300))
    }
    node.register('list', work)
    await addQueue(node, 'mails')
    node.consume('mails', work)
    const { ready } = node.workflow('order', (run) => run.step('page-17', work))
    void ready.then(() => node.workflows.start('order', 1))
    void node.call('list')
    void node.send('mails', 1)
    await world.fabric.advance(2_000)
    const rows = await world.rowsOf('db', 'caller')
    expect(Object.fromEntries(rows.map((row) => [row.caller, row.total?.sum_ms]))).toEqual({
      'call:list': 300,
      'message:mails': 300,
      'step:order/page-*': 300,
    })
    for (const name of ['list', 'mails', 'order/page-*'])
      expect((await world.rowsOf(name))[0]?.own?.sum_ms, name).toBeCloseTo(20, 0)
  })

  it('passes on results and errors, and stores only the class and code of an error', async () => {
    const { node, rows } = await start()
    const error = Object.assign(new RangeError('Key (mail)=(secret) exists'), { code: '23505' })
    expect(await node.measure('db', () => 7)).toBe(7)
    await expect(node.measure('db', () => Promise.reject(error))).rejects.toBe(error)
    await expect(node.measure('db', () => Promise.reject('secret'))).rejects.toBe('secret')
    await expect(node.measure('', () => 7)).rejects.toThrow('needs a name')
    const examples = Object.values(rows('dependency')[0]?.errors ?? {}).map((one) => one.example)
    expect(examples).toEqual(['RangeError 23505', 'Error'])
  })

  it('shows unfinished requests and their calls until they end', async () => {
    using world = await measuredFabric(1)
    const node = world.fabric.node(0)
    const answer = Promise.withResolvers<void>()
    node.register('list', () => node.measure('db', () => answer.promise))
    const open: unknown[] = []
    node.debugWork().onInterval(({ rows }) => {
      open.splice(0, open.length, ...rows.filter(({ labels }) => labels.operation === 'open'))
    })
    void node.call('list')
    void node.call('list')
    await world.fabric.advance(12_000)
    const cell = { level: 2, oldest_ms: expect.toSatisfy((ms) => ms >= 2_000 && ms <= 12_000) }
    expect(open).toMatchObject([
      { kind: 'dependency', name: 'db', labels: { caller: 'call:list' }, cell },
      { kind: 'call', name: 'list', cell },
    ])
    answer.resolve()
    await world.fabric.advance(10_000)
    expect(open).toEqual([])
  })

  it('takes at most 20 MB for 100,000 different hosts', async () => {
    const { node, rows } = await start()
    const bytes = () => reachableBytes() + process.memoryUsage().arrayBuffers
    const before = bytes()
    const outcomes = [() => 1, () => Promise.reject(null), () => new Promise(() => {}), () => 1]
    for (let index = 0; index < 100_000; index++)
      node
        .measure<unknown>(`tenant-${index}.example`, outcomes[index % 4] ?? Object)
        .catch(() => {})
    await nextTurn()
    expect(bytes() - before).toBeLessThan(20e6)
    expect(rows('dependency').reduce((sum, { count }) => sum + count, 0)).toBe(75_000)
  }, 60_000)
})
