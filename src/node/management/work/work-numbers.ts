/**
 * Turns cells of the table of measurements into the rates, shares and quantiles that people read.
 */
import { threeDigits } from '../../../core/base/index.ts'
import { quantileMs, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  type Durations,
  UNKNOWN_OUTCOME,
  type WorkCell,
  type WorkNumbers,
} from '../../../core/wire/index.ts'
import { lostOf } from './top-rows.ts'

export function numbersOf(cell: WorkCell, seconds: number): WorkNumbers {
  const { bytes = 0, count, errors = {}, failures = 0, level, limit, losses = {}, oldest_ms } = cell
  const readings = cell.readings ?? Math.ceil(seconds / WORK_INTERVAL_SECONDS)
  const average = (sum: number): number => Math.round((10 * sum) / readings) / 10
  const answers = Object.entries(cell.answers ?? {})
    .map(([kind, one]) => ({ kind, count: one.count }))
    .filter((one) => one.count > 0)
    .sort((a, b) => b.count - a.count)
  const isUnknown = count === 0 || (failures === 0 && cell.answers?.[UNKNOWN_OUTCOME] !== undefined)
  return {
    per_second: threeDigits((count + (cell.unseen ?? 0)) / seconds),
    failed_percent: isUnknown ? null : threeDigits((100 * failures) / count),
    p50_ms: quantile(cell.total, 0.5),
    p95_ms: quantile(cell.total, 0.95),
    wait_p95_ms: quantile(cell.wait, 0.95),
    lost_per_second: threeDigits(lostOf(cell) / seconds),
    count,
    failures,
    own_p95_ms: quantile(cell.own, 0.95),
    bytes,
    ...(bytes > 0 && count > 0 && { mean_bytes: Math.round(bytes / count) }),
    losses,
    errors: Object.values(errors).sort((a, b) => b.count - a.count),
    ...(answers.length > 0 && { answers }),
    ...(level !== undefined && { level: average(level) }),
    ...(limit !== undefined && { limit: average(limit) }),
    ...(oldest_ms !== undefined && { oldest_ms }),
  }
}

function quantile(durations: Durations | undefined, share: number): number | null {
  const ms = durations && quantileMs(durations, share)
  return ms === undefined ? null : threeDigits(ms)
}
