import { describe, expect, it } from 'vitest'
import { measuredRequests, observedTable } from '../../../../test/support/observed-table.ts'
import { createVirtualEnv } from '../../base/index.ts'
import { EventLog } from './event-log.ts'
import { FederationLinks } from './federation-links.ts'
import { PerformanceService } from './performance.ts'
import {
  bottlenecksView,
  clusterPerformanceView,
  performanceSummaryView,
} from './performance-views.ts'
import type { ProcessProbe, ProcessReading } from './process-probe.ts'
import { UnifiedMonitor } from './unified-monitor.ts'

const READING: ProcessReading = {
  cpu_usage_percent: 91,
  cpu_seconds_total: 12,
  rss_bytes: 100,
  heap_used_bytes: 50,
  memory_limit_bytes: 400,
  event_loop_p99_ms: 8,
  started_at: 1,
}

function setup(probe?: ProcessProbe) {
  const env = createVirtualEnv({ seed: 1 })
  const work = observedTable(env)
  const links = new FederationLinks({
    work,
    clock: env.clock,
    systemName: 'node-a',
    localClusterId: 'home',
  })
  const monitor = new UnifiedMonitor({ env, events: new EventLog(env), links, work })
  const rpc = measuredRequests(env, work)
  monitor.attach('rpc', rpc)
  const performance = new PerformanceService({
    env,
    monitor,
    ...(probe === undefined ? {} : { probe }),
  })
  return { env, work, links, monitor, rpc, performance }
}

const probing = (): ProcessProbe => ({ start: () => {}, stop: () => {}, read: () => READING })

describe('performance service', () => {
  it('records the own cluster every five seconds, with what the process costs', async () => {
    const { env, performance, rpc, work } = setup(probing())
    performance.start()
    rpc.record(4, true)
    rpc.record(4, false)
    await env.advance(5_000)
    expect(performance.latest).toMatchObject({
      error_rate_percent: 50,
      // The mean of RPC and links, of which there are none.
      avg_latency_ms: 2,
      cpu_usage_percent: 91,
      memory_usage_percent: 25,
    })
    performance.stop()
    work.close()
    expect(env.pendingTimers).toBe(0)
  })

  it('invents nothing about a process nobody measures', async () => {
    const { env, performance } = setup()
    performance.start()
    await env.advance(5_000)
    expect(performance.latest).toMatchObject({
      cpu_usage_percent: null,
      memory_usage_percent: null,
    })
    expect(performance.process).toBeNull()
  })

  it('goes on when its listener fails', async () => {
    const { env, performance } = setup()
    let heard = 0
    performance.onMeasured(() => {
      heard++
      throw new Error('broken')
    })
    performance.start()
    await env.advance(10_000)
    expect(heard).toBe(2)
    expect(performance.latest).toBeDefined()
    performance.stop()
  })

  it('reads the trend of throughput and latency each for what it means', async () => {
    const { env, monitor, performance, rpc } = setup()
    monitor.start()
    performance.start()
    // Ever fewer calls, which take ever longer.
    for (let i = 0; i < 30; i++) {
      for (let calls = 0; calls < 3_000 - 100 * i; calls++) rpc.record(10 + 10 * i, true)
      await env.advance(5_000)
    }
    expect(performance.trends()).toEqual({
      latency_trend: 'degrading',
      throughput_trend: 'degrading',
      error_rate_trend: 'stable',
      resource_utilization_trend: 'insufficient_data',
    })
    performance.stop()
  })

  it('finds every trend of an idle node stable', async () => {
    const { env, monitor, performance } = setup(probing())
    monitor.start()
    performance.start()
    await env.advance(60_000)
    expect(new Set(Object.values(performance.trends()))).toEqual(new Set(['stable']))
  })
})

describe('performance views', () => {
  it('have every field of the protocol, measured, null or empty', () => {
    const { monitor, performance } = setup()
    expect(performanceSummaryView(monitor, performance)).toEqual({
      requests_per_second: 0,
      average_latency_ms: 0,
      p95_latency_ms: 0,
      p99_latency_ms: null,
      error_rate_percent: 0,
      cross_cluster_hops_average: 0,
      federation_efficiency_score: 1,
      bottleneck_clusters: [],
      top_performing_clusters: [],
      recent_performance_trend: 'insufficient_data',
    })
    expect(clusterPerformanceView(monitor, performance, 'home')).toEqual({
      cpu_usage: null,
      memory_usage: null,
      network_latency: null,
      federation_health: 'healthy',
      success_rate_percent: 100,
      active_connections: 0,
    })
    expect(clusterPerformanceView(monitor, performance, 'ghost')).toBeUndefined()
  })

  it('name bottlenecks with the value and the limit it lies beyond', async () => {
    const { env, links, monitor, performance } = setup(probing())
    performance.start()
    links.opened('f', 'away')
    for (let i = 0; i < 20; i++) links.forwarded('f', 2_000, true)
    await env.advance(5_000)
    const { cpu_bottlenecks, memory_bottlenecks, network_bottlenecks } = bottlenecksView(
      monitor,
      performance,
    )
    expect(cpu_bottlenecks).toEqual([
      {
        cluster_id: 'home',
        metric_name: 'cpu_usage_percent',
        current_value: 91,
        threshold_value: 85,
      },
    ])
    expect(memory_bottlenecks).toEqual([])
    expect(network_bottlenecks).toEqual([
      {
        cluster_id: 'away',
        metric_name: 'p95_latency_ms',
        current_value: 1_920,
        threshold_value: 1_000,
      },
    ])
    performance.stop()
  })
})
