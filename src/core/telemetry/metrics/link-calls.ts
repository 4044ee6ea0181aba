/** Computes the health score of one link from the rows of the calls over it. */
import { type Clock, SlidingWindow } from '../../base/index.ts'
import { healthScore, scoreCounts } from '../../transport/index.ts'
import type { TransportHealthSnapshot, WorkCell } from '../../wire/index.ts'
import { mergeCells } from '../work/cells.ts'
import { countOf, quantileMs } from '../work/durations.ts'
import { HOUR_MS } from './constants.ts'
import { percent } from './system-reading.ts'

/** The score rates about this many of the latest calls. */
const RATED_CALLS = 100

/** The table keeps five minutes of rows. This adds them up for as long as the link is open. */
export class LinkCalls {
  readonly #lastHour: SlidingWindow
  #lifetime: WorkCell = { count: 0 }
  #latest: readonly WorkCell[] = []

  constructor(clock: Clock) {
    this.#lastHour = new SlidingWindow(clock, { windowMs: HOUR_MS, buckets: 60 })
  }

  /** Takes the link's cell of an interval that has ended. */
  add(cell: WorkCell): void {
    this.#lastHour.record(timedIn(cell))
    this.#lifetime = mergeCells([this.#lifetime, cell])
    this.#latest = latestOf([...this.#latest, cell])
  }

  /**
   * @param recent The link's cells of the last five minutes, the oldest first.
   * @param open Its cell of the interval that has not ended.
   * @param connections How often its peer has connected.
   */
  health(
    recent: readonly WorkCell[],
    open: WorkCell,
    connections: number,
  ): Omit<TransportHealthSnapshot, 'endpoint' | 'last_health_check'> {
    const lifetime = mergeCells([this.#lifetime, open])
    const { total = { sum_ms: 0, buckets: [] } } = mergeCells(latestOf([...this.#latest, open]))
    const length = Math.min(RATED_CALLS, countOf(total))
    const score = healthScore({
      lifetimeSuccess: 1 - failedPercent(lifetime) / 100,
      recentSuccess: 1 - failedPercent(mergeCells(latestOf(recent))) / 100,
      latenciesMs: Array.from({ length }, (_, no) => quantileMs(total, (no + 0.5) / length) ?? 0),
    })
    return {
      overall_health_score: length === 0 ? 1 : score,
      active_connections: 1,
      total_connections: connections,
      ...scoreCounts([score]),
      average_response_time_ms: total.sum_ms / Math.max(1, countOf(total)),
      total_operations_last_hour: this.#lastHour.total() + timedIn(open),
      error_rate_percent: failedPercent(lifetime),
    }
  }
}

/** Long polls have no duration, and are not rated. */
function timedIn({ total }: WorkCell): number {
  return total === undefined ? 0 : countOf(total)
}

function failedPercent(cell: WorkCell): number {
  return percent(cell.failures ?? 0, timedIn(cell), 0)
}

function latestOf(cells: readonly WorkCell[]): WorkCell[] {
  const latest: WorkCell[] = []
  let calls = 0
  for (const cell of cells.filter(timedIn).reverse()) {
    if (calls >= RATED_CALLS) break
    calls += timedIn(cell)
    latest.unshift(cell)
  }
  return latest
}
