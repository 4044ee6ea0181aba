/**
 * Tests, in virtual time, what nodes measure about the surrounding clusters and what they suggest.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { type ClusterPlan, createFederation, type Federation } from './clusters.ts'

const CHAIN: ClusterPlan = {
  nodes: { alpha: 1, beta: 2, gamma: 1 },
  bridges: [
    ['alpha', 'beta'],
    ['beta', 'gamma'],
  ],
}
/** Longer than one round of the optimizer. */
const WATCHED_MS = 70_000

async function watched(plan: ClusterPlan): Promise<Federation> {
  const federation = await createFederation(plan)
  onTestFinished(() => federation.fabric.close())
  expect(await federation.fabric.until(() => federation.routed(), 30_000)).toBe(true)
  await federation.fabric.advance(WATCHED_MS)
  return federation
}

function seenFrom({ fabric, members }: Federation, cluster: string) {
  const monitor = fabric.node(members(cluster)[0] as number).snapshot().fabric?.routing.monitor
  if (monitor === undefined) throw new Error('the node is not running')
  return monitor
}

describe('the cluster graph', () => {
  it('is measured automatically on every node: round-trip times, probes, buffers and health', async () => {
    const federation = await watched(CHAIN)
    const { graph, status } = seenFrom(federation, 'alpha')
    expect(graph.links).toHaveLength(1)
    expect(graph.links[0]).toMatchObject({
      source: 'alpha',
      target: 'beta',
      usable: true,
      packet_loss: 0,
    })
    // Utilization is relative to a buffer of 32 MiB, which holds only a few waiting frames.
    expect(graph.links[0]?.utilization).toBeLessThan(0.001)
    expect(graph.links[0]?.latency_ms).toBeGreaterThan(0)
    expect(graph.links[0]?.jitter_ms).not.toBeNull()
    expect(graph.clusters).toMatchObject([
      { cluster_id: 'alpha', healthy: true, health_score: 1, links_known: true },
      { cluster_id: 'beta', healthy: true, health_score: 1, links_known: false },
    ])
    expect(status.metrics_collector.collection_status.is_collecting).toBe(true)
    expect(status.metrics_collector.metrics_statistics).toMatchObject({ collection_errors: 0 })
    // The invalidations discard what was assumed about the link before it was measured.
    expect(status.cache_manager).toMatchObject({
      invalidation_strategy: 'adaptive',
      invalidations_by_reason: { edge_added: 2 },
    })
    expect(status.optimizer.optimization_status.last_optimization).not.toBeNull()
  })

  it('yields no suggestions about clusters whose links are only partly known', async () => {
    const federation = await watched(CHAIN)
    // Another node of beta may have links that this node does not know about.
    expect(seenFrom(federation, 'beta').suggestions).toEqual([])
  })

  it('is fully known with link-state routing, so every node reports single points of failure until there is an alternative route', async () => {
    const linkState = { settings: { fabricLinkStateMode: 'prefer' } } as const
    const chain = await watched({ ...CHAIN, ...linkState })
    const wanted = [
      'add_redundant_connection alpha',
      'add_redundant_connection gamma',
      'add_redundancy beta',
    ]
    for (const cluster of chain.clusters) {
      const { suggestions } = seenFrom(chain, cluster)
      expect(
        suggestions.map(
          ({ affected_nodes: of, optimization_type: type }) => `${type} ${of.join()}`,
        ),
      ).toEqual(wanted)
    }
    const ring = await watched({
      ...CHAIN,
      ...linkState,
      bridges: [...CHAIN.bridges, ['gamma', 'alpha']],
    })
    for (const cluster of ring.clusters) {
      expect(seenFrom(ring, cluster).suggestions).toEqual([])
      expect(seenFrom(ring, cluster).graph).toMatchObject({
        links: [{}, {}, {}],
        clusters: [{}, {}, {}],
      })
    }
  })
})
