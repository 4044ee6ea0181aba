/**
 * Records the requests to a database a second time, by their summary. If the summary were a label
 * of the ordinary rows, it would use up their room, and the detectors would lose the callers.
 */
import type { WorkMeter, WorkSeries, WorkTable } from '../../core/telemetry/index.ts'
import { OTHER_WORK, STATEMENT, type WorkLabels } from '../../core/wire/index.ts'

const SUMMARIES_MAX = 2_000

export class StatementMeters {
  readonly #series: WorkSeries
  /** A series finds its meters by the identity of their labels. */
  readonly #labels = new Map<string, WorkLabels>()

  constructor(work: WorkTable) {
    this.#series = work.statementSeries({ operation: STATEMENT })
  }

  meter(server: string, summary: string = OTHER_WORK): WorkMeter {
    let labels = this.#labels.get(summary)
    if (labels === undefined) {
      if (this.#labels.size >= SUMMARIES_MAX) this.#labels.clear()
      labels = { statement: summary }
      this.#labels.set(summary, labels)
    }
    return this.#series.meter(server, labels)
  }
}
