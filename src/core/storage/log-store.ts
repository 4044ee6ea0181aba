/**
 * Stores logs, which are sequences of strings at consecutive positions starting from 1. A log can
 * append entries, drop its oldest entries and replace its tail. A consensus algorithm replaces the
 * tail when it conflicts with a new leader's log.
 */
export interface LogStore {
  bounds(log: string): LogBounds
  /**
   * Applies a change atomically.
   * @returns The log's bounds after the change.
   */
  write(log: string, change: LogStoreChange): LogBounds
  /** Reads up to `max` entries, starting at `position`. */
  read(log: string, position: number, max: number): readonly string[]
  /** Removes all entries before `position`. */
  trim(log: string, position: number): void
}

export interface LogBounds {
  /** Position of the oldest entry. It equals `next` if the log is empty. */
  readonly first: number
  /** Position at which the next entry is written. */
  readonly next: number
  /** The state that was last written, or null if none has been written. */
  readonly state: string | null
}

export interface LogStoreChange {
  /**
   * Existing entries from this position on are removed before the new ones are appended. By
   * default, none are removed.
   */
  readonly from?: number | undefined
  readonly entries: readonly string[]
  /**
   * Replaces the log's state, such as the Raft term and vote. By default, the state is unchanged.
   */
  readonly state?: string | undefined
}
