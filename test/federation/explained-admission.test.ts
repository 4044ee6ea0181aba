/** `explain` and a failed call's trace give the reason of the node that refuses the call. */
import { expect, it } from 'vitest'
import { traceDetails, traceRows } from '../../src/core/wire/index.ts'
import type { SettingsInput } from '../../src/index.ts'
import { createTestFabric } from '../../src/testing.ts'

const CLUSTERS = ['a', 'b', 'c', 'c']

/** Builds a row of three clusters. Only the second node of the last one has the function. */
async function setUp(odd: number, federation: SettingsInput['federationConfig']) {
  const fabric = await createTestFabric({
    nodes: CLUSTERS.length,
    seed: 1,
    monitored: true,
    settings: (index) => ({
      clusterId: CLUSTERS[index] as string,
      peers: index === 0 ? [] : [`ws://n${index - 1}:7000`],
      federationConfig: {
        federationMode: 'explicit_bridging',
        explicitBridges: [],
        allowedForeignClusterIds: ['a', 'b', 'c'],
        ...(index === odd && federation),
      },
    }),
  })
  // Without this, the clusters would link to each other directly.
  for (const far of [2, 3])
    for (const [from, to] of [
      [0, far],
      [far, 0],
    ] as const)
      fabric.cut(from, to)
  let runs = 0
  fabric.register(3, 'quote', () => ++runs)
  await fabric.advance(15_000)
  const ask: ReturnType<typeof fabric.node>['explain']['ask'] = (...question) =>
    fabric.settle(fabric.node(0).explain.ask(...question))
  return { fabric, ask, runs: () => runs }
}

it.each([
  ['function_blocked', { securityPolicy: { blockedFunctionsCrossFederation: ['quote'] } }],
  ['not_allowed', { allowedForeignClusterIds: ['b'] }],
])('finds %s at the node that would run the call, without running it', async (outcome, wrong) => {
  const { ask, fabric, runs } = await setUp(3, wrong)
  using _ = fabric
  const { verdict, walk } = await ask('function', 'quote')
  expect({ verdict, walk }).toMatchObject({
    verdict: 'unreachable',
    walk: { outcome, at: { node_id: fabric.url(3) } },
  })
  expect(runs()).toBe(0)
})

it('names the second node of a cluster if only that one does not allow the caller', async () => {
  const { ask, fabric } = await setUp(3, { allowedForeignClusterIds: ['b'] })
  using _ = fabric
  expect((await ask('route', 'c')).walk).toMatchObject({
    outcome: 'not_allowed',
    at: { node_id: fabric.url(3) },
  })
})

it('names a rate limit only while it refuses calls, also in their traces', async () => {
  const securityPolicy = { maxCrossFederationRequestsPerMinute: 30 }
  const { ask, fabric } = await setUp(3, { securityPolicy })
  using _ = fabric
  expect((await ask('function', 'quote')).walk?.outcome).toBe('arrives')
  const calls = Array.from({ length: 40 }, () =>
    fabric
      .node(0)
      .call('quote')
      .catch((error) => error),
  )
  const { traceId } = Object((await fabric.settle(Promise.all(calls))).at(-1))
  expect((await ask('function', 'quote')).walk?.outcome).toBe('rate_limited')

  const caller = { name: '', address: '', role: null, isLocal: true, mayOperate: false }
  const traces = fabric.node(0).debugManagement()?.traces
  const trace = await fabric.settle(Promise.resolve(traces?.whole(traceId, caller as never)))
  const rows = traceRows(trace && 'spans' in trace ? trace.spans : [])
  expect(traceDetails(rows, 0).map(({ text }) => text)).toContainEqual(
    expect.stringMatching(/^n3 refused it: .*max_cross_federation_requests_per_minute/),
  )
})

it('blames no node when its time is up, and arrives with more time', async () => {
  const { ask, fabric } = await setUp(3, {})
  using _ = fabric
  for (const [from, to] of [
    [0, 1],
    [1, 0],
  ] as const)
    fabric.conditions(from, to, { latency: 700 })
  const { walk } = await ask('route', 'c', { timeoutMs: 2_000 })
  expect(walk).toMatchObject({ outcome: 'unseen', remedy: expect.stringContaining('--timeout') })
  expect(walk?.at).toBeUndefined()
  expect((await ask('route', 'c', { timeoutMs: 30_000 })).walk?.outcome).toBe('arrives')
})

it('names a drained node only for the calls that it could have run', async () => {
  using fabric = await createTestFabric({
    nodes: 3,
    seed: 1,
    monitored: true,
    settings: { mgmtEnabled: true, monitoringToken: 'operators-only'.repeat(3) },
  })
  fabric.register(1, 'render', () => 1)
  fabric.register(2, 'render', () => 2, { resources: ['gpu'] })
  await fabric.advance(5_000)
  const drain = fabric
    .node(2)
    .debugManagement()
    ?.commands.find(({ path }) => path === '/node/{id}/drain')
  const order = { params: { id: fabric.url(2) }, query: {}, body: { reason: 'new driver' } }
  await fabric.settle(
    drain?.run({
      ...order,
      actor: 'ada',
      address: '',
      permissions: ['operate'],
    }) as Promise<object>,
  )
  await fabric.advance(5_000)
  const reasonFor = (resource: string) =>
    fabric.node(0).explain.function('render', { resources: [resource] }).reason
  expect(reasonFor('gpu')).toContain(`${fabric.url(2)} has it, but is drained`)
  expect(reasonFor('tpu')).not.toContain('drained')
})
