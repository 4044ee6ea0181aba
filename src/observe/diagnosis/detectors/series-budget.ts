/**
 * Limits the memory of one judge. The number of series says little about that, because a series
 * keeps its latest rows, whose number and size depend on the application's labels and errors.
 *
 * As at the limit on their number, the newest series go unjudged. A series with a suspected fault
 * is evicted last.
 */
import { heldBytes } from '../../../core/base/index.ts'
import type { Ledger } from '../accounts/ledger.ts'
import type { JudgedRow } from './measures.ts'
import type { SeriesWatch } from './series-watch.ts'
import type { SlicedSeries } from './sliced-series.ts'
import type { Series } from './slices.ts'

const BYTES_MAX = 100_000_000
/** A new series grows for two minutes, so none is admitted beyond this share. */
const FULL_SHARE = 0.9
const SERIES_BYTES = 4_000
const SLICE_BYTES = 1_500
/** A detector has a baseline, which is at most one histogram. */
const DETECTOR_BYTES = 1_000

export class SeriesBudget {
  /** A row is kept for many intervals, and is measured only once. */
  readonly #rowBytes = new WeakMap<JudgedRow, number>()
  #bytes = 0

  /** Whether there is no room for further series or slices. */
  get isFull(): boolean {
    return this.#bytes > FULL_SHARE * BYTES_MAX
  }

  /**
   * Measures all series, and returns those that must be forgotten.
   * @param watches The oldest comes first.
   */
  excess(watches: Iterable<[SeriesWatch, Ledger | undefined]>): Series[] {
    const sized = Array.from(watches, ([watch, ledger]) => ({
      watch,
      bytes: this.#bytesOf(watch.sliced) + (ledger?.bytes ?? 0),
    }))
    this.#bytes = sized.reduce((sum, { bytes }) => sum + bytes, 0)
    if (this.#bytes <= BYTES_MAX) return []
    sized.sort((a, b) => Number(b.watch.isSuspicious) - Number(a.watch.isSuspicious))
    const excess: Series[] = []
    for (const { bytes, watch } of sized.reverse()) {
      if (this.#bytes <= BYTES_MAX) break
      this.#bytes -= bytes
      excess.push(watch.series)
    }
    return excess
  }

  #bytesOf({ recent, slices }: SlicedSeries): number {
    const detectors = slices.flatMap((slice) => slice.detectors)
    const rows = new Set<JudgedRow>()
    for (const interval of [...recent, ...detectors.flatMap(({ run }) => run)])
      for (const row of interval.rows) rows.add(row)
    let bytes = SERIES_BYTES + slices.length * SLICE_BYTES + detectors.length * DETECTOR_BYTES
    for (const row of rows) {
      if (!this.#rowBytes.has(row)) this.#rowBytes.set(row, heldBytes(row))
      bytes += this.#rowBytes.get(row) as number
    }
    return bytes
  }
}
