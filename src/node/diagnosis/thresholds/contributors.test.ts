import { describe, expect, it } from 'vitest'
import { type ContributorDeps, contributorTo } from './contributors.ts'

const NOW = 1_700_000_000

interface Failures {
  /** The slowest function's share of the total call time. By default it takes most of the time. */
  readonly share?: number
  readonly rpc?: number
  readonly queue?: number
  /** How many of the failed calls belong to the function `quote`. */
  readonly quote?: number
  readonly refused?: string
}

function measured({
  queue = 0,
  quote = 0,
  refused,
  rpc = 0,
  share = 0.87,
}: Failures): ContributorDeps {
  const failures = (count: number) => ({ failures_last_5_minutes: count })
  const functions = [
    ['quote', quote],
    ['buy', rpc - quote],
  ]
  const largest = { function: 'quote', reason: 'Error: down', failed: quote, total: rpc, functions }
  const slowest = { function: 'resize', mean_ms: 1_234.5, share, last_at: NOW }
  return {
    latestFailures: new Map(),
    failedQueues: () => [{ name: 'mails', failures: queue }],
    examples: { listed: () => [{ span: { name: 'quote', at: NOW - 9, ms: 2_000 } }] },
    mostFailed: () => (rpc === 0 ? undefined : { ...largest, last_at: NOW, any_last_at: NOW }),
    times: { slowest: () => slowest },
    refusals: { of: () => (refused === undefined ? [] : [{ detail: refused, last_at: NOW }]) },
    monitor: {
      metrics: () => ({
        ...{
          rpc: failures(rpc),
          queue: { ...failures(queue), total_failures: queue },
          federation: failures(rpc),
        },
        collection_info: { collection_timestamp: NOW },
      }),
    },
  } as unknown as ContributorDeps
}
const errors = (failures: Failures) => contributorTo('error_rate_percent', measured(failures))

describe('an alert on a rate', () => {
  it('knows when a subscription was last refused, so that its problem can end', () => {
    const deps = measured({})
    const lastAt = (now: number, total: number) => {
      const metrics = () => ({
        pubsub: { failures_last_5_minutes: total, total_failures: total },
        collection_info: { collection_timestamp: now },
      })
      const monitor = { metrics } as unknown as ContributorDeps['monitor']
      return contributorTo('error_rate_percent', { ...deps, monitor })?.facts.last_at
    }
    expect([lastAt(10, 5), lastAt(20, 9), lastAt(30, 9)]).toEqual([10, 20, 20])
  })

  it('names the function with the most failures, and why it fails', () => {
    expect(errors({ rpc: 812, quote: 809 })).toMatchObject({
      facts: { function: 'quote' },
      text: "809 of 812 failures are 'quote': Error: down",
    })
    const refused = 'last offered by b (1.0.0), which was not heard of any more'
    expect(errors({ rpc: 812, quote: 809, refused })?.text).toBe(
      `809 of 812 failures are 'quote': refused, ${refused}`,
    )
  })

  it('names queues if the failures are their dead-lettered messages', () => {
    expect(errors({ rpc: 4, quote: 4, queue: 46 })).toMatchObject({
      facts: { system: 'queue' },
      text: "46 of 50 failures are dead letters of queue 'mails'",
    })
  })

  it('names the largest contributor without calling it the cause if its share is less than half', () => {
    const shares = [
      { function: 'quote', share: 0.3 },
      { function: 'buy', share: 0.7 },
    ]
    expect(errors({ rpc: 100, quote: 30 })).toEqual({
      facts: { last_at: NOW, shares },
      text: "30 of 100 failures are 'quote': Error: down",
    })
  })

  it('names no function if the largest has only a small share of the failures', () => {
    expect(errors({ rpc: 100, quote: 3 })?.text).toBeUndefined()
  })

  it('names nothing if nothing has failed, or if calls do not contribute to the metric', () => {
    expect(errors({})).toBeUndefined()
    expect(contributorTo('cpu_usage_percent', measured({ rpc: 9, quote: 9 }))).toBeUndefined()
  })

  it('names the function that takes the most time', () => {
    expect(contributorTo('avg_latency_ms', measured({}))?.text).toBe(
      "'resize' takes 1235 ms a call, and 87 % of the time of all",
    )
  })

  it('gives the time of the last slow call if no single function dominates', () => {
    expect(contributorTo('avg_latency_ms', measured({ share: 0.3 }))).toEqual({
      facts: { last_at: NOW - 7 },
    })
  })
})
