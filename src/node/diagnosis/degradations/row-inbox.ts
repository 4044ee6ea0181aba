/**
 * Collects the batches of one interval, and knows whose are missing. Batches belong to the
 * interval in which they arrive, so a wrong clock does no harm.
 */
import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import type { WorkRow } from '../../../core/wire/index.ts'
import type { Entry } from '../../../observe/diagnosis/index.ts'
import type { RowBatch } from './messages.ts'

const ROWS_MAX = 50_000
/** A node that has sent nothing for this many intervals is no longer waited for. */
const MISSED_INTERVALS_MAX = 30

export class RowInbox {
  #batches: RowBatch[] = []
  #rows = 0
  /** The names of the nodes whose latest batch had rows, with the intervals since then. */
  readonly #expected = new Map<string, { readonly id: string; missed: number }>()

  get isEmpty(): boolean {
    return this.#batches.length === 0
  }

  /** Returns false if there is no room. The sender's rows then count as missing. */
  add(batch: RowBatch): boolean {
    if (this.#rows >= ROWS_MAX) return false
    this.#rows += batch.rows.length + (batch.children?.length ?? 0) + 1
    this.#batches.push(batch)
    return true
  }

  /**
   * @param digest The digest of the judges that this node has chosen.
   * @param hasLeft Whether a node has said goodbye. Only its last interval is then missing.
   */
  take(
    digest: number,
    hasLeft: (nodeId: string) => boolean,
  ): { readonly rows: WorkRow[]; readonly children: Entry[]; readonly missingNodes: Set<string> } {
    const batches = this.#batches
    this.#batches = []
    this.#rows = 0
    for (const [name, sender] of this.#expected) {
      const patience = hasLeft(sender.id) ? 1 : MISSED_INTERVALS_MAX
      if (++sender.missed > patience) this.#expected.delete(name)
    }
    for (const { judges, node_id: id, node_name: name, rows } of batches) {
      // A node that has chosen other judges may have sent some of its rows elsewhere.
      if (judges !== digest) this.#expected.set(name, { id, missed: 1 })
      else if (rows.length > 0) this.#expected.set(name, { id, missed: 0 })
      else this.#expected.delete(name)
    }
    const missing = [...this.#expected].filter(([, { missed }]) => missed > 0)
    return {
      rows: batches.flatMap(({ rows }) => rows),
      children: batches.flatMap(({ children = [] }) => children),
      missingNodes: new Set(missing.map(([name]) => name)),
    }
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn(this.#batches)
  }
}
