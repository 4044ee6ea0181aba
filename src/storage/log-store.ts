/**
 * Logs: texts at consecutive positions, the first at 1. A log grows at its end, gives up its oldest
 * entries, and can replace its tail: what a consensus algorithm does when another leader decided
 * otherwise.
 */
export interface LogStore {
  bounds(log: string): LogBounds
  /**
   * All of it or nothing.
   * @returns the bounds after it
   */
  write(log: string, change: LogChange): LogBounds
  /** As many as there are from `position` on, `max` at most. */
  read(log: string, position: number, max: number): readonly string[]
  /** Gives up all entries before `position`. */
  trim(log: string, position: number): void
}

export interface LogBounds {
  /** Position of the oldest entry; that of the next one when there is none. */
  readonly first: number
  /** Where the next entry goes. */
  readonly next: number
  /** As last written; null: never. */
  readonly state: string | null
}

export interface LogChange {
  /** Entries from here on make room; default: none. */
  readonly from?: number | undefined
  readonly entries: readonly string[]
  /** Replaces the log's state (term and vote, say); default: as it was. */
  readonly state?: string | undefined
}
