/** Visits the rows of a table once, in ranges, so that other calls can run in between. */

/** Each row may have a megabyte. */
export const ROWS_AT_ONCE = 8

export interface SweptTable {
  /** Returns the last rowid of the next range, or undefined if that range is the rest. */
  rangeEnd(after: number): number | undefined
  visit(after: number, last: number): void
}

const END = Number.MAX_VALUE

export class RowSweep {
  readonly #table: SweptTable
  readonly #onRollback: (undo: () => void) => void
  #after = 0

  constructor(table: SweptTable, onRollback: (undo: () => void) => void) {
    this.#table = table
    this.#onRollback = onRollback
  }

  /** Visits at least one more range, and returns whether all rows have been visited. */
  advance(forMs = Number.POSITIVE_INFINITY): boolean {
    const before = this.#after
    if (before === END) return true
    this.#onRollback(() => {
      this.#after = before
    })
    const endMs = performance.now() + forMs
    do {
      const last = this.#table.rangeEnd(this.#after) ?? END
      this.#table.visit(this.#after, last)
      this.#after = last
    } while (this.#after !== END && performance.now() < endMs)
    return this.#after === END
  }
}
