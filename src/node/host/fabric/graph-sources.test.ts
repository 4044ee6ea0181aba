import { describe, expect, it } from 'vitest'
import type { ProbeRecord } from '../../../cluster/fabric/index.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { MetricSample } from '../../../federation/routing/index.ts'
import { GraphSources, type GraphSourcesDeps } from './graph-sources.ts'

const MIB = 2 ** 20

/**
 * Sets up node a1 of cluster a. Nodes b1 and b2 of cluster b are linked to it, b3 is not, and c1
 * belongs to a more distant cluster.
 */
function world(costs: GraphSourcesDeps['neighbors']['costs'] = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const dead = new Set<string>()
  const buffered: Record<string, number> = { b1: 0, b2: MIB }
  const nodes = ['a1', 'b1', 'b2', 'b3', 'c1'].map((node_id) => ({
    node_id,
    cluster_id: node_id[0],
  }))
  const measured = new GraphSources({
    clock: env.clock,
    nodeId: 'a1',
    settings: { clusterId: 'a', connectionsMax: 100, sendBufferBytesMax: 4 * MIB },
    catalog: { nodes: () => nodes } as unknown as GraphSourcesDeps['catalog'],
    peers: {
      sender: {
        roundTripMs: (id) => ({ b1: 30, b2: 20 })[id],
        roundTripAtMs: (id) => ({ b1: 5, b2: 4 })[id],
        bufferedBytes: (id) => buffered[id],
      },
      statusOf: ((id: string) =>
        id === 'b1' ? { active_clients: 40 } : undefined) as GraphSourcesDeps['peers']['statusOf'],
    },
    neighbors: {
      costs,
      isAlive: (id) => !dead.has(id),
      connectedPeers: () => [
        { nodeId: 'b1', clusterId: 'b' },
        { nodeId: 'b2', clusterId: 'b' },
        { nodeId: 'a2', clusterId: 'a' },
      ],
    },
    ownClients: () => 7,
  })
  return {
    env,
    dead,
    buffered,
    probe: (
      target_node: string,
      roundTripMs: number | undefined,
      more: Partial<ProbeRecord> = {},
    ) =>
      measured.probed({
        probe_id: 'p',
        target_node,
        cause: 'round',
        result: roundTripMs === undefined ? 'indirect_success' : 'success',
        started_at: 0,
        duration_ms: roundTripMs ?? 900,
        relays_asked: 0,
        nacks: 0,
        extended: false,
        ...more,
      }),
    said: (kind: MetricSample['kind']) =>
      measured.sources
        .flatMap((source) => [...source.samples()])
        .filter((sample) => sample.kind === kind),
  }
}

describe('measurements of neighbouring clusters', () => {
  it('give latency as half the round trip of the fastest link, with the time of measurement', () => {
    expect(world().said('latency')).toEqual([
      { kind: 'latency', sourceId: 'a', targetId: 'b', value: 10, measuredAtMs: 4, confidence: 1 },
    ])
  })

  it("use the operator's values where those are configured", () => {
    const { said } = world({
      b: { latency_ms: 80, bandwidth_mbps: 200, reliability_score: null, cost_score: 0 },
    })
    expect(said('latency')).toMatchObject([{ value: 80 }])
    expect(said('bandwidth')).toMatchObject([{ value: 200 }])
    expect(world().said('bandwidth')).toEqual([])
  })

  it('give utilization as the fill level of the emptiest send buffer', () => {
    const { buffered, said } = world()
    expect(said('utilization').find(({ targetId }) => targetId === 'b')).toMatchObject({ value: 0 })
    buffered.b1 = 2 * MIB
    expect(said('utilization').find(({ targetId }) => targetId === 'b')).toMatchObject({
      value: 0.25,
    })
  })

  it('give packet loss as the share of probes without a direct answer, with a confidence that grows with their number', () => {
    const { probe, said } = world()
    expect(said('packet_loss')).toEqual([])
    probe('b1', undefined)
    expect(said('packet_loss')).toMatchObject([{ targetId: 'b', value: 1, confidence: 0.5 }])
    for (const ms of [4, 8, 4]) probe('b1', ms)
    expect(said('packet_loss')).toMatchObject([{ value: 0.25, confidence: 0.8 }])
    probe('b2', 3)
    expect(said('packet_loss')).toMatchObject([{ value: 0, confidence: 0.5 }])
  })

  it('give jitter as the variation in one-way time between answers', () => {
    const { probe, said } = world()
    probe('b1', 4)
    expect(said('jitter')).toEqual([])
    for (const ms of [8, 4, 12]) probe('b1', ms)
    expect(said('jitter')).toMatchObject([{ targetId: 'b', value: 8 / 3 }])
  })

  it('ignore probes made while this node was frozen or the link was lost', () => {
    const { probe, said } = world()
    probe('b1', undefined, { extended: true })
    probe('b1', undefined, { cause: 'link_lost' })
    expect(said('packet_loss')).toEqual([])
  })

  it("give health as the share of a cluster's nodes that are alive, and load as the client capacity in use according to their announcements", () => {
    const { dead, said } = world()
    dead.add('b2')
    const ofNodes = (kind: MetricSample['kind']) =>
      said(kind).filter(({ targetId }) => targetId === null)
    expect(ofNodes('health')).toMatchObject([
      { sourceId: 'a', value: 1 },
      { sourceId: 'b', value: 2 / 3 },
    ])
    expect(ofNodes('utilization')).toMatchObject([
      { sourceId: 'a', value: 0.07 },
      { sourceId: 'b', value: 0.4 },
    ])
  })
})
