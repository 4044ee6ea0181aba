/** Calls are spread over replicas, both by a node and by a cluster client. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, connectCluster, createNode, type Node } from '../../../src/index.ts'

type Balancing = 'adaptive' | 'least_connections'
const QUIET = { port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' } as const

/** Starts three replicas of `where`. The first has ten idle clients, which the others lack. */
async function startReplicas() {
  const nodes: Node[] = []
  const world = { nodes, calls: [0, 0, 0], failing: -1 }
  for (const index of [0, 1, 2]) {
    const node = await createNode({
      ...QUIET,
      gossipInterval: 0.2,
      peers: nodes.map(({ url }) => url),
    })
    onTestFinished(() => node.stop())
    node.register('where', () => {
      world.calls[index] = (world.calls[index] as number) + 1
      if (index === world.failing) throw new Error('out of order')
    })
    await node.start()
    nodes.push(node)
    for (let count = 0; index === 0 && count < 10; count++) {
      const client = await connect(node.url)
      onTestFinished(() => client.close())
      await client.call('list_peers')
    }
  }
  return world
}

async function startFront(nodes: readonly Node[], rpcBalancing: Balancing): Promise<Node> {
  const front = await createNode({ ...QUIET, rpcBalancing, peers: nodes.map(({ url }) => url) })
  onTestFinished(() => front.stop())
  await front.start()
  const loads = () => front.explain.function('where').candidates.map(({ facts }) => facts.load)
  await expect.poll(() => loads().filter((load) => load !== null)).toHaveLength(3)
  await expect.poll(() => Math.max(...loads().map(Number))).toBeGreaterThanOrEqual(10)
  return front
}

async function startClusterClient(nodes: readonly Node[], balancing: Balancing) {
  const client = await connectCluster({
    seeds: nodes[0]?.url ?? '',
    balancing,
    refreshIntervalMs: 50,
  })
  onTestFinished(() => client.close())
  await expect.poll(() => client.stats().endpoints).toBe(3)
  // Opens a connection to each node.
  for (const _ of nodes) await client.call('list_peers')
  return client
}

describe.each([
  ['a node', startFront],
  ['a cluster client', startClusterClient],
])('%s', (_, start) => {
  /** Each burst is placed before any of its answers, so that latency cannot decide. */
  const burst = (caller: { call(fun: string): Promise<unknown> }, calls: number) =>
    Promise.allSettled(Array.from({ length: calls }, () => caller.call('where')))

  it('gives each of three equal replicas a third, however many clients they have', async () => {
    const { calls, nodes } = await startReplicas()
    await burst(await start(nodes, 'adaptive'), 30)
    expect(calls).toEqual([10, 10, 10])
  })

  it('avoids a replica that fails', async () => {
    const world = await startReplicas()
    const caller = await start(world.nodes, 'adaptive')
    world.failing = 1
    await burst(caller, 90)
    world.calls.fill(0)
    for (let call = 0; call < 100; call++) await burst(caller, 1)
    expect(world.calls[1]).toBeLessThanOrEqual(4)
  })

  it('avoids the replica with the most clients if it is told to count connections', async () => {
    const { calls, nodes } = await startReplicas()
    await burst(await start(nodes, 'least_connections'), 30)
    expect(calls[0]).toBe(0)
  })
})

it('explains the share of each replica, and counts no call as open once it has ended', async () => {
  const world = await startReplicas()
  const front = await startFront(world.nodes, 'adaptive')
  world.failing = 2
  await Promise.allSettled(Array.from({ length: 90 }, () => front.call('where')))
  const { candidates } = front.explain.function('where')
  expect(candidates.map(({ facts }) => facts.open_calls)).toEqual([0, 0, 0])
  expect(candidates.find(({ id }) => id === world.nodes[2]?.url)?.reasons).toContainEqual({
    code: 'share',
    text: expect.stringMatching(
      /^gets [12] % of this node's calls: no recent answer, 0 open, 9\d % failing$/,
    ),
  })
})
