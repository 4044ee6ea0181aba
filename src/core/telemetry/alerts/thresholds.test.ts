import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { upperMedian } from '../../../observe/diagnosis/index.ts'
import {
  ALERT_BANDS,
  ALERT_METRICS,
  ALERT_PRESETS,
  type AlertBand,
  freshStreaks,
  hasLeft,
  reaches,
  stepBand,
} from './thresholds.ts'

const limited = Object.values(ALERT_PRESETS).flatMap((preset) =>
  ALERT_METRICS.flatMap((metric) => (preset[metric] ? { metric, limits: preset[metric] } : [])),
)
const anyCase = fc.record({
  of: fc.constantFrom(...limited),
  value: fc.double({ min: 0, max: 3_000, noNaN: true }),
  held: fc.option(fc.constantFrom(...ALERT_BANDS), { nil: undefined }),
})

describe('alert bands', () => {
  it('are the highest whose limit is reached, limit included', () => {
    const band = (value: number) =>
      stepBand(
        'avg_latency_ms',
        value,
        { warning: 100, error: 500, critical: 1_000 },
        freshStreaks(),
        undefined,
        1,
      )
    expect([99.9, 100, 499, 500, 999, 1_000].map(band)).toEqual([
      undefined,
      'warning',
      'warning',
      'error',
      'error',
      'critical',
    ])
  })

  it('count from above for what is bad when it is high, from below for what is bad when it is low', () => {
    expect(reaches('health_score', 80, 80)).toBe(true)
    expect(reaches('health_score', 80.1, 80)).toBe(false)
    expect(reaches('cpu_usage_percent', 69.9, 70)).toBe(false)
  })

  it('are never left and reached at the same time', async () => {
    await fc.assert(
      fc.property(anyCase, ({ of: { limits, metric }, value }) => {
        for (const band of ALERT_BANDS) {
          const limit = limits[band]
          expect(reaches(metric, value, limit) && hasLeft(metric, value, limit)).toBe(false)
        }
      }),
    )
  })

  it('hold for as long as the value stands still', async () => {
    await fc.assert(
      fc.property(anyCase, ({ of: { limits, metric }, value, held }) => {
        const step = (from: AlertBand | undefined) =>
          stepBand(metric, value, limits, freshStreaks(), from, 1)
        const first = step(held)
        expect(step(first)).toBe(first)
      }),
    )
  })
})

describe('limits of a drop', () => {
  it('stand on the upper of two middle samples', () => {
    expect(upperMedian([4, 1, 3, 2])).toBe(3)
  })
})
