import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { GRAPH_NODES_MAX } from './constants.ts'
import { type EdgeMetrics, FederationGraph } from './federation-graph.ts'

const link = (latencyMs: number): EdgeMetrics => ({
  latencyMs,
  bandwidthMbps: 1_000,
  reliabilityScore: 1,
})

function graphOf(...names: string[]) {
  const graph = new FederationGraph()
  for (const nodeId of names) graph.addNode({ nodeId })
  return { graph }
}

describe('an edge of the federation graph', () => {
  it('connects both directions with the same metrics', () => {
    const { graph } = graphOf('a', 'b')
    expect(graph.addEdge('a', 'b', link(5))).toBe(true)
    expect(graph.edge('a', 'b')).toMatchObject({ sourceId: 'a', targetId: 'b', latencyMs: 5 })
    expect(graph.edge('b', 'a')).toMatchObject({ sourceId: 'b', targetId: 'a', latencyMs: 5 })
    expect(graph.updateEdge('b', 'a', { latencyMs: 9 })).toBe(true)
    expect([graph.edge('a', 'b')?.latencyMs, graph.edge('b', 'a')?.latencyMs]).toEqual([9, 9])
  })

  it('may cost more one way than the other', () => {
    const { graph } = graphOf('a', 'b')
    graph.addEdge('a', 'b', link(5), link(7))
    expect([graph.edge('a', 'b')?.latencyMs, graph.edge('b', 'a')?.latencyMs]).toEqual([5, 7])
  })

  it('is removed in both directions, and also when either of its nodes is removed', () => {
    const { graph } = graphOf('a', 'b', 'c')
    graph.addEdge('a', 'b', link(1))
    graph.addEdge('b', 'c', link(1))
    expect(graph.removeEdge('b', 'a')).toBe(true)
    expect(graph.edge('a', 'b')).toBeUndefined()
    expect(graph.removeNode('c')).toBe(true)
    expect(graph.edge('b', 'c')).toBeUndefined()
    expect(graph.statistics()).toMatchObject({ total_nodes: 2, total_edges: 0 })
  })

  it('requires two different, known nodes', () => {
    const { graph } = graphOf('a', 'b')
    expect(graph.addEdge('a', 'a', link(1))).toBe(false)
    expect(graph.addEdge('a', 'x', link(1))).toBe(false)
    expect(graph.statistics().total_edges).toBe(0)
  })

  it('cannot be changed or removed if it does not exist', () => {
    const { graph } = graphOf('a', 'b')
    expect([graph.updateEdge('a', 'b', {}), graph.removeEdge('a', 'b')]).toEqual([false, false])
    expect([graph.updateNode('x', {}), graph.removeNode('x')]).toEqual([false, false])
  })
})

describe('the graph version', () => {
  it('stays the same while costs are unchanged, and increases with every other change', () => {
    const { graph } = graphOf('a', 'b', 'c')
    graph.addEdge('a', 'b', link(5))
    const changes = (act: () => void): boolean => {
      const before = graph.version
      act()
      return graph.version !== before
    }
    expect(changes(() => graph.addNode({ nodeId: 'a' }))).toBe(false)
    expect(changes(() => graph.addEdge('a', 'b', link(5)))).toBe(false)
    expect(changes(() => graph.updateEdge('a', 'b', { latencyMs: 5 }))).toBe(false)

    expect(changes(() => graph.updateEdge('a', 'b', { latencyMs: 6 }))).toBe(true)
    expect(changes(() => graph.updateNode('a', { currentLoad: 10 }))).toBe(true)
    expect(changes(() => graph.addEdge('b', 'c', link(1)))).toBe(true)
    expect(changes(() => graph.removeEdge('b', 'c'))).toBe(true)
    expect(changes(() => graph.removeNode('c'))).toBe(true)
  })
})

describe('invalid metric values', () => {
  it('never produce an arc with a negative or infinite cost', async () => {
    await fc.assert(
      fc.property(
        fc.double(),
        fc.double(),
        fc.double(),
        (latencyMs, reliabilityScore, processingLatencyMs) => {
          const { graph } = graphOf('a', 'b')
          graph.addEdge('a', 'b', { latencyMs, reliabilityScore, bandwidthMbps: 1 })
          graph.updateNode('b', { processingLatencyMs })
          graph.arcs('a', {})('a', (_, cost) => {
            expect(cost).toBeGreaterThanOrEqual(0)
            expect(cost).toBeLessThan(Number.POSITIVE_INFINITY)
          })
        },
      ),
    )
  })
})

describe('a full graph', () => {
  it('refuses and counts new nodes, but still accepts updates to existing ones', () => {
    const { graph } = graphOf(...Array.from({ length: GRAPH_NODES_MAX }, (_, i) => `n${i}`))
    expect(graph.addNode({ nodeId: 'late' })).toBe(false)
    expect(graph.refusedTotal).toBe(1)
    expect(graph.addNode({ nodeId: 'n0', maxCapacity: 7 })).toBe(true)
    expect(graph.node('n0')?.maxCapacity).toBe(7)
  })
})

describe('the statistics of a graph', () => {
  it('count nodes by type, undirected edges, and usable nodes and edges', () => {
    const { graph } = graphOf('a', 'b', 'c')
    graph.addNode({ nodeId: 'h', healthScore: 0.2 })
    graph.addEdge('a', 'b', link(1))
    graph.addEdge('b', 'c', { ...link(1), packetLossRate: 0.5 })
    expect(graph.statistics()).toEqual({
      total_nodes: 4,
      healthy_nodes: 3,
      total_edges: 2,
      usable_edges: 1,
      node_types: { cluster: 4, local_hub: 0, regional_hub: 0, global_hub: 0 },
      average_connectivity: 1,
      health_ratio: 0.75,
      usability_ratio: 0.5,
    })
  })

  it('are all zero for an empty graph', () => {
    expect(graphOf().graph.statistics()).toMatchObject({
      average_connectivity: 0,
      health_ratio: 0,
      usability_ratio: 0,
    })
  })
})
