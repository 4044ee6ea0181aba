/**
 * Messages of queues that outlive their node.
 *
 * A message is either with the store or with the node that serves its queue. The node gets messages
 * by {@link QueueStore.take}, in the order of delivery, or keeps the one it has just added while
 * nothing waits before it. It delivers them by itself, and reports what must survive: attempts,
 * delays, the end. When the store is opened again all messages are with the store.
 */
export interface QueueStore {
  /** In the order they were made. */
  queues(): readonly StoredQueue[]
  /** When the latest message was sent that is there, in Unix ms; without one, a time long past. */
  latestMs(): number
  /** Makes a queue, or gives it another configuration. */
  define(queue: string, config: string): void
  /** Ends a queue with all it has. */
  drop(queue: string): void

  add(queue: string, message: NewMessage): Added
  /**
   * Hands out up to `max` messages, fewer if they are long: the most urgent ones, and up to half of
   * them what was delayed until now. A queue that has ended has none.
   */
  take(queue: string, max: number, nowMs: number): Taken
  /**
   * The bodies of the first of these messages, which the node has; fewer if they are long, and one
   * at least. Null: it has ended.
   */
  bodies(queue: string, ids: readonly number[]): readonly (string | null)[]
  /**
   * What became of messages that the node has: all of it or nothing. Messages and queues that have
   * ended stay so.
   * @param mayWait nobody needs the answer soon: it may take a moment longer, to share a
   *   transaction
   */
  change(queue: string, changes: readonly QueueChange[], mayWait?: boolean): void
  /**
   * Removes messages that are with the store and were sent before.
   * @returns how many; a thousand at most, and a call takes no longer for more
   */
  removeSentBefore(queue: string, ms: number): number

  /** The one that died first comes first. */
  letters(queue: string): readonly StoredLetter[]
  /** A dead letter becomes a message again, as if newly sent; undefined: it is there no more. */
  revive(queue: string, id: number, message: Omit<NewMessage, 'body'>): Added | undefined

  /** Those that have not ended. */
  fingerprints(queue: string, nowMs: number): readonly Fingerprint[]
  /**
   * Removes those that have ended.
   * @returns how many; no more than ten thousand, so that other calls need not wait for long
   */
  removeFingerprints(queue: string, nowMs: number): number
}

export interface StoredQueue {
  readonly name: string
  readonly config: string
  /** Dead letters are none. */
  readonly messages: number
}

export interface NewMessage {
  /** Any text but one with U+0000 or half a character. */
  readonly body: string
  /** A safe integer; higher goes first. */
  readonly rank: number
  /** Unix ms. */
  readonly sentMs: number
  /** Not to be delivered before; null: at once. */
  readonly dueMs: number | null
  /** The node has room for it. */
  readonly keep: boolean
  /** Remembered with the message. */
  readonly fingerprint?: Fingerprint | undefined
  /** Under which its sender may repeat it; remembered in the same way. */
  readonly repeatKey?: Fingerprint | undefined
  /** It takes the place of the latest message with that key: see {@link Added.previous}. */
  readonly replaceable?: Replaceable | undefined
}

export interface Replaceable {
  readonly key: string
  /** What the node calls the message. */
  readonly name: string
  /**
   * Without a {@link Added.previous} message, the store adds nothing and throws
   * `nothingToReplace()`.
   */
  readonly mustReplace?: boolean
}

export interface Added {
  /** Higher than any before. */
  readonly id: number
  /** The node has it; otherwise it comes with {@link QueueStore.take}. */
  readonly isKept: boolean
  /** The latest message with the same key, if it is there and no delivery of it was noted. */
  readonly previous?: PreviousMessage | undefined
}

export interface PreviousMessage {
  readonly id: number
  readonly name: string
  /**
   * It was with the store, which removed it in the same transaction. Otherwise the node decides:
   * only it knows whether a consumer has it.
   */
  readonly isRemoved: boolean
}

export interface Taken {
  readonly messages: readonly TakenMessage[]
  /** The first of those left that were not delayed, or a place before it; null: there are none. */
  readonly next: { readonly rank: number; readonly id: number } | null
  /** When the first of those is due that are left and were delayed; null: there are none. */
  readonly dueMs: number | null
}

export interface TakenMessage {
  readonly id: number
  readonly rank: number
  readonly body: string
  /** Unix ms. */
  readonly sentMs: number
  /** Deliveries it had. */
  readonly attempt: number
}

/** Tuples, for they go to another thread by the thousand. */
export type QueueChange =
  /** It had so many deliveries, and is not to be delivered again before `dueMs`; null: at once. */
  | readonly ['note', id: number, attempt: number, dueMs: number | null]
  /** It has come to its end. */
  | readonly ['remove', id: number]
  /** It becomes a dead letter. */
  | readonly ['bury', id: number, letter: string]
  /** A dead letter is dropped. */
  | readonly ['forget', id: number]
  /**
   * A pair of the key-value store that has to change together with messages; null: it is removed.
   */
  | readonly ['pair', namespace: string, key: string, value: string | null]

export interface StoredLetter {
  /** That of the message. */
  readonly id: number
  readonly letter: string
  /** Of the message. */
  readonly body: string
}

export interface Fingerprint {
  readonly text: string
  /** Unix ms. */
  readonly endsMs: number
}
