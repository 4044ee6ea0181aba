import { describe, expect, it } from 'vitest'
import { observedTable } from '../../../../test/support/observed-table.ts'
import { createVirtualEnv } from '../../base/index.ts'
import { EndpointHealth } from '../../transport/index.ts'
import { clusterHealthMap, connectionMetrics } from './cluster-health.ts'
import { FederationLinks } from './federation-links.ts'

function setup() {
  const env = createVirtualEnv({ seed: 1 })
  const links = new FederationLinks({
    clock: env.clock,
    work: observedTable(env),
    systemName: 'node-a',
    localClusterId: 'home',
  })
  const health = () => clusterHealthMap(links.links(), 'home', env.clock.wall())
  return { env, links, health }
}

describe('federation links', () => {
  it('keep one state for a peer, whichever side dialed and however often', () => {
    const { links } = setup()
    links.opened('ws://p', 'home')
    links.forwarded('ws://p', 3, true)
    links.forwarded('ws://p', 3, false)
    links.opened('ws://p', 'home')
    expect(links.links()).toMatchObject([{ remote_cluster_id: 'home', success_rate: 0.5 }])
  })

  it('report what became of requests, apart for other clusters', () => {
    const { links } = setup()
    links.opened('ws://near', 'home')
    links.opened('ws://far', 'away')
    links.forwarded('ws://near', 1, true)
    for (let i = 0; i < 3; i++) links.forwarded('ws://far', 100, i > 0)
    links.forwarded('ws://gone', 1, true)
    expect(links.links()).toMatchObject([
      { remote_cluster_id: 'home', is_healthy: true },
      { remote_cluster_id: 'away', is_healthy: false },
    ])
    const cross = links.crossCluster()
    expect(cross.calls).toBe(3)
    expect(cross.success_rate_percent).toBeCloseTo(66.67, 1)
    expect(cross.p95_latency_ms).toBeCloseTo(100, -1)
    expect(links.reader.metrics()).toMatchObject({
      system_type: 'federation',
      total_operations_last_hour: 5,
      active_connections: 2,
    })
  })

  it('know nothing of other clusters before the first call', () => {
    expect(setup().links.crossCluster()).toEqual({
      calls: 0,
      success_rate_percent: null,
      average_latency_ms: null,
      p50_latency_ms: null,
      p95_latency_ms: null,
      p99_latency_ms: null,
    })
  })

  it('are healthy again a minute after an error, unless most requests fail', async () => {
    const { env, links } = setup()
    links.opened('ws://p', 'away')
    const isHealthy = () => links.links()[0]?.is_healthy
    links.forwarded('ws://p', 1, false)
    expect(isHealthy()).toBe(false)
    env.shiftWall(-3600)
    await env.advance(60_000)
    expect(isHealthy()).toBe(true)
    for (let i = 0; i < 11; i++) links.forwarded('ws://p', 1, false)
    await env.advance(60_000)
    expect(isHealthy()).toBe(false)
    await env.advance(300_000)
    expect(isHealthy()).toBe(true)
    expect(links.links()[0]?.success_rate).toBe(1)
  })

  it('take the heartbeat from status messages and the latency from round trips', async () => {
    const { env, links, health } = setup()
    links.opened('ws://p', 'away')
    expect(connectionMetrics(links.links()).average_connection_latency_ms).toBeNull()
    await env.advance(5_000)
    links.statusSeen('ws://p')
    links.roundTrip('ws://p', 10)
    links.roundTrip('ws://p', 20)
    expect(health().away?.last_heartbeat).toBe(env.clock.wall())
    expect(links.links()[0]?.round_trip_ms).toBe(13)
    expect(connectionMetrics(links.links())).toEqual({
      total_connections: 1,
      active_connections: 1,
      connection_success_rate: 100,
      average_connection_latency_ms: 13,
      connections_by_cluster: { away: 1 },
    })
  })
})

describe('cluster health', () => {
  it('keeps the own cluster when the last peer leaves', () => {
    const { env, links, health } = setup()
    links.opened('ws://p', 'home')
    expect(health().home).toMatchObject({ node_count: 2, active_connections: 1 })
    links.closed('ws://p')
    expect(health()).toEqual({
      home: {
        cluster_id: 'home',
        status: 'healthy',
        health_score: 1,
        node_count: 1,
        active_connections: 0,
        last_heartbeat: env.clock.wall(),
      },
    })
  })

  it('judges other clusters by what becomes of requests to them, and drops them with their last link', () => {
    const { links, health } = setup()
    links.opened('ws://p', 'away')
    for (let i = 0; i < 10; i++) links.forwarded('ws://p', 1, i >= 2)
    expect(health().away).toMatchObject({ status: 'degraded', health_score: 0.8, node_count: 1 })
    links.closed('ws://p')
    expect(Object.keys(health())).toEqual(['home'])
  })

  it('ranks clusters only by enough calls', () => {
    const { links } = setup()
    for (const [cluster, latencyMs, failEvery] of [
      ['fast', 5, 1000],
      ['slow', 3_000, 1000],
      ['failing', 5, 2],
    ] as const) {
      links.opened(cluster, cluster)
      for (let i = 1; i <= 20; i++) links.forwarded(cluster, latencyMs, i % failEvery !== 0)
    }
    links.opened('quiet', 'quiet')
    links.forwarded('quiet', 9_999, false)
    const { slow, fast } = links.traffic.ranking()
    expect(slow.map((cluster) => cluster.cluster_id)).toEqual(['failing', 'slow'])
    expect(fast.map((cluster) => cluster.cluster_id)).toEqual(['fast'])
  })
})

describe('clusters without a link', () => {
  it('are among those that are known, and judged by what failure detection holds of their nodes', () => {
    const node = (node_id: string, cluster_id: string, alive: number) => ({
      node_id,
      cluster_id,
      alive,
      last_seen: 7,
    })
    const known = [
      node('a', 'home', 1),
      node('b', 'far', 1),
      node('c', 'far', 1),
      node('d', 'dead', 0),
    ]
    expect(clusterHealthMap([], 'home', 9, known)).toMatchObject({
      home: { status: 'healthy', last_heartbeat: 9 },
      far: { status: 'healthy', node_count: 2, active_connections: 0, last_heartbeat: 7 },
      dead: { status: 'unavailable', node_count: 1 },
    })
  })
})

it.each([0, 5, 90, 2_000])(
  'rates a link after %i calls like a connection that keeps each call',
  async (calls) => {
    const { env, links } = setup()
    const model = new EndpointHealth(env.clock, 'ws://p')
    const connection = model.open('ws://p')
    links.opened('ws://p', 'home')
    for (let no = 0; no < calls; no++) {
      const [ms, ok] = [15 + 20 * env.random.next(), env.random.next() > 0.1]
      links.forwarded('ws://p', ms, ok)
      links.forwarded('ws://p', null, true)
      connection.record(ok, ms)
      await env.advance(400)
    }
    const { average_latency_ms, error_rate_percent, health_score, ...exact } = model.snapshot()
    expect(links.endpoints()['ws://p']).toEqual({
      ...exact,
      error_rate_percent: expect.closeTo(error_rate_percent, 6),
      overall_health_score: expect.closeTo(health_score, 1.5),
      average_response_time_ms: expect.closeTo(average_latency_ms, 0),
    })
  },
)
