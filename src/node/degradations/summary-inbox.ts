/**
 * Collects the summaries of one interval, and knows whose are missing. Summaries belong to the
 * interval in which they arrive, so a wrong clock does no harm.
 */
import type { WorkRow } from '../../wire/index.ts'
import type { Summary } from './messages.ts'

const ROWS_MAX = 50_000
/** A node that has sent nothing for this many intervals is no longer waited for. */
const MISSED_INTERVALS_MAX = 30

export class SummaryInbox {
  #summaries: Summary[] = []
  #rows = 0
  /** The names of the nodes whose latest summary had rows, with the intervals since then. */
  readonly #expected = new Map<string, number>()

  get isEmpty(): boolean {
    return this.#summaries.length === 0
  }

  /** Returns false if there is no room. The sender's rows then count as missing. */
  add(summary: Summary): boolean {
    if (this.#rows >= ROWS_MAX) return false
    this.#rows += summary.rows.length + 1
    this.#summaries.push(summary)
    return true
  }

  /** @param digest Of the judges that this node has chosen. */
  take(digest: number): { readonly rows: WorkRow[]; readonly missingNodes: Set<string> } {
    const summaries = this.#summaries
    this.#summaries = []
    this.#rows = 0
    for (const [name, missed] of this.#expected) {
      if (missed < MISSED_INTERVALS_MAX) this.#expected.set(name, missed + 1)
      else this.#expected.delete(name)
    }
    for (const { judges, node_name: name, rows } of summaries) {
      // A node that has chosen other judges may have sent some of its rows elsewhere.
      if (judges !== digest) this.#expected.set(name, 1)
      else if (rows.length > 0) this.#expected.set(name, 0)
      else this.#expected.delete(name)
    }
    const missing = [...this.#expected].filter(([, missed]) => missed > 0)
    return {
      rows: summaries.flatMap(({ rows }) => rows),
      missingNodes: new Set(missing.map(([name]) => name)),
    }
  }
}
