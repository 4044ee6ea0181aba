import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../base/index.ts'
import { ConnectionHealth, EndpointHealth, healthScore } from './health.ts'
import { latencyShare, steadiness } from './latency-rating.ts'

describe('health score', () => {
  it('is between 0.5 and 1 for 8 successes at 10 ms and 2 failures at 100 ms, an 80 % success rate', () => {
    const health = new ConnectionHealth(createVirtualEnv({ seed: 1 }).clock)
    for (let i = 0; i < 8; i++) health.record(true, 10)
    for (let i = 0; i < 2; i++) health.record(false, 100)
    expect(health.score()).toBeGreaterThan(0.5)
    expect(health.score()).toBeLessThan(1)
    expect(health.score()).toBeCloseTo(0.4 * 0.8 + 0.25 + 0.2 * 0.8 + 0)
    expect(health.successes / health.operations).toBe(0.8)
    expect(health.averageLatencyMs()).toBe(28)
  })

  it('is 1 for an unused connection', () => {
    expect(new ConnectionHealth(createVirtualEnv({ seed: 1 }).clock).score()).toBe(1)
  })

  it.each([
    [[], 0.3],
    [[9.9], 0.3],
    [[10], 0.25],
    [[49], 0.25],
    [[50], 0.15],
    [[199], 0.15],
    [[200], 0.05],
  ])('scores the latencies %j as %f', (latencies, share) => {
    expect(latencyShare(latencies)).toBe(share)
  })

  it.each([
    ['few samples', [1, 100], 1],
    ['zero mean', Array(10).fill(0), 1],
    ['steady', [10, 10, 10, 10, 10, 10, 10, 10, 10, 11], 1],
    ['wild', [1, 1, 1, 1, 1, 1, 1, 1, 1, 1000], 0],
    ['uneven', [5, 15, 5, 15, 5, 15, 5, 15, 5, 15], 0.5],
  ])('rates steadiness: %s', (_name, latencies, expected) => {
    expect(steadiness(latencies)).toBeCloseTo(expected)
  })

  it('stays within 0 and 1', () => {
    expect(healthScore({ lifetimeSuccess: 1, recentSuccess: 1, latenciesMs: [] })).toBeCloseTo(1)
    expect(healthScore({ lifetimeSuccess: 0, recentSuccess: 0, latenciesMs: [1000] })).toBeCloseTo(
      0.15,
    )
  })

  it('ignores failures older than five minutes, and is cached for five seconds', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const health = new ConnectionHealth(env.clock)
    for (let i = 0; i < 5; i++) health.record(true, 1)
    for (let i = 0; i < 5; i++) health.record(false, 1)
    const early = health.score()
    health.record(true, 1)
    expect(health.score()).toBe(early)
    await env.advance(300_001)
    expect(health.score()).toBeGreaterThan(early)
  })
})

describe('endpoint health', () => {
  it('aggregates its connections and drops those that have closed', () => {
    const env = createVirtualEnv({ seed: 1 })
    const endpoint = new EndpointHealth(env.clock, 'ws://a:1')
    expect(endpoint.snapshot()).toMatchObject({
      health_score: 1,
      active_connections: 0,
      total_connections: 0,
      error_rate_percent: 0,
    })
    const good = endpoint.open('good')
    const bad = endpoint.open('bad')
    for (let i = 0; i < 30; i++) good.record(true, 5)
    for (let i = 0; i < 10; i++) bad.record(false, 500)
    expect(endpoint.snapshot()).toMatchObject({
      healthy_connections: 1,
      degraded_connections: 0,
      failed_connections: 1,
      error_rate_percent: 25,
      average_latency_ms: (30 * 5 + 10 * 500) / 40,
      total_operations_last_hour: 40,
      active_connections: 2,
      total_connections: 2,
    })
    endpoint.close('bad')
    expect(endpoint.snapshot()).toMatchObject({
      failed_connections: 0,
      error_rate_percent: 0,
      active_connections: 1,
      total_connections: 2,
    })
  })
})
