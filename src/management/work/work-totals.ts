/**
 * The totals of each function and queue since the node started, which Prometheus reads as counters
 * and histograms. They advance at the end of each interval of the table of measurements.
 */
import { Histogram } from '../../base/index.ts'
import type { WorkTotal } from '../../http-api/index.ts'
import { histogramOf } from '../../telemetry/index.ts'
import { OTHER_WORK, type WorkRow } from '../../wire/index.ts'

/** With the row for all others, this is the number of series that a metric may have. */
const NAMES_MAX = 99
/** The label value that every metric uses for the series that did not fit. */
const OTHER = 'other'

type Total = { -readonly [K in keyof WorkTotal]: WorkTotal[K] } & { losses: Record<string, number> }

export class WorkTotals {
  readonly functions = new Map<string, Total>()
  readonly queues = new Map<string, Total>()

  add(rows: readonly WorkRow[]): void {
    for (const { cell, kind, labels, name } of rows) {
      if (kind !== 'call' && kind !== 'message') continue
      const totals = kind === 'call' ? this.functions : this.queues
      const isRun = labels.operation === (kind === 'call' ? undefined : 'handle')
      // Callers can ask for any name. Only work that has run may take one of the places.
      const total = totalOf(totals, isRun || kind === 'message' || totals.has(name) ? name : OTHER)
      for (const [reason, count] of Object.entries(cell.losses ?? {}))
        total.losses[reason] = (total.losses[reason] ?? 0) + count
      if (!isRun) continue
      total.count += cell.count
      total.failures += cell.failures ?? 0
      total.duration.merge(histogramOf(cell.total))
      total.wait.merge(histogramOf(cell.wait))
    }
  }
}

function totalOf(totals: Map<string, Total>, given: string): Total {
  const hasRoom = totals.has(given) || totals.size - Number(totals.has(OTHER)) < NAMES_MAX
  const name = hasRoom && given !== OTHER_WORK ? given : OTHER
  const total = totals.get(name) ?? {
    count: 0,
    failures: 0,
    losses: {},
    duration: new Histogram(),
    wait: new Histogram(),
  }
  totals.set(name, total)
  return total
}
