/** What a storage offers for the limits of steps and their waiters. */
import type { KeyValue } from '../../core/storage/key-value-store.ts'

export interface LimitTable {
  /** Reads a limit, and the first `max` of its waiters whose tickets are greater than `after`. */
  read(name: string, after: string, max: number): Promise<StoredLimit>
  /** Returns false, and changes nothing, if another node has changed the limit meanwhile. */
  write(name: string, change: LimitChange): Promise<boolean>
  /** Deletes the limits that have expired, and returns the states of the others. */
  list(): Promise<{ readonly nowMs: number; readonly states: readonly string[] }>
}

export interface StoredLimit {
  /** The time of the storage, in Unix milliseconds. */
  readonly nowMs: number
  readonly state: string | null
  readonly waiters: readonly string[]
}

export interface LimitChange {
  /** The state that was read. */
  readonly before: string | null
  readonly state: string
  readonly expiresMs: number | null
  /** The new waiters, by their tickets. */
  readonly joined: readonly KeyValue[]
  /** The tickets to delete. None of them is in `joined`. */
  readonly left: readonly string[]
}
