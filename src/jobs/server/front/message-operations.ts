/**
 * The operations that an operator runs on individual messages of a queue. There is one
 * implementation for each engine of {@link Queue}.
 */

import type { RawJson } from '../../../core/wire/index.ts'
import type {
  DeadLetter,
  DeathRecord,
  QueueMessage,
  QueueMessageGuarantee,
  QueueSendOptions,
  Tags,
} from '../../wire/index.ts'
import type { ListOptions } from './jobs/job-store.ts'

/**
 * All methods reject with `StorageError` if the storage fails. For a shared queue, they apply to
 * all nodes.
 */
export interface MessageOperations {
  /**
   * Lists one page of the dead letters without their messages, oldest first. See
   * {@link letterNotes}.
   * @param after The `position` of the last note of the previous page.
   */
  letters(options?: ListOptions, after?: string): Promise<readonly LetterNote[]>
  /** Returns the ids of the oldest dead letters that have all these tags. */
  taggedLetters(tags: Tags, max: number): Promise<readonly string[]>
  /**
   * Returns the oldest waiting messages that have all these tags. It
   * returns fewer than `max` if they are large.
   */
  taggedMessages(tags: Tags, max: number): Promise<readonly TaggedMessage[]>
  /**
   * Lists the oldest messages with all these tags that are waiting or in flight. Unlike a list of
   * jobs, it reads nothing of those that have ended.
   */
  unsettled(tags: Tags, max?: number): Promise<readonly UnsettledMessage[]>
  /** Returns the `order` of a message that is in flight, or of one of its listed followers. */
  orderOf(id: string): Promise<number | undefined>
  /** Returns the dead letters with these ids that still exist, in the same order. */
  lettersOf(ids: readonly string[]): Promise<readonly DeadLetter[]>
  /**
   * Redrives dead letters as if they were newly sent, as far as the queue has room.
   * @returns The number of redriven messages.
   */
  redrive(ids: readonly string[]): Promise<number>
  /**
   * Returns whether a dead letter is gone, but not yet a message again. An engine in which no
   * reader can see that moment does not have this method.
   */
  readonly isRedriving?: ((id: string) => boolean) | undefined
  /** @returns The number of removed dead letters. */
  removeLetters(ids: readonly string[]): Promise<number>
  /** Returns up to {@link IN_FLIGHT_MAX} messages that are in flight at a consumer. */
  heldBy(consumer: string): Promise<readonly InFlightMessage[]>
  /** Resolves with undefined if the message is not in the queue. */
  retriesOf(id: string): Promise<RetriesLeft | undefined>
  /**
   * Removes waiting messages.
   * @returns The number of removed messages.
   */
  removeWaiting(ids: readonly string[]): Promise<number>
  /**
   * Reserves waiting messages for a move, in delivery order, even if the queue is paused. No
   * consumer gets them, but they remain stored. Delayed messages are not reserved. Rejects with
   * `Error` if the queue itself is moving to another node, or if too many other messages are ahead
   * of the chosen ones.
   * @param chosen The selection. Pass the same object until no messages are left.
   */
  reserve(max: number, chosen: ChosenMessages): Promise<readonly QueueMessage[]>
  /**
   * Ends the reservations made by {@link reserve}. Moved messages are removed, and the others wait
   * again.
   */
  settle(
    chosen: ChosenMessages,
    moved: readonly string[],
    unmoved: readonly string[],
  ): Promise<void>
  /**
   * Reserves dead letters for a move. Until {@link settleLetters}, no other operation on any node
   * moves, redrives or deletes them. Rejects with `Error` if the queue itself is moving to another
   * node.
   * @param move The id of the move operation.
   * @returns The dead letters that were free, oldest first.
   */
  reserveLetters(move: string, ids: readonly string[]): Promise<readonly DeadLetter[]>
  /** Removes dead letters that have moved, and releases the others. */
  settleLetters(move: string, moved: readonly string[], unmoved: readonly string[]): Promise<void>
  /**
   * Adds a dead letter from another queue, unless one with its id exists. Rejects with `Error` if
   * the queue keeps no dead letters.
   */
  addLetter(sent: SentMessage, death: DeathRecord): Promise<void>
}

/** Yields the notes of all dead letters, which may be too many to hold at once. */
export async function* letterNotes(
  operations: MessageOperations,
  options: ListOptions,
): AsyncGenerator<LetterNote> {
  for (let page = await operations.letters(options); page.length > 0;) {
    yield* page
    page = await operations.letters(options, page.at(-1)?.position)
  }
}

/** A message on its way into a queue. */
export interface SentMessage {
  readonly id: string
  readonly topic: string
  readonly payload: RawJson
  readonly guarantee: QueueMessageGuarantee
  readonly options: QueueSendOptions
}

export interface ChosenMessages {
  /**
   * The id of the move operation. If it resumes after a restart, it starts with the messages that
   * it had already reserved.
   */
  readonly move: string
  /** Only messages sent up to this time are selected. It is in Unix seconds. */
  readonly sentUntil: number
  /** The ids to select, or undefined for any id. */
  readonly ids: readonly string[] | undefined
  /** The suffix that the ids must have. An empty string matches every id. */
  readonly idEnd: string
}

/** The maximum number of messages that a consumer gets at a time. */
export const IN_FLIGHT_MAX = 1_000

export interface RetriesLeft extends Pick<InFlightMessage, 'isLast'> {
  /** How long ago the job was first postponed by `Retry-After`, or null if it never was. */
  readonly postponedSeconds: number | null
}

export interface InFlightMessage {
  readonly id: string
  readonly attempt: number
  /** Whether this is the last attempt, so that the message becomes a dead letter if it fails. */
  readonly isLast: boolean
}

export interface LetterNote {
  readonly id: string
  /** The error, as {@link errorOf} formats it. */
  readonly error: string
  /** When the message became a dead letter, in Unix seconds. */
  readonly diedAt: number
  /** It tells the engine where the next page begins. */
  readonly position: string
}

export interface UnsettledMessage {
  readonly id: string
  readonly tags: Tags
  /** An event that is stored later has a higher number, whichever process has sent it. */
  readonly order: number
}

export interface TaggedMessage {
  readonly message: QueueMessage
  readonly attempts: number
  /** When its delay ends, in Unix seconds, or null if it is not delayed. */
  readonly readyAt: number | null
  /** The message's id in the store of a durable local queue. */
  readonly row: number | undefined
}
