import type { JobChange, JobPart, JobRow } from './job-table.ts'

/** The body of a message that has an order key contains one of these texts. */
export const ORDER_KEY_TEXTS = ['"order_key":', '"replace_key":']

/**
 * Stores queue messages so that they survive a restart of their node.
 *
 * Each message is held either by the store or by the node that serves its queue. The node fetches
 * messages in delivery order with {@link QueueStore.take}, or keeps a message that it has just
 * added if no other message is waiting ahead of it. The node then delivers the messages itself, and
 * reports the changes that must survive a restart: attempts, delays and removal. When the store is
 * reopened, it holds all messages again.
 */
export interface QueueStore {
  /** Lists the queues in order of creation. */
  queues(): readonly StoredQueue[]
  /**
   * Returns the send time of the latest stored message, in Unix milliseconds, or a time in the
   * distant past if there is none.
   */
  latestMs(): number
  /** Creates a queue, or replaces its configuration. */
  define(queue: string, config: string): void
  /** Deletes a queue and all its contents. */
  drop(queue: string): void

  add(queue: string, message: NewMessage): Added
  /**
   * Hands up to `max` messages to the node, or fewer if they are large. The most urgent messages
   * are chosen, and up to half of the batch can be delayed messages that are now due. A deleted
   * queue yields no messages.
   */
  take(queue: string, max: number, nowMs: number): Taken
  /**
   * Hands the node all messages that were in flight when it ended, and the retries that may hold an
   * order key, wherever they are in the queue. They fit into its memory, because they were there
   * before.
   */
  takeInterrupted(queue: string): readonly TakenMessage[]
  /** Returns those of the ids whose messages no longer exist. */
  missing(queue: string, ids: readonly number[]): readonly number[]
  /**
   * Returns messages that were never delivered to the store, which files them under their order
   * keys. Until it is reopened, only {@link takeParked} hands them out.
   * @returns The ids of those that no longer exist.
   */
  park(queue: string, messages: readonly ParkedMessage[]): readonly number[]
  /** Hands the first parked messages of each key to the node, or fewer if they are large. */
  takeParked(queue: string, keys: readonly string[], perKey: number): Unparked
  /**
   * Reads the bodies of messages that the node holds. If the bodies are large, only the first ones
   * are returned, but always at least one. An element is null if its message no longer exists.
   */
  bodies(queue: string, ids: readonly number[]): readonly (string | null)[]
  /**
   * Returns up to `max` of the oldest messages that have all these tags, or fewer if they are
   * large. It does not matter whether the store or the node holds them.
   * @param afterId The id of the last row of the previous page, or 0.
   */
  tagged(
    queue: string,
    terms: readonly string[],
    max: number,
    afterId: number,
  ): readonly TaggedRow[]
  /** Counts the messages that the store holds and whose delay is not over, up to `max`. */
  countDelayed(queue: string, nowMs: number, max: number): number
  /**
   * Atomically records changes to messages that the node holds. Messages and queues that were
   * already removed stay removed. After a failure, the storage refuses the queue's writes until a
   * `resuming` change has succeeded.
   */
  change(queue: string, changes: readonly QueueChange[], mode?: ChangeMode): void
  /**
   * Removes messages that the store holds and that were sent before `ms`. A job keeps a copy of
   * its message.
   * @returns The number removed. It is at most 1,000, so a larger backlog does not make a call take
   *   longer.
   */
  removeSentBefore(queue: string, ms: number): number

  /**
   * Returns a page of the queue's dead letters, in the order in which they were dead-lettered. The
   * page after the last one is empty.
   * @param after The `death` of the last letter of the previous page.
   */
  letters(queue: string, after?: number): readonly StoredLetter[]
  /**
   * Indexes dead letters, so that {@link findLetters} finds them. A letter leaves the index when it
   * is deleted.
   * @returns The ids of those that do not exist.
   */
  indexLetters(queue: string, letters: readonly LetterKeys[]): readonly number[]
  /** Returns the indexed letters that match, in the order of {@link letters}. */
  findLetters(queue: string, query: LetterQuery): readonly IndexedLetter[]
  /** Like {@link bodies}, for dead letters. */
  letterBodies(queue: string, ids: readonly number[]): readonly (string | null)[]
  /** Returns those of the ids whose dead letters no longer exist. */
  missingLetters(queue: string, ids: readonly number[]): readonly number[]
  /** Stores a dead letter that comes from another queue, and returns its id. */
  addLetter(queue: string, letter: NewLetter): number
  /**
   * Redrives a dead letter, turning it back into a message as if it were newly sent. Returns
   * undefined if the dead letter no longer exists.
   */
  revive(queue: string, id: number, message: Omit<NewMessage, 'body'>): Added | undefined

  /** Lists the queue's deduplication fingerprints that have not expired. */
  fingerprints(queue: string, nowMs: number): readonly Fingerprint[]
  /**
   * Removes expired fingerprints.
   * @returns The number removed. It is at most 10,000, so that other calls are not held up for
   *   long.
   */
  removeFingerprints(queue: string, nowMs: number): number
}

export type ChangeMode =
  /** The result is not needed soon, so the call can be delayed briefly to share a transaction. */
  | 'lingering'
  /** The call repeats all changes of its queue from the first one that has failed. */
  | 'resuming'

export interface StoredQueue {
  readonly name: string
  readonly config: string
  /** The number of messages, not counting dead letters. */
  readonly messages: number
}

export interface NewMessage {
  /** The message body. It must not contain U+0000 or an unpaired surrogate. */
  readonly body: string
  /** The priority, as a safe integer. Higher ranks are delivered first. */
  readonly rank: number
  /** Send time, in Unix milliseconds. */
  readonly sentMs: number
  /** The earliest delivery time, or null for immediate delivery. */
  readonly dueMs: number | null
  /** Whether the node has capacity to hold the message right away. */
  readonly keep: boolean
  /** A deduplication fingerprint, stored together with the message. */
  readonly fingerprint?: Fingerprint | undefined
  /**
   * The idempotency key with which the sender may retry the send. It is stored in the same way as
   * the fingerprint.
   */
  readonly repeatKey?: Fingerprint | undefined
  /**
   * If set, the message replaces the latest message with the same key. See {@link Added.previous}.
   */
  readonly replaceable?: Replaceable | undefined
  readonly job?: NewJob | undefined
  /** The message's tags, each as `NAME=VALUE`. */
  readonly terms?: readonly string[] | undefined
}

/** The first record of a job. Its row gets the id of the message that it is stored with. */
export interface NewJob {
  readonly row: JobRow
  readonly parts: readonly JobPart[]
}

export function changesFor({ parts, row }: NewJob, messageId: number): JobChange[] {
  return [
    ['job', row.id, '', { ...row, row: messageId }],
    ...parts.map(({ name, value }): JobChange => ['jobPart', row.id, name, value]),
  ]
}

export interface Replaceable {
  readonly key: string
  /** The node's own identifier for the message. */
  readonly name: string
  /**
   * If true, the store adds nothing and throws `nothingToReplace()`, unless the latest message with
   * the key has no recorded delivery attempt.
   */
  readonly mustReplace?: boolean
  /** Set for a redriven message, which takes the key only if no other message has it. */
  readonly replacesNone?: boolean
  /** The ids of the dead letters with this key, which are deleted too. */
  readonly letters?: readonly number[]
}

export interface Added {
  /** The message's id, which is higher than all earlier ids. */
  readonly id: number
  /**
   * Whether the node now holds the message. If not, the node gets it later from
   * {@link QueueStore.take}.
   */
  readonly isKept: boolean
  /** The latest message with the same replace key, which the same transaction has deleted. */
  readonly previous?: PreviousMessage | undefined
}

export interface PreviousMessage {
  readonly id: number
  readonly name: string
  /**
   * True if the store held the message. Otherwise it is still in the node's memory, and a consumer
   * may have it.
   */
  readonly isRemoved: boolean
}

export interface MessagePosition {
  readonly rank: number
  readonly id: number
}

export interface ParkedMessage {
  readonly id: number
  readonly key: string
}

export interface Unparked {
  readonly messages: readonly TakenMessage[]
  /** The first message that is still parked for each of the keys, or null if there is none. */
  readonly next: readonly (MessagePosition | null)[]
}

export interface Taken {
  readonly messages: readonly TakenMessage[]
  /**
   * The position of the first remaining message that has no delay, or an earlier position. It is
   * null if no such message remains.
   */
  readonly next: MessagePosition | null
  /** The time at which the first remaining delayed message is due, or null if there is none. */
  readonly dueMs: number | null
}

export interface TakenMessage {
  readonly id: number
  readonly rank: number
  readonly body: string
  /** Send time, in Unix milliseconds. */
  readonly sentMs: number
  /** The number of delivery attempts so far. */
  readonly attempt: number
  /** The earliest delivery time. It is set only if the message was delayed. */
  readonly dueMs?: number
}

/**
 * A change to a queue's stored state. Changes are tuples because thousands of them are sent to
 * another thread.
 */
export type QueueChange =
  /**
   * Records the message's number of delivery attempts and its earliest redelivery time. A null
   * `dueMs` means immediately.
   */
  | readonly ['note', id: number, attempt: number, dueMs: number | null]
  /** Removes a message that the queue has finished with. */
  | readonly ['remove', id: number]
  /** Turns a message into a dead letter. */
  | readonly ['bury', id: number, letter: string]
  /** Deletes a dead letter. */
  | readonly ['forget', id: number]
  /** Copies a message to its job before it is removed, so that the job can be retried. */
  | readonly ['keepForJob', id: number]
  | readonly ['addFingerprint', Fingerprint]
  | readonly ['dropFingerprints', texts: readonly string[]]
  | JobChange
  /**
   * Writes a key-value pair that must change in the same transaction as the messages. A null value
   * removes the pair.
   */
  | readonly ['pair', namespace: string, key: string, value: string | null]

export interface TaggedRow extends Pick<TakenMessage, 'attempt' | 'body' | 'id'> {
  readonly dueMs: number | null
}

/** The most dead letters on one page. */
export const LETTERS_AT_ONCE = 1_000

interface LetterRow {
  /** The id of the original message. */
  readonly id: number
  /** It is higher for a later dead letter. */
  readonly death: number
  readonly letter: string
}

export interface UnindexedLetter extends LetterRow {
  /** The body of the original message. */
  readonly body: string
}

export interface IndexedLetter extends LetterRow, Omit<LetterKeys, 'terms'> {}

export type StoredLetter = IndexedLetter | UnindexedLetter

export interface LetterKeys {
  readonly id: number
  /** The node's own identifier for the message. */
  readonly name: string
  readonly replaceKey: string | null
  /** The message's tags, each as `NAME=VALUE`. */
  readonly terms: readonly string[]
}

export type LetterQuery =
  | { readonly names: readonly string[] }
  | { readonly replaceKey: string }
  /** Selects one page of the letters that have all the terms. See `QueueStore.letters`. */
  | { readonly terms: readonly string[]; readonly after: number }

export type NewLetter = Pick<UnindexedLetter, 'body' | 'letter'> & Pick<NewMessage, 'sentMs'>

export interface Fingerprint {
  readonly text: string
  /** Expiry time, in Unix milliseconds. */
  readonly endsMs: number
}
