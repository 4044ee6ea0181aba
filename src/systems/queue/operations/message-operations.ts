/**
 * What an operator does to single messages of a queue. It has two implementations, as {@link Queue}
 * has.
 */
import type {
  DeadLetter,
  DeathRecord,
  QueueMessage,
  QueueMessageGuarantee,
  QueueSendOptions,
  RawJson,
} from '../../../wire/index.ts'

/**
 * All throw StorageError (by way of the promise). Of a queue that nodes share, they hold for all
 * nodes.
 */
export interface MessageOperations {
  /** Dead letters without their messages, the one that died first first. */
  letters(): Promise<readonly LetterNote[]>
  /** Those of them that are still there, in the same order. */
  lettersOf(ids: readonly string[]): Promise<readonly DeadLetter[]>
  /**
   * Puts dead letters back as if newly sent, while there is room.
   * @returns how many
   */
  redrive(ids: readonly string[]): Promise<number>
  /** @returns how many dead letters there were */
  removeLetters(ids: readonly string[]): Promise<number>
  /** Messages that a consumer has, the first {@link HELD_MAX}. */
  heldBy(consumer: string): Promise<readonly HeldMessage[]>
  /**
   * Removes messages that wait.
   * @returns how many did
   */
  removeWaiting(ids: readonly string[]): Promise<number>
  /**
   * Reserves messages that wait for a move, the first first: no consumer gets them, also if the
   * queue is paused. They are still stored. Those whose delay has not ended stay.
   * @param chosen the same object until none are left
   * @throws Error (by way of the promise) when the queue itself goes to another node, or too many
   *   others wait before them
   */
  reserve(max: number, chosen: ChosenMessages): Promise<readonly QueueMessage[]>
  /** Ends {@link reserve}: messages that have moved are removed, the others wait again. */
  settle(
    chosen: ChosenMessages,
    moved: readonly string[],
    unmoved: readonly string[],
  ): Promise<void>
  /**
   * Reserves dead letters for a move: until {@link settleLetters} nobody else moves, redrives or
   * deletes them, at whatever node.
   * @param move id of the order.
   * @returns those that were free, the one that died first first
   * @throws Error (by way of the promise) when the queue itself goes to another node
   */
  reserveLetters(move: string, ids: readonly string[]): Promise<readonly DeadLetter[]>
  /** Removes dead letters that have moved, and releases the others. */
  settleLetters(move: string, moved: readonly string[], unmoved: readonly string[]): Promise<void>
  /**
   * Adds a dead letter that comes from another queue, unless one with its id is there.
   * @throws Error (by way of the promise) when the queue keeps none
   */
  addLetter(sent: SentMessage, death: DeathRecord): Promise<void>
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
   * Id of the order that moves them. Carried out again after a restart, it begins with what it had
   * reserved.
   */
  readonly move: string
  /** Unix seconds. */
  readonly sentUntil: number
  /** Undefined: any. */
  readonly ids: readonly string[] | undefined
  /** How their ids end; empty: in any way. */
  readonly idEnd: string
}

/** A consumer gets no more messages at a time. */
export const HELD_MAX = 1_000

export interface HeldMessage {
  readonly id: string
  readonly attempt: number
  /** If this delivery fails, there is no other: it becomes a dead letter. */
  readonly isLast: boolean
}

export interface LetterNote {
  readonly id: string
  /** As {@link errorOf} words it. */
  readonly error: string
  /** Unix seconds. */
  readonly diedAt: number
}
