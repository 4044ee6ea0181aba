/**
 * The part of a member's log that is not covered by a snapshot. Indexes are absolute: they start at
 * 1 and never change.
 */

/** The type of a log entry. Only other implementations may write `snapshot` entries. */
export type EntryType = 'command' | 'config' | 'noop' | 'snapshot'

export interface Entry {
  readonly term: number
  readonly index: number
  readonly type: EntryType
  /**
   * The command's JSON text exactly as submitted, because other implementations distinguish 1 from
   * 1.0.
   */
  readonly command: string
  /** The id of the submitter. */
  readonly clientId: string
  readonly requestId: string
  /** The time on the leader's clock, in Unix seconds. */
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

  /** @param base The position of the last entry that the snapshot covers. */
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

  /** Returns the entry at an index, or undefined if it has been compacted or does not exist yet. */
  at(index: number): Entry | undefined {
    return this.#entries[index - this.#base.index - 1]
  }

  /**
   * Returns the term of the entry at an index, or undefined if it is no longer known or the entry
   * does not exist yet.
   */
  termAt(index: number): number | undefined {
    return index === this.#base.index ? this.#base.term : this.at(index)?.term
  }

  from(index: number, max = Number.POSITIVE_INFINITY): readonly Entry[] {
    const start = Math.max(0, index - this.#base.index - 1)
    return this.#entries.slice(start, start + max)
  }

  /**
   * Returns how many entries from `index` on fit into `characters` characters, up to `max` entries.
   * The first entry counts even if it is larger.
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

  /** Removes the entry at `index` and all later entries. */
  truncateFrom(index: number): void {
    this.#entries.length = Math.max(0, Math.min(this.#entries.length, index - this.#base.index - 1))
  }

  /**
   * Discards the entries that a snapshot covers. Later entries are kept only if the log matches the
   * snapshot's last index and term.
   */
  compactTo(by: Position): void {
    const continues = this.termAt(by.index) === by.term
    this.#entries = continues ? this.#entries.slice(by.index - this.#base.index) : []
    this.#base = by
  }

  /** Returns the first index in the retained log that has the same term as the entry at `index`. */
  firstIndexOfTermAt(index: number): number {
    const term = this.termAt(index)
    let first = index
    while (first > this.#base.index + 1 && this.termAt(first - 1) === term) first--
    return first
  }

  /**
   * Returns the index of the last entry of `term` at or before `index`, or undefined if there is
   * none.
   */
  lastIndexOfTerm(term: number, index: number): number | undefined {
    for (let at = Math.min(index, this.lastIndex); at > this.#base.index; at--) {
      const found = this.termAt(at)
      if (found === term) return at
      // Terms never decrease along the log, so no earlier entry can match.
      if (found === undefined || found < term) return undefined
    }
    return undefined
  }

  /**
   * Returns whether a candidate's log, which ends at `by`, is at least as up to date as this one.
   */
  isUpToDate(by: Position): boolean {
    return by.term > this.lastTerm || (by.term === this.lastTerm && by.index >= this.lastIndex)
  }
}
