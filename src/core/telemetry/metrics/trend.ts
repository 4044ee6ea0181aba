/**
 * Computes the trend of a series by comparing its last third with its first.
 *
 * The meaning depends on the metric: more latency is worse, but more throughput is better. Changes
 * that are small in absolute terms are ignored, because a rise from 0 to 0.1 ms is an arbitrarily
 * large percentage.
 */
import type { Trend } from '../../wire/index.ts'

export interface TrendRule {
  readonly better: 'lower' | 'higher'
  /** Changes smaller than this, in the metric's unit, are ignored. */
  readonly floor: number
}

export const TREND_RULES = {
  latency: { better: 'lower', floor: 1 },
  throughput: { better: 'higher', floor: 1 },
  error_rate: { better: 'lower', floor: 0.5 },
  resource_utilization: { better: 'lower', floor: 5 },
} as const satisfies Readonly<Record<string, TrendRule>>

const VALUES_MIN = 6
const CHANGE_MIN = 0.1

export function trendOf(values: readonly number[], { better, floor }: TrendRule): Trend {
  if (values.length < VALUES_MIN) return 'insufficient_data'
  const third = Math.max(1, Math.floor(values.length / 3))
  const first = mean(values.slice(0, third))
  const last = mean(values.slice(-third))
  const change = last - first
  if (Math.abs(change) < floor || Math.abs(change) <= CHANGE_MIN * Math.abs(first)) return 'stable'
  return change < 0 === (better === 'lower') ? 'improving' : 'degrading'
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}
