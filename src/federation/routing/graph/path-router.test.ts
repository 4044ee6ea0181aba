import * as fc from 'fast-check'
import { DirectedGraph } from 'graphology'
import { dijkstra } from 'graphology-shortest-path'
import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { type EdgeMetrics, FederationGraph } from './federation-graph.ts'
import { type Path, PathRouter } from './path-router.ts'

const link = (latencyMs: number): EdgeMetrics => ({
  latencyMs,
  bandwidthMbps: 1_000,
  reliabilityScore: 1,
})

type Edge = readonly [a: string, b: string, latencyMs: number]

/** Nodes have zero weight unless one is given, so that path costs are sums of latencies. */
function routerOf(edges: readonly Edge[], weights: Readonly<Record<string, number>> = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const graph = new FederationGraph()
  for (const [a, b] of edges)
    for (const nodeId of [a, b])
      graph.addNode({ nodeId, processingLatencyMs: 10 * (weights[nodeId] ?? 0) })
  for (const [a, b, latencyMs] of edges) graph.addEdge(a, b, link(latencyMs))
  return { env, graph, router: new PathRouter(env.clock, graph) }
}

const DIAMOND: readonly Edge[] = [
  ['A', 'B', 3],
  ['A', 'C', 1],
  ['B', 'D', 1],
  ['C', 'D', 5],
]
const CHAIN: readonly Edge[] = [
  ['a', 'b', 1],
  ['b', 'c', 1],
  ['c', 'd', 1],
]
const SQUARE: readonly Edge[] = [
  ['a', 'b', 1],
  ['b', 'd', 1],
  ['a', 'c', 1],
  ['c', 'd', 1],
]

describe('the optimal path', () => {
  it('takes the cheaper side of a diamond, including the cost of nodes', () => {
    const { router } = routerOf(DIAMOND, { B: 1, C: 2 })
    expect(router.findOptimalPath('A', 'D')).toEqual(['A', 'B', 'D'])
    expect(router.findOptimalPath('A', 'D', 1)).toBeUndefined()
  })

  it('is a more expensive one if the cheapest has too many hops', () => {
    const { router } = routerOf([
      ['a', 'b', 1],
      ['b', 'd', 1],
      ['a', 'd', 50],
      ['d', 'e', 1],
    ])
    expect(router.findOptimalPath('a', 'e', 2)).toEqual(['a', 'd', 'e'])
  })

  it('is recomputed for a smaller hop limit', () => {
    const { router } = routerOf(CHAIN)
    expect(router.findOptimalPath('a', 'd', 3)).toEqual(['a', 'b', 'c', 'd'])
    expect(router.findOptimalPath('a', 'd', 1)).toBeUndefined()
    expect(router.findOptimalPath('a', 'd', 3)).toEqual(['a', 'b', 'c', 'd'])
  })

  it('passes through intermediate clusters', () => {
    expect(routerOf(CHAIN).router.findOptimalPath('a', 'c')).toEqual(['a', 'b', 'c'])
  })

  it('has at most five edges by default', () => {
    const { router } = routerOf(
      ['a', 'b', 'c', 'd', 'e', 'f'].map((from, i, all): Edge => [from, all[i + 1] ?? 'g', 1]),
    )
    expect(router.findOptimalPath('a', 'f')).toHaveLength(6)
    expect(router.findOptimalPath('a', 'g')).toBeUndefined()
    expect(router.findOptimalPath('a', 'g', 6)).toHaveLength(7)
  })

  it('from a node to itself is that node', () => {
    const { router } = routerOf(CHAIN)
    expect(router.findOptimalPath('a', 'a')).toEqual(['a'])
    expect(router.findEqualCostPaths('a', 'a', 3)).toEqual([['a']])
  })

  it('does not start at, end at or pass through an unhealthy node or link', () => {
    const { graph, router } = routerOf(CHAIN)
    expect(router.findOptimalPath('a', 'nowhere')).toBeUndefined()
    graph.updateNode('b', { healthScore: 0.3 })
    expect(router.findOptimalPath('a', 'c')).toBeUndefined()
    expect(router.findOptimalPath('b', 'c')).toBeUndefined()
    expect(router.findOptimalPath('a', 'b')).toBeUndefined()
    graph.updateNode('b', { healthScore: 1 })
    graph.updateEdge('b', 'c', { packetLossRate: 0.5 })
    expect(router.findOptimalPath('a', 'c')).toBeUndefined()
  })

  it('is not taken from the cache after a node on it gets worse or another node gets better', () => {
    const { graph, router } = routerOf(DIAMOND, { B: 1, C: 2 })
    expect(router.findOptimalPath('A', 'D')).toEqual(['A', 'B', 'D'])
    graph.updateNode('B', { healthScore: 0.4 })
    expect(router.findOptimalPath('A', 'D')).toEqual(['A', 'C', 'D'])
    graph.updateNode('B', { healthScore: 1 })
    expect(router.findOptimalPath('A', 'D')).toEqual(['A', 'B', 'D'])
  })

  it('changes once a link on it becomes slower than the detour', () => {
    const latencies = (ab: number): readonly Edge[] => [
      ['a', 'b', ab],
      ['b', 'd', 10],
      ['a', 'c', 12],
      ['c', 'd', 10],
    ]
    const { graph, router } = routerOf(latencies(10))
    expect(router.findOptimalPath('a', 'd')).toEqual(['a', 'b', 'd'])
    graph.addEdge('a', 'b', link(10.4))
    expect(router.findOptimalPath('a', 'd')).toEqual(['a', 'b', 'd'])
    graph.addEdge('a', 'b', link(16))
    expect(router.findOptimalPath('a', 'd')).toEqual(['a', 'c', 'd'])
  })

  it('is the same as without a cache, for every hop limit and condition', async () => {
    const names = fc.constantFrom('a', 'b', 'c', 'd', 'e')
    const change = fc.tuple(names, names, fc.integer({ min: 1, max: 9 }))
    const question = fc.record({
      to: names,
      hops: fc.integer({ min: 1, max: 4 }),
      avoid: fc.option(names),
      exit: fc.option(names),
    })
    await fc.assert(
      fc.property(fc.array(fc.oneof(change, question), { maxLength: 40 }), (acts) => {
        const { env, graph, router } = routerOf([['a', 'b', 1]])
        for (const nodeId of ['c', 'd', 'e']) graph.addNode({ nodeId })
        for (const act of acts) {
          if (Array.isArray(act)) {
            if (!graph.removeEdge(act[0], act[1])) graph.addEdge(act[0], act[1], link(act[2]))
            continue
          }
          const { to, hops, avoid, exit } = act
          const conditions = {
            ...(avoid && { avoid: new Set([avoid]) }),
            ...(exit && { firstHop: (next: string) => next !== exit }),
          }
          const fresh = new PathRouter(env.clock, graph)
          const answer = router.findOptimalPath('a', to, hops, conditions)
          expect(answer).toEqual(fresh.findOptimalPath('a', to, hops, conditions))
          if (answer === undefined || to === 'a') continue
          expect(answer.slice(1)).not.toContain(avoid)
          expect(answer[1]).not.toBe(exit)
        }
      }),
    )
  })

  it('requires a positive hop limit', () => {
    expect(() => routerOf(CHAIN).router.findOptimalPath('a', 'b', 0)).toThrow(
      'max_hops must be positive',
    )
  })
})

describe('path conditions', () => {
  it('can exclude nodes and first hops', () => {
    const { router } = routerOf(SQUARE)
    expect(router.findOptimalPath('a', 'd', 5, { avoid: new Set(['b']) })).toEqual(['a', 'c', 'd'])
    expect(router.findOptimalPath('a', 'd', 5, { firstHop: (next) => next !== 'b' })).toEqual([
      'a',
      'c',
      'd',
    ])
    expect(router.findOptimalPath('a', 'd', 5, { avoid: new Set(['d']) })).toBeUndefined()
    expect(router.findOptimalPath('a', 'd', 5, { avoid: new Set(['a']) })).toEqual(['a', 'b', 'd'])
  })

  it('can exclude a node as the first hop while allowing it later in the path', () => {
    const { router } = routerOf([...CHAIN, ['a', 'c', 9]])
    expect(router.findOptimalPath('a', 'b', 5, { firstHop: (next) => next === 'c' })).toEqual([
      'a',
      'c',
      'b',
    ])
  })
})

describe('equal-cost paths', () => {
  it('share no edge, and cost no more than the cheapest', () => {
    const { router } = routerOf([...SQUARE, ['a', 'd', 9]])
    const both = [
      ['a', 'b', 'd'],
      ['a', 'c', 'd'],
    ]
    expect(router.findEqualCostPaths('a', 'd', 9)).toEqual(both)
    expect(router.findEqualCostPaths('a', 'd', 1)).toEqual(both.slice(0, 1))
  })

  it('leave the graph unchanged', () => {
    const { graph, router } = routerOf(SQUARE)
    const before = graph.version
    router.findEqualCostPaths('a', 'd', 9)
    expect(graph.version).toBe(before)
    expect(graph.statistics().total_edges).toBe(4)
    expect(router.findOptimalPath('a', 'd')).toEqual(['a', 'b', 'd'])
  })

  it("are disjoint and cost the same as graphology's shortest path, on 1,000 random graphs", async () => {
    const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g']
    const edges = fc.uniqueArray(fc.tuple(fc.nat(6), fc.nat(6), fc.integer({ min: 1, max: 2 })), {
      minLength: 9,
      maxLength: 20,
      selector: ([a, b]) => Math.min(a, b) * 7 + Math.max(a, b),
    })
    let several = 0
    await fc.assert(
      fc.property(edges, (given) => {
        const list = given
          .filter(([a, b]) => a !== b)
          .map(([a, b, latency]): Edge => [names[a] as string, names[b] as string, latency])
        const oracle = new DirectedGraph()
        for (const node of names) oracle.addNode(node)
        for (const [a, b, cost] of list) {
          oracle.addEdge(a, b, { cost })
          oracle.addEdge(b, a, { cost })
        }
        const costOf = (path: Path): number =>
          path
            .slice(1)
            .reduce(
              (sum, to, i) => sum + (oracle.getEdgeAttribute(path[i], to, 'cost') as number),
              0,
            )
        const { router } = routerOf(list)
        const paths = router.findEqualCostPaths('a', 'g', 4, 6)
        const best: Path | null = dijkstra.bidirectional(oracle, 'a', 'g', 'cost')
        expect(paths.length > 0).toBe(best !== null)
        if (best === null) return
        const used = paths.flatMap((path) =>
          path.slice(1).map((to, i) => [path[i], to].toSorted().join()),
        )
        expect(new Set(used).size).toBe(used.length)
        const lowest = costOf(best)
        for (const path of paths) expect(costOf(path)).toBe(lowest)
        if (paths.length > 1) several++
        if (paths.length === 4) return
        // No equal-cost path was missed: once the used edges are removed, graphology finds no path
        // that is as cheap.
        for (const path of paths) {
          for (const [i, to] of path.slice(1).entries()) {
            oracle.dropEdge(path[i], to)
            oracle.dropEdge(to, path[i])
          }
        }
        const rest: Path | null = dijkstra.bidirectional(oracle, 'a', 'g', 'cost')
        if (rest !== null) expect(costOf(rest)).toBeGreaterThan(lowest)
      }),
      { numRuns: 1_000 },
    )
    expect(several).toBeGreaterThan(100)
  })
})

describe('the statistics of a router', () => {
  it('count requests and searches separately, and contain all fields', () => {
    const { router } = routerOf(CHAIN)
    router.findOptimalPath('a', 'c')
    router.findOptimalPath('a', 'c')
    router.findOptimalPath('a', 'nowhere')
    expect(router.statistics()).toEqual({
      graph_statistics: {
        total_nodes: 4,
        healthy_nodes: 4,
        total_edges: 3,
        usable_edges: 3,
        node_types: { cluster: 4, local_hub: 0, regional_hub: 0, global_hub: 0 },
        average_connectivity: 1.5,
        cache_statistics: { hit_rate: 1 / 3, total_entries: 2, cache_hits: 1, cache_misses: 2 },
        path_computations: 1,
        health_ratio: 1,
        usability_ratio: 1,
      },
      routing_performance: {
        total_requests: 3,
        successful_routes: 2,
        success_rate: 2 / 3,
        average_computation_time_ms: 0,
      },
      algorithm_performance: { dijkstra_last_computation_ms: 0, astar_last_computation_ms: 0 },
    })
  })

  it('keep a moving average of the search time, starting from the first search', () => {
    const { graph } = routerOf(CHAIN)
    // A search reads the clock twice, and each cache lookup reads it once.
    const times = [0, 10, 10, 10, 30]
    const clock = { wall: () => 0, monotonic: () => times.shift() ?? 30 }
    const router = new PathRouter(clock, graph)
    router.findOptimalPath('a', 'd')
    expect(router.statistics().routing_performance.average_computation_time_ms).toBe(10)
    router.findOptimalPath('a', 'c')
    expect(router.statistics().routing_performance.average_computation_time_ms).toBe(11)
    expect(router.statistics().algorithm_performance).toEqual({
      dijkstra_last_computation_ms: 20,
      astar_last_computation_ms: 0,
    })
  })
})
