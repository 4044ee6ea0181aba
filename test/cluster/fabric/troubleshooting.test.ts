/** The steps of docs/operate/troubleshooting.md give true answers. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { createSocketFabric, waitUntil } from '../../../src/tools/testing/index.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { type ClusterPlan, createFederation } from './clusters.ts'

async function cluster(nodes: number, settings: SettingsInput): Promise<TestFabric> {
  const fabric = await createTestFabric({ nodes, seed: 1, settings })
  onTestFinished(() => fabric.close())
  expect(await fabric.until(() => fabric.converged(), 10_000)).toBe(true)
  return fabric
}

/** Clusters of one node each, in a row. */
async function chain(names: readonly string[], settingsOf: ClusterPlan['settingsOf'] & {}) {
  const federation = await createFederation({
    nodes: Object.fromEntries(names.map((name) => [name, 1])),
    bridges: names.slice(1).map((name, at) => [name, names[at] as string]),
    settingsOf,
  })
  onTestFinished(() => federation.fabric.close())
  await federation.fabric.advance(30_000)
  return federation
}

function messages(fabric: TestFabric, index: number, start: string): string[] {
  return fabric.records(index).flatMap(({ message }) => (message.startsWith(start) ? message : []))
}

describe('the log', () => {
  it('of fabric.router says why a call found no function, once', async () => {
    const fabric = await cluster(2, { logDebugScopes: ['fabric.router'] })
    fabric.node(1).register('price', () => 1, { version: '1.2.0' })
    await fabric.advance(2_000)
    await using client = await fabric.client(0)
    const call = client.callWith({ versionConstraint: '>=2' }, 'price')
    await fabric.settle(call.catch(() => {}))
    expect(messages(fabric, 0, 'no function')).toEqual([
      expect.stringMatching(/^no function for price .*version_constraint=>=2 .*1\.2\.0 on /),
    ])
  })

  it('of fabric.router shows the nodes and clusters that a call has passed', async () => {
    const { callFrom, fabric } = await chain(['a', 'b', 'c'], () => ({
      logDebugScopes: ['fabric.router'],
    }))
    await callFrom(0, 'c')
    expect(messages(fabric, 2, 'request')).toEqual([
      expect.stringContaining(`routing_path=${fabric.url(0)}>${fabric.url(1)} federation_path=a>b`),
    ])
  })

  it('of queue follows a message from the send to its acknowledgement', async () => {
    const fabric = await cluster(1, { enableDefaultQueue: true, logDebugScopes: ['queue'] })
    await fabric.call(0, 'queue_create', 'orders')
    const sent = (await fabric.call(0, 'queue_send', 'orders', 1)) as { message_id: string }
    await fabric.call(0, 'queue_receive', 'orders', 1, 0, 'worker')
    await fabric.call(0, 'queue_ack', 'orders', sent.message_id, 'worker', 1)
    const lines = messages(fabric, 0, '').filter((line) => line.includes(`id=${sent.message_id}`))
    expect(lines.map((line) => line.split(' ')[0])).toEqual([
      'accepted',
      'delivered',
      'acknowledged',
    ])
  })

  it('of peer_snapshot names each peer that comes, says goodbye or dies', async () => {
    const fabric = await cluster(3, { logDebugScopes: ['peer_snapshot'] })
    await fabric.stop(1)
    fabric.crash(2)
    await fabric.advance(20_000)
    const changes = messages(fabric, 0, '[DIAG_PEER_SNAPSHOT]').flatMap(
      (line) => /action=(\S+ peer=\S+ peers=\d)/.exec(line)?.[1] ?? [],
    )
    expect(changes).toEqual([
      expect.stringMatching(/^include .* peers=1/),
      expect.stringMatching(/^include .* peers=2/),
      expect.stringMatching(`^exclude_(departed|membership_left) peer=${fabric.url(1)} peers=1`),
      `exclude_membership_failed peer=${fabric.url(2)} peers=0`,
    ])
  })

  it('of a client is switched on by an option, a variable, or --verbose', async () => {
    await using fabric = await createSocketFabric({ nodes: 1 })
    const url = fabric.url(0)
    const lines: string[] = []
    const spy = vi.spyOn(console, 'error').mockImplementation((line) => void lines.push(line))
    onTestFinished(() => {
      spy.mockRestore()
      vi.unstubAllEnvs()
    })
    async function scopesHeard(
      logDebugScopes?: readonly string[],
    ): Promise<Set<string | undefined>> {
      lines.length = 0
      const client = await connect({ url, logDebugScopes })
      await client.call('echo', 'a secret')
      await client.subscribe('orders.#', () => {})
      onTestFinished(() => client.close())
      expect(lines.join()).not.toContain('a secret')
      return new Set(lines.map((line) => line.split(':')[0]))
    }
    expect(await scopesHeard()).toEqual(new Set())
    expect(await scopesHeard(['client'])).toEqual(
      new Set(['mpreg.client', 'mpreg.client.api', 'mpreg.client.pubsub']),
    )
    vi.stubEnv('MPREG_LOG_DEBUG_SCOPES', 'goodbye,client.pubsub')
    expect(await scopesHeard()).toEqual(new Set(['mpreg.client.pubsub']))
    // A thread that this command starts would keep the variable for the commands of later tests.
    vi.unstubAllEnvs()
    const { stderr, stdout } = await mpreg(['-v', 'client', 'call', 'echo', '1', '--url', url])
    expect(stdout).toBe('1\n')
    expect(stderr).toMatch(/^mpreg\.client\.api: request .* fun=echo sent/m)
  })
})

describe('a route to another cluster', () => {
  it.each([
    [2, 'over_budget'],
    [3, 'chosen'],
  ])('of three hops is called only if the limit, %i, allows it', async (limit, outcome) => {
    const { callFrom, fabric } = await chain(['a', 'b', 'c', 'd'], (name) => ({
      fabricRoutingMaxHops: name === 'a' ? limit : 5,
    }))
    const [route] = fabric
      .node(0)
      .explain.route('d')
      .candidates.filter(({ id }) => id === 'a > b > c > d')
    expect(route?.reasons).toMatchObject([{ code: outcome }])
    expect(await callFrom(0, 'd')).toEqual(
      outcome === 'chosen' ? 'd' : expect.objectContaining({ reason: 'hop_budget_exhausted' }),
    )
  })

  it('is explained as suppressed for as long as it is', async () => {
    const fabricRouteStability = { flapThreshold: 1, suppressionWindowSeconds: 100 }
    const { fabric } = await chain(['a', 'b', 'c'], (name) =>
      name === 'a' ? { fabricRouteStability } : {},
    )
    await fabric.stop(2)
    await fabric.start(2)
    await fabric.advance(40_000)
    const explained = () => fabric.node(0).explain.route('c')
    expect(explained().reason).toMatch(/through b .* suppressed for another (5\d|60) s/)
    await fabric.advance(100_000)
    expect(explained()).toMatchObject({ verdict: 'routed' })
    expect(explained().reason).not.toContain('suppressed')
  })
})

describe('the monitoring service', () => {
  it('shows a suppressed route in the trace and in route_metrics, and no health of a node that has left', async () => {
    async function start(clusterId: string, settings: SettingsInput) {
      const node = await createNode({
        clusterId,
        logLevel: 'CRITICAL',
        federationConfig: {
          federationMode: 'explicit_bridging',
          allowedForeignClusterIds: ['a', 'b'],
        },
        ...settings,
      })
      onTestFinished(() => node.stop())
      await node.start()
      return node
    }
    const near = await start('a', {
      fabricRouteStability: { flapThreshold: 1, suppressionWindowSeconds: 3_000 },
    })
    const startFar = () => start('b', { peers: [near.url], monitoringEnabled: false })
    const far = await startFar()
    const { url } = far
    const text = async (path: string) => (await fetch(`${near.monitoringUrl}${path}`)).text()
    const trace = async () => JSON.parse(await text('/routing/trace?destination=b')).trace
    const metrics = async () => JSON.parse(await text('/routing/metrics')).route_metrics
    const hasHealth = async () => (await text('/metrics/transport')).includes(url)
    await waitUntil('there is a route', async () => (await trace()).selected !== null)
    expect(await metrics()).toMatchObject({ routes_active_total: 1, suppression_rejects: 0 })
    expect(await hasHealth()).toBe(true)

    await far.stop()
    await waitUntil('its health is gone', async () => !(await hasHealth()))
    await startFar()
    await waitUntil('the route is refused', async () => (await metrics()).suppression_rejects > 0)
    expect(await trace()).toMatchObject({
      candidates: [],
      dampened: [{ advertiser: 'b', reason: 'suppressed' }],
      refused_announcements: [{ reason: 'suppressed' }],
    })
  })
})
