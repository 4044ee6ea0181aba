import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createCharts } from './charts.ts'

const MINUTE_MS = 60_000

async function charting(value: () => number | null) {
  const env = createVirtualEnv({ seed: 1 })
  const charts = createCharts(env, () => [['fabric', { calls: value() }]])
  charts.start()
  const last = (seconds: number, stepSeconds: number) => {
    const until = env.clock.wall()
    return charts.timeline({
      scope: 'fabric',
      metrics: ['calls', 'unheard'],
      since: until - seconds,
      until,
      stepSeconds,
    })
  }
  return { env, charts, last }
}

describe('a chart', () => {
  it('begins when the node began to watch, and shows a gap as a gap', async () => {
    let value: number | null = 4
    const { env, last } = await charting(() => value)
    const startedAt = env.clock.wall()
    await env.advance(MINUTE_MS)
    value = null
    await env.advance(MINUTE_MS)
    value = 8
    await env.advance(MINUTE_MS)
    const { known_since, series, times } = last(300, 20) ?? {}
    expect(known_since).toBe(startedAt)
    const [first, ...rest] = (series?.calls ?? []).filter((one, at, all) => one !== all[at - 1])
    expect([first, ...rest]).toEqual([null, 4, null, 8])
    expect(series?.unheard).toEqual(times?.map(() => null))
  })

  it('has no gaps between the minutes that are kept of older hours, however short its steps are', async () => {
    const { env, last } = await charting(() => 5)
    await env.advance(150 * MINUTE_MS)
    expect(new Set(last(7_200, 20)?.series.calls)).toEqual(new Set([5]))
  })

  it('has a point a minute for a cluster', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const charts = createCharts(env, () => [['cluster:alpha', { calls: 3 }]])
    charts.start()
    await env.advance(5 * MINUTE_MS)
    const until = env.clock.wall()
    const chart = charts.timeline({
      scope: 'cluster:alpha',
      metrics: ['calls'],
      since: until - 180,
      until,
      stepSeconds: 60,
    })
    expect(new Set(chart?.series.calls)).toEqual(new Set([3]))
  })

  it('keeps the last hour of a node that is gone, and its last words, for an hour', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const rows: [string, Record<string, number>][] = [
      ['node:b', { memory_bytes: 70, cpu_percent: 3 }],
    ]
    const charts = createCharts(
      env,
      () => [],
      () => [],
      () => rows,
    )
    charts.start()
    await env.advance(70 * MINUTE_MS)
    const diedAt = env.clock.wall()
    rows.pop()
    await env.advance(59 * MINUTE_MS)
    const question = { scope: 'node:b', metrics: ['memory_bytes'], stepSeconds: 60 }
    const chart = charts.reportedBy({ ...question, since: diedAt - 3_500, until: diedAt - 60 })
    expect(new Set(chart?.series.memory_bytes)).toEqual(new Set([70]))
    const last = charts.lastReport('b')
    expect(last?.numbers).toEqual({ memory_bytes: 70, cpu_percent: 3 })
    expect(diedAt - (last?.at ?? 0)).toBeLessThanOrEqual(60)
    // While it can be asked, it knows more of itself.
    expect(charts.timeline({ ...question, since: diedAt, until: diedAt })).toBeUndefined()
    expect(charts.lastReport('c')).toBeUndefined()
  })

  it('is not there for what nobody has heard of', async () => {
    const { charts } = await charting(() => 1)
    expect(
      charts.timeline({ scope: 'cluster:none', metrics: [], since: 0, until: 10, stepSeconds: 5 }),
    ).toBeUndefined()
  })
})
