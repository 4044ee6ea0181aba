/**
 * The totals of each subject of work since the node started, which Prometheus reads as counters
 * and histograms. They advance at the end of each interval of the table of measurements.
 */
import { Histogram } from '../../../core/base/index.ts'
import { groupRows, histogramOf } from '../../../core/telemetry/index.ts'
import { OTHER_WORK, type WorkKind, type WorkRow } from '../../../core/wire/index.ts'
import type { WorkTotal } from '../../../observe/http-api/index.ts'

/** With the row for all others, this is the number of series that a metric may have. */
const NAMES_MAX = 99
/** The label value that every metric uses for the series that did not fit. */
const OTHER = 'other'
/** Half of the places are kept for hosts with this many requests in an interval. */
const BUSY_COUNT = 5
const KINDS = ['call', 'message', 'run', 'dependency', 'admission', 'database', 'route'] as const

type Total = { -readonly [K in keyof WorkTotal]: WorkTotal[K] } & { losses: Record<string, number> }

export class WorkTotals {
  readonly totals = new Map<WorkKind, Map<string, Total>>(KINDS.map((kind) => [kind, new Map()]))
  levels: readonly WorkRow[] = []

  add(rows: readonly WorkRow[]): void {
    this.levels = groupRows(
      rows.filter(({ cell }) => cell.level !== undefined),
      [],
    )
    for (const { cell, kind, labels, name } of rows) {
      const totals = this.totals.get(kind)
      if (totals === undefined || cell.level !== undefined) continue
      const isRun = labels.operation === (kind === 'message' ? 'handle' : undefined)
      // Callers can ask for any name. Only work that has run may take one of the places.
      const isRare = kind === 'dependency' && totals.size > NAMES_MAX / 2 && cell.count < BUSY_COUNT
      const deservesPlace = kind === 'call' ? isRun : !isRare
      const total = totalOf(totals, deservesPlace || totals.has(name) ? name : OTHER)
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
