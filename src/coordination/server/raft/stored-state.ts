/** A member's persistent state, and the writes that change it. */
import type { Entry } from './log.ts'
import type { Members, Snapshot } from './messages.ts'

/** A member's persistent state, as it is passed to a new `Member` after a restart. */
export interface StoredState {
  readonly term: number
  readonly votedFor: string | null
  /** The membership with which the group was founded. */
  readonly members: Members
  readonly snapshot: Snapshot | undefined
  readonly entries: readonly Entry[]
}

export interface RaftWrite {
  readonly term: number
  readonly votedFor: string | null
  /** All entries from this index on are replaced. If it is undefined, the log is unchanged. */
  readonly from: number | undefined
  readonly entries: readonly Entry[]
  /** A new snapshot to store. It covers all entries before `from`. */
  readonly snapshot: Snapshot | undefined
  /** The log has discarded all entries up to this index. */
  readonly coveredIndex: number
}
