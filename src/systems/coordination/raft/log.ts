/**
 * The log of one member, as far as it is not covered by a snapshot. Indexes are absolute: they
 * start at 1 and never move.
 */

/** `snapshot`: only other implementations may write one. */
export type EntryType = 'command' | 'config' | 'noop' | 'snapshot'

export interface Entry {
  readonly term: number
  readonly index: number
  readonly type: EntryType
  /** JSON text as it was submitted: other implementations distinguish 1 and 1.0. */
  readonly command: string
  /** Who submitted it. */
  readonly clientId: string
  readonly requestId: string
  /** Unix seconds, at the leader. */
  readonly timestamp: number
}

export interface Position {
  readonly index: number
  readonly term: number
}

export const LOG_START: Position = { index: 0, term: 0 }

export class RaftLog {
  #base: Position
  #entries: Entry[]

  /** @param base the last entry that a snapshot covers */
  constructor(base: Position = LOG_START, entries: readonly Entry[] = []) {
    this.#base = base
    this.#entries = [...entries]
  }

  get base(): Position {
    return this.#base
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term
  }

  /** Undefined: a snapshot covers it, or it is not there yet. */
  at(index: number): Entry | undefined {
    return this.#entries[index - this.#base.index - 1]
  }

  /** Undefined where that is not known any more, or not yet. */
  termAt(index: number): number | undefined {
    return index === this.#base.index ? this.#base.term : this.at(index)?.term
  }

  from(index: number, max = Number.POSITIVE_INFINITY): readonly Entry[] {
    const start = Math.max(0, index - this.#base.index - 1)
    return this.#entries.slice(start, start + max)
  }

  /**
   * How many entries from `index` on have at most that many characters together. One always fits.
   */
  countFitting(index: number, max: number, characters: number): number {
    const end = Math.min(max, this.lastIndex - index + 1)
    let size = 0
    for (let count = 0; count < end; count++) {
      size += this.at(index + count)?.command.length ?? 0
      if (size > characters) return Math.max(1, count)
    }
    return end
  }

  append(entry: Entry): void {
    this.#entries.push(entry)
  }

  /** Gives up `index` and all that follows. */
  truncateFrom(index: number): void {
    this.#entries.length = Math.max(0, Math.min(this.#entries.length, index - this.#base.index - 1))
  }

  /** A snapshot covers all up to here. What follows stays if it belongs to the same history. */
  compactTo(by: Position): void {
    const continues = this.termAt(by.index) === by.term
    this.#entries = continues ? this.#entries.slice(by.index - this.#base.index) : []
    this.#base = by
  }

  /** The first index of the term that the entry at `index` has, as far as the log reaches. */
  firstIndexOfTermAt(index: number): number {
    const term = this.termAt(index)
    let first = index
    while (first > this.#base.index + 1 && this.termAt(first - 1) === term) first--
    return first
  }

  /** The last entry of `term` at or before `index`; undefined: there is none. */
  lastIndexOfTerm(term: number, index: number): number | undefined {
    for (let at = Math.min(index, this.lastIndex); at > this.#base.index; at--) {
      const found = this.termAt(at)
      if (found === term) return at
      // Terms only rise.
      if (found === undefined || found < term) return undefined
    }
    return undefined
  }

  /** Whether the log of a candidate, which ends there, is as complete as this one. */
  isUpToDate(by: Position): boolean {
    return by.term > this.lastTerm || (by.term === this.lastTerm && by.index >= this.lastIndex)
  }
}
