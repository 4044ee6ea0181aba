/**
 * The *followers* of a job in flight are the ready jobs that wait for its order key. No other
 * consumer can get them meanwhile, so the consumer of that job may handle them in bulk.
 * local-followers.ts and postgres-followers.ts implement the store.
 */
import type { Absorption } from '../../storage/index.ts'
import type { QueueMessage } from '../../wire/index.ts'
import type { StepClaim } from './jobs/step-store.ts'

export interface Follower {
  readonly message: QueueMessage
  /** Unix milliseconds, on the clock of the storage. */
  readonly submittedMs: number
}

/** Promises reject with StorageError. */
export interface FollowerStore {
  /**
   * Returns the first followers in the order of delivery, without a gap. The list may end early. It
   * always ends before a job that has steps, because an earlier attempt has begun its work.
   */
  list(claim: StepClaim, max: number): Promise<Follower[]>
  /**
   * Completes followers, and gives other jobs signals and parts, in one durable write. It changes
   * nothing and resolves with false unless the delivery is in flight, all those followers still
   * wait, and all recipients are open and have room. It may also do so if one of them is locked.
   */
  absorb(claim: StepClaim, absorption: Absorption): Promise<boolean>
}

/** One list of followers has about this many characters at most. */
export const FOLLOWER_CHARACTERS_MAX = 2_000_000

/** Returns the items that come before the first undefined one. */
export function untilGap<T>(items: readonly (T | undefined)[]): T[] {
  const end = items.indexOf(undefined)
  return items.slice(0, end < 0 ? undefined : end) as T[]
}
