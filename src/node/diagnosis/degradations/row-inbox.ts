/**
 * Collects the batches of one interval, and knows whose are missing. Batches belong to the
 * interval in which they arrive, so a wrong clock does no harm.
 */
import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import type { WorkRow } from '../../../core/wire/index.ts'
import type { Entry } from '../../../observe/diagnosis/index.ts'
import type { RowBatch } from './messages.ts'

/** The nodes are given by their names. */
export interface Collected {
  readonly rows: WorkRow[]
  readonly children: Entry[]
  readonly missingNodes: Set<string>
  readonly busyNodes: Set<string>
}

const ROWS_MAX = 50_000
const PRODUCTS_MAX = 1_000
const ADDRESS_CHARACTERS_MAX = 300
const FAR_ENDS_KEPT = 10_000
/** A node that has sent nothing for this many intervals is no longer waited for. */
const MISSED_INTERVALS_MAX = 30

export class RowInbox {
  #batches: RowBatch[] = []
  readonly #farEnds: Entry[] = []
  #rows = 0
  readonly #products = new Map<string, string>()
  /** The names of the nodes whose latest batch had rows, with the intervals since then. */
  readonly #expected = new Map<string, { readonly id: string; missed: number }>()

  get isEmpty(): boolean {
    return this.#batches.length === 0 && this.#farEnds.length === 0
  }

  /** Returns false if there is no room. The sender's rows then count as missing. */
  add(batch: RowBatch): boolean {
    if (this.#rows >= ROWS_MAX) return false
    this.#rows += batch.rows.length + (batch.children?.length ?? 0) + 1
    this.#batches.push(batch)
    for (const [address, product] of Object.entries(batch.products ?? {})) {
      if (address.length > ADDRESS_CHARACTERS_MAX) continue
      if (this.#products.size >= PRODUCTS_MAX) this.#products.clear()
      this.#products.set(address, product)
    }
    return true
  }

  /** Returns what kind of server has this address, if a node that uses it has said so. */
  productAt(address: string): string | undefined {
    return this.#products.get(address)
  }

  /** Takes entries from other clusters. They have their own room, and nobody waits for them. */
  addFarEnds(entries: readonly Entry[]): boolean {
    if (this.#farEnds.length >= FAR_ENDS_KEPT) return false
    this.#farEnds.push(...entries)
    return true
  }

  /**
   * @param digest The digest of the judges that this node has chosen.
   * @param hasLeft Whether a node has said goodbye. Only its last interval is then missing.
   */
  take(digest: number, hasLeft: (nodeId: string) => boolean): Collected {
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
      children: [...batches.flatMap(({ children = [] }) => children), ...this.#farEnds.splice(0)],
      missingNodes: new Set(missing.map(([name]) => name)),
      busyNodes: new Set(batches.flatMap(({ is_busy, node_name }) => (is_busy ? node_name : []))),
    }
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn(this.#batches)
  }
}
