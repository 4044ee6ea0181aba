/** Tests draining a node as an operator does it: with the command line, on real nodes. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { connect, connectCluster } from '../../../src/client-node.ts'
import type { Node, SettingsInput } from '../../../src/node/app/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { addQueue } from '../../support/add-queue.ts'
import type { MonitoredNode } from '../../support/monitored-node.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'

const TOKEN = 'operators-only'
const OPERATOR = { headers: { Authorization: `Bearer ${TOKEN}` } }
const running: { stop(): Promise<unknown> }[] = []

afterEach(async () => {
  for (const one of running.splice(0).reverse()) await one.stop()
})

async function start(
  name: string,
  settings: SettingsInput = {},
  prepare?: (node: Node) => void,
): Promise<MonitoredNode> {
  const one = await startMonitored(
    { name, mgmtEnabled: true, monitoringToken: TOKEN, ...settings },
    prepare,
  )
  running.push(one)
  return one
}

/** Starts two nodes of one cluster that know each other. */
async function startPair(settings: SettingsInput = {}, prepare?: (node: Node) => void) {
  const oak = await start('oak', settings, prepare)
  const elm = await start('elm', { ...settings, peers: [oak.node.url] }, prepare)
  for (const one of [oak, elm])
    await vi.waitFor(
      async () => expect(await statuses(one)).toEqual({ oak: AT_WORK, elm: AT_WORK }),
      WAIT,
    )
  return { oak, elm }
}

const WAIT = { timeout: 60_000, interval: 50 }
/** On a busy machine, a node can be degraded for a while. */
const AT_WORK = expect.stringMatching(/healthy|degraded/)

async function statuses(at: MonitoredNode): Promise<Record<string, string>> {
  const { nodes } = (await at.json('/mgmt/v1/nodes')).body
  return Object.fromEntries(
    nodes.map(({ name, status }: { name: string; status: string }) => [name, status]),
  )
}

const command = (at: MonitoredNode, ...args: readonly string[]) =>
  mpreg(['node', ...args, '--url', at.url], { MPREG_MONITORING_TOKEN: TOKEN })

describe('a drained node', () => {
  it('follows the requests that the command line of 0.8.0 sends', async () => {
    const { oak } = await startPair()
    for (const enabled of [true, false]) {
      const { body } = await oak.json('/mgmt/v1/node/oak/drain', {
        method: 'POST',
        headers: { Authorization: `Bearer ${TOKEN}` },
        body: JSON.stringify({ enabled, ...(enabled && { force: false }) }),
      })
      expect(body).toMatchObject({ status: 'applied', details: { drain: enabled ? {} : null } })
    }
  })

  it('gets no new calls and finishes its running calls, which the command waits for', async () => {
    const ends: (() => void)[] = []
    const { elm, oak } = await startPair({}, (node) => {
      node.register('who', () => node.settings.name)
      node.register(
        'long',
        () => new Promise((resolve) => ends.push(() => resolve(node.settings.name))),
      )
    })
    running.push({ stop: async () => client.close() })
    const client = await connect({ url: oak.node.url })
    const long = client.call('long')
    await vi.waitFor(() => expect(ends).toHaveLength(1), WAIT)
    expect(await command(oak, 'drain', '--grace', '0.2')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('1 running call of long'),
    })
    await vi.waitFor(
      async () =>
        expect([await client.call('who'), (await statuses(elm)).oak]).toEqual(['elm', 'drained']),
      WAIT,
    )
    expect((await oak.get('/readyz')).status).toBe(503)
    const waiting = command(oak, 'drain')
    ends[0]?.()
    expect(await long).toBe('oak')
    expect(await waiting).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('oak is drained'),
    })
    expect(await command(oak, 'undrain')).toMatchObject({ code: 0, stdout: 'oak takes work.\n' })
    await vi.waitFor(
      async () =>
        expect([await client.call('who'), (await statuses(elm)).oak]).toEqual(['oak', AT_WORK]),
      WAIT,
    )
  })

  it('can differ from the node that receives the request, and both know who drained it', async () => {
    const { elm, oak } = await startPair({
      federationConfig: { federationMode: 'permissive_bridging' },
    })
    // A neighbour that accepts no work from this cluster.
    const far = await start('far', {
      clusterId: 'elsewhere',
      peers: [oak.node.url],
      federationConfig: { federationMode: 'permissive_bridging' },
    })
    const all = { oak: AT_WORK, elm: AT_WORK, far: AT_WORK }
    for (const one of [far, oak])
      await vi.waitFor(async () => expect(await statuses(one)).toEqual(all), WAIT)
    expect(await command(oak, 'drain', 'elm')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('elm is drained'),
    })
    for (const one of [oak, elm]) {
      const { changes } = (await one.json('/mgmt/v1/events/history', OPERATOR)).body
      const audited = changes.filter(({ type }: { type: string }) => type === 'audit')
      expect(audited).toMatchObject([
        {
          text: 'elm was taken out of service',
          actor: 'monitoring_token',
          node_id: elm.node.url,
        },
      ])
      expect(audited[0].undo).toBe(`mpreg node undrain ${elm.node.url}`)
    }
    await vi.waitFor(
      async () => expect(await statuses(oak)).toEqual({ ...all, elm: 'drained' }),
      WAIT,
    )
    // Now oak is the last node in service.
    expect(await command(elm, 'drain', 'oak')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('the last healthy node of cluster'),
    })
    expect(await command(elm, 'drain', 'oak', '--force')).toMatchObject({ code: 0 })
  })

  it('cannot be drained without permission, which is audited, or if the feature is turned off', async () => {
    const oak = await start('oak')
    const drain = `/mgmt/v1/node/${encodeURIComponent(oak.node.url)}/drain`
    expect((await oak.json(drain, { method: 'POST' })).body.error).toMatchObject({
      code: 'forbidden',
    })
    const { changes } = (await oak.json('/mgmt/v1/events/history', OPERATOR)).body
    expect(changes).toMatchObject([
      { actor: 'this machine', text: expect.stringContaining('oak was not drained'), undo: null },
    ])
    expect(
      (await oak.json(drain, { method: 'POST', ...OPERATOR, body: '{"enabeld":false}' })).status,
    ).toBe(400)
    const closed = await start('elm', { mgmtEnabled: false, peers: [oak.node.url] })
    expect(await command(closed, 'drain')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('set mgmt_enabled'),
    })
    await vi.waitFor(async () => expect(await statuses(oak)).toMatchObject({ elm: AT_WORK }), WAIT)
    expect(await command(oak, 'drain', 'elm')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('mgmt_enabled is not set there'),
    })
  })

  it('holds back messages that are on its disk, delivers those that are only in memory, and is back in service after a restart', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'mpreg-drain-'))
    const settings: SettingsInput = {
      enableDefaultQueue: true,
      persistenceConfig: { mode: 'sqlite', dataDir: directory },
    }
    const oak = await start('oak', settings)
    const queues = oak.node.queues
    await addQueue(oak.node, 'orders')
    await queues?.sendAnywhere('orders', { order: 1 })
    expect(await command(oak, 'drain', '--force')).toMatchObject({ code: 0 })
    expect(await queues?.get('orders')?.receive({ subscriberId: 'till' })).toEqual([])
    await running.pop()?.stop()
    const again = await start('oak', settings)
    expect(await statuses(again)).toEqual({ oak: AT_WORK })
    expect(await again.node.queues?.get('orders')?.receive({ subscriberId: 'till' })).toHaveLength(
      1,
    )
    // The history still records the drain.
    const { changes } = (await again.json('/mgmt/v1/events/history', OPERATOR)).body
    expect(changes).toContainEqual(
      expect.objectContaining({ text: 'oak was taken out of service' }),
    )

    const elm = await start('elm', { enableDefaultQueue: true })
    await addQueue(elm.node, 'orders')
    await elm.node.queues?.sendAnywhere('orders', { order: 1 })
    expect(await command(elm, 'drain', '--force', '--grace', '0.1')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('in memory only'),
    })
    expect(await elm.node.queues?.get('orders')?.receive({ subscriberId: 'till' })).toHaveLength(1)
  })

  it.runIf(isPostgresNeeded)(
    'leaves the messages of shared queues to consumers on other nodes',
    async () => {
      const server = await createPostgresServer()
      running.push({ stop: () => server.dispose() })
      await server.start()
      const { elm, oak } = await startPair({
        enableDefaultQueue: true,
        persistenceConfig: { mode: 'postgres', postgresUrl: server.url },
      })
      const queuesOf = ({ node }: MonitoredNode) => node.queues as NonNullable<Node['queues']>
      await addQueue(oak.node, 'orders')
      await vi.waitFor(() => expect(queuesOf(elm).get('orders')).toBeDefined(), WAIT)
      const waiting = queuesOf(oak)
        .get('orders')
        ?.receive({ subscriberId: 'at oak', waitSeconds: 60 })
      expect(await command(oak, 'drain')).toMatchObject({ code: 0 })
      // The waiting receive returns empty, so that the consumer can try another node at once.
      expect(await waiting).toEqual([])
      await queuesOf(oak).sendAnywhere('orders', { order: 1 })
      expect(await queuesOf(oak).get('orders')?.receive({ subscriberId: 'at oak' })).toEqual([])
      expect(
        await queuesOf(elm).get('orders')?.receive({ subscriberId: 'at elm', waitSeconds: 20 }),
      ).toHaveLength(1)
      await queuesOf(elm).sendAnywhere('orders', { order: 2 })
      expect(await command(elm, 'undrain', 'oak')).toMatchObject({ code: 0 })
      expect(
        await queuesOf(oak).get('orders')?.receive({ subscriberId: 'at oak', waitSeconds: 20 }),
      ).toHaveLength(1)
    },
  )

  it('is identified by its URL if several nodes share its name', async () => {
    const oak = await start('oak')
    const other = await start('oak', { peers: [oak.node.url] })
    const names = async (at: MonitoredNode) =>
      (await at.json('/mgmt/v1/nodes')).body.nodes.map(({ name }: { name: string }) => name)
    for (const one of [oak, other])
      await vi.waitFor(async () => expect(await names(one)).toEqual(['oak', 'oak']), WAIT)
    expect(await command(oak, 'drain', 'oak')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('2 nodes are called oak'),
    })
    const explained = (name: string) =>
      mpreg(['explain', 'peer', name, '--url', oak.node.monitoringUrl ?? ''])
    expect(await explained('oak')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(
        new RegExp(`2 nodes are called oak: .*(${oak.node.url}|${other.node.url}) or `),
      ),
    })
    expect((await explained(other.node.url)).stdout).toContain(': linked')
    expect(
      await command(oak, 'drain', other.node.url.replace('127.0.0.1', 'localhost')),
    ).toMatchObject({ code: 0 })
  })

  it('hands its subscribers over to other nodes that they know, without losing a message', async () => {
    const { elm, oak } = await startPair()
    const client = await connectCluster({
      seeds: [oak.node.url],
      preferredUrls: [],
      refreshIntervalMs: 100,
    })
    running.push({ stop: () => client.close() })
    const seen: number[] = []
    await client.subscribe('ticks', ({ payload }) => seen.push(payload as number))
    const home = () => client.explainEndpoints().find(({ carriesTopics }) => carriesTopics)?.nodeId
    const first = home() === oak.node.url ? oak : elm
    const other = first === oak ? elm : oak
    let sent = 0
    const publishing = setInterval(() => void other.node.publish('ticks', sent++), 5)
    running.push({ stop: async () => clearInterval(publishing) })
    await vi.waitFor(() => expect(seen.length).toBeGreaterThan(0), WAIT)
    const from = seen[0] as number
    expect(await command(first, 'drain')).toMatchObject({ code: 0 })
    await vi.waitFor(() => expect(home()).toBe(other.node.url), WAIT)
    const enough = sent + 20
    await vi.waitFor(() => expect(seen.at(-1)).toBeGreaterThan(enough), WAIT)
    clearInterval(publishing)
    await vi.waitFor(() => expect(seen.at(-1)).toBe(sent - 1), WAIT)
    expect(seen.toSorted((a, b) => a - b)).toEqual(
      Array.from({ length: sent - from }, (_, at) => from + at),
    )
  })
})
