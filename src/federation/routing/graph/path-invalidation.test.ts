import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { CACHE_CHECKS_MAX, COLLECTION_INTERVAL_MS, PATH_CACHE_TTL_MS } from './constants.ts'
import { FederationGraph } from './federation-graph.ts'
import { PathInvalidation } from './path-invalidation.ts'
import { PathRouter } from './path-router.ts'

const link = (latencyMs: number) => ({ latencyMs, bandwidthMbps: 100, reliabilityScore: 1 })

/** Builds a graph in which a reaches d through b or c, with e as an additional neighbour of a. */
function diamond() {
  const env = createVirtualEnv({ seed: 1 })
  const graph = new FederationGraph()
  for (const nodeId of 'abcde') graph.addNode({ nodeId })
  graph.addEdge('a', 'b', link(10))
  graph.addEdge('b', 'd', link(10))
  graph.addEdge('a', 'c', link(12))
  graph.addEdge('c', 'd', link(10))
  graph.addEdge('a', 'e', link(3))
  const invalidation = new PathInvalidation(env.clock, graph)
  const router = new PathRouter(env.clock, graph, invalidation)
  const kept = () => router.statistics().graph_statistics.cache_statistics.total_entries
  const ask = () =>
    ['b', 'c', 'd', 'e'].map((target) => router.findOptimalPath('a', target)?.join(''))
  return { env, graph, router, kept, ask, status: () => invalidation.status() }
}

describe('cached paths in a continuously measured graph', () => {
  it('survive a latency change of 4 %, and are invalidated by a change of 60 %, which is counted', () => {
    const { ask, graph, kept, router, status } = diamond()
    expect(ask()).toEqual(['ab', 'ac', 'abd', 'ae'])
    graph.addEdge('a', 'b', link(10.4))
    expect(kept()).toBe(4)
    expect(status()).toMatchObject({
      invalidations_triggered: 0,
      last_reason: null,
      paths_dropped: 0,
    })
    graph.addEdge('a', 'b', link(16))
    expect(status()).toMatchObject({
      invalidation_strategy: 'adaptive',
      invalidations_by_reason: { edge_latency_change: 2, edge_added: 0 },
      last_reason: 'edge_latency_change_0.60',
    })
    expect(router.findOptimalPath('a', 'd')).toEqual(['a', 'c', 'd'])
  })

  it('are invalidated when small changes add up to a large one', () => {
    const { ask, graph, status } = diamond()
    ask()
    for (const latency of [11, 11.9]) graph.addEdge('a', 'b', link(latency))
    expect(status().invalidations_triggered).toBe(0)
    graph.addEdge('a', 'b', link(12.1))
    expect(status().last_reason).toBe('edge_latency_change_0.21')
  })

  it('are invalidated only if they use the element that got worse', () => {
    const { ask, graph, kept, status } = diamond()
    ask()
    graph.addEdge('a', 'b', link(16))
    expect(kept()).toBe(2)
    graph.updateNode('c', { healthScore: 0.2 })
    expect(kept()).toBe(1)
    expect(status()).toMatchObject({
      invalidations_by_reason: { node_health_change: 1 },
      paths_dropped: 3,
    })
    graph.removeEdge('a', 'e')
    expect(kept()).toBe(0)
    expect(status().invalidations_by_reason.edge_removed).toBe(2)
  })

  it('are kept if they are cheaper than the edge that improved', () => {
    const { ask, graph, kept } = diamond()
    ask()
    graph.addEdge('b', 'd', link(5))
    expect(kept()).toBe(1)
    expect(ask()).toEqual(['ab', 'ac', 'abd', 'ae'])
    graph.addEdge('e', 'd', link(9))
    expect(kept()).toBe(1)
    expect(ask()).toEqual(['ab', 'ac', 'aed', 'ae'])
  })

  it('are recomputed after a change if no path existed before', () => {
    const { graph, router } = diamond()
    expect(router.findOptimalPath('a', 'f')).toBeUndefined()
    graph.addNode({ nodeId: 'f' })
    graph.addEdge('e', 'f', link(500))
    expect(router.findOptimalPath('a', 'f')).toEqual(['a', 'e', 'f'])
  })

  it('are all invalidated after many changes in a short time', async () => {
    const { ask, env, graph, kept } = diamond()
    for (let change = 0; change < CACHE_CHECKS_MAX; change += 2)
      graph.addEdge('a', 'e', link(change % 4 === 0 ? 30 : 300))
    ask()
    graph.addEdge('a', 'e', link(400))
    expect(kept()).toBe(0)
    await env.advance(COLLECTION_INTERVAL_MS)
    ask()
    graph.addEdge('a', 'e', link(900))
    expect(kept()).toBe(3)
  })

  it('expire, however little has changed', async () => {
    const { ask, env, graph, router } = diamond()
    ask()
    graph.addEdge('a', 'b', link(11.9))
    graph.addEdge('b', 'd', link(11.9))
    expect(router.findOptimalPath('a', 'd')).toEqual(['a', 'b', 'd'])
    await env.advance(PATH_CACHE_TTL_MS)
    expect(router.findOptimalPath('a', 'd')).toEqual(['a', 'c', 'd'])
  })

  it('match those of a router without a cache as long as every change is large', async () => {
    const names = fc.constantFrom('a', 'b', 'c', 'd', 'e')
    const edge = fc.record({
      from: names,
      to: names,
      power: fc.integer({ min: 1, max: 6 }),
      remove: fc.boolean(),
    })
    const health = fc.record({ node: names, health: fc.constantFrom(0.2, 0.4, 0.6, 0.8, 1) })
    const question = fc.record({ target: names, hops: fc.integer({ min: 1, max: 4 }) })
    await fc.assert(
      fc.property(fc.array(fc.oneof(edge, health, question), { maxLength: 50 }), (acts) => {
        const { env, graph, router } = diamond()
        for (const act of acts) {
          if ('node' in act) graph.updateNode(act.node, { healthScore: act.health })
          else if ('target' in act) {
            const fresh = new PathRouter(env.clock, graph)
            expect(router.findOptimalPath('a', act.target, act.hops)).toEqual(
              fresh.findOptimalPath('a', act.target, act.hops),
            )
          } else if (act.remove) graph.removeEdge(act.from, act.to)
          // The latencies are powers of two, so no two different values are within 20 % of each
          // other.
          else graph.addEdge(act.from, act.to, link(2 ** act.power))
        }
      }),
      { numRuns: sampled(500) },
    )
  })
})
