/** The sending side of a queue's engine. */

import type { QueueRefusal, RawJson } from '../../../core/wire/index.ts'
import type { ScheduleTick } from '../../storage/index.ts'
import type {
  ConcreteQueueOptions,
  QueueMessage,
  QueueMessageGuarantee,
  QueueSendOptions,
  QueueSendResult,
} from '../../wire/index.ts'
import type { SlotClaim, SlotLine } from './slot-claim.ts'

export type MaybePromise<T> = T | Promise<T>

/**
 * The part of an engine that reports the queue's contents to `Admission`, and adds the admitted
 * messages.
 */
export interface Intake {
  /** The number of waiting messages, without the queue's `Arrivals`. */
  readonly waiting: number
  /**
   * Returns the number of waiting messages for one key of a fair queue, or undefined if that
   * requires a {@link lookUp}.
   */
  waitingOf(fairKey: string): number | undefined
  /** The number of runs that wait for a slot. They have no message. */
  readonly held: number
  /** It is undefined for a storage that resumes runs by itself, and needs a {@link lookUp}. */
  readonly slots?: KnownSlots | undefined
  /**
   * Whether the storage recognises repeated ids and duplicate contents when it adds a message.
   * Otherwise the node remembers them.
   */
  readonly recognisesSends: boolean
  /** Returns false if it is certain that no message with this key waits for its first delivery. */
  mayReplace(replaceKey: string): boolean
  /** Asks the storage about each of the sends. */
  lookUp(sends: readonly Send[]): Promise<readonly LookedUp[]>
  /** Returns the id that the sender asked for, or a new one if that is known to be taken. */
  freeId(asked: string | undefined): string
  /** @throws {SharedQueueError} If the engine does not support this guarantee. */
  checkGuarantee?(guarantee: QueueMessageGuarantee): void
  /** Adds a message. A storage failure is returned as a refusal. */
  add(admitted: Admitted): MaybePromise<QueueSendResult>
  /** Adds messages that have no keys and no options. Each gets its own result. */
  addAll(admitted: readonly Admitted[]): MaybePromise<readonly QueueSendResult[]>
}

export interface KnownSlots {
  lineOf(claim: SlotClaim): SlotLine
  hasSlot(id: string): boolean
  isCancelling(id: string): boolean
}

/** A message as its sender describes it. */
export interface OutgoingMessage {
  readonly topic: string
  /** A value, or its JSON text as `RawJson`. */
  readonly payload: unknown
  /** The default is `at_least_once`. */
  readonly guarantee?: QueueMessageGuarantee | undefined
  readonly options?: QueueSendOptions | undefined
  /**
   * The message id. A new one is generated if it is omitted, or if another sender's message already
   * has that id.
   */
  readonly id?: string | undefined
  /**
   * The idempotency key. Sends with the same key within five minutes are accepted only once. It
   * defaults to `id`.
   */
  readonly repeatKey?: string | undefined
  /**
   * Set for the message of a blocked job. A queue that was merged into this one may have sent the
   * message of its own copy under the same key, and this one is no repeat of that.
   */
  readonly isRelease?: boolean
  /** Set by a schedule in PostgreSQL, which moves on in the transaction that adds the message. */
  readonly tick?: ScheduleTick | undefined
}

/** A request to send a message, with checked options. */
export interface Send {
  readonly topic: string
  readonly payload: RawJson
  readonly guarantee: QueueMessageGuarantee
  readonly options: ConcreteQueueOptions
  /** The id that the sender asks for. */
  readonly id: string | undefined
  /** The key under which the sender may repeat the message. */
  readonly repeatKey: string | undefined
  /** See {@link OutgoingMessage.isRelease}. */
  readonly isRelease: boolean
  readonly tick?: ScheduleTick | undefined
  /** Set only if the queue deduplicates. */
  readonly fingerprint: string | undefined
  /** Set only for a run that will be held. */
  readonly claim: SlotClaim | undefined
}

export interface LookedUp {
  /** An earlier message with the same repeat key or, if `isRepeated` is false, the same content. */
  readonly earlier?: { readonly id: string; readonly isRepeated: boolean } | undefined
  readonly waitingOfKey?: number | undefined
  readonly line?: SlotLine | undefined
}

/** A message that has passed the checks, with what the storage must remember about it. */
export interface Admitted {
  readonly message: QueueMessage
  readonly fingerprint: { readonly text: string; readonly forMs: number } | undefined
  readonly repeatKey: string | undefined
  readonly replaceKey: string | undefined
  readonly tick?: ScheduleTick | undefined
  /** See {@link OutgoingMessage.isRelease}. */
  readonly isRelease: boolean
  /**
   * If true, the queue is full, and the message is added only if it replaces one with the same key.
   */
  readonly mustReplace: boolean
  /** The refusal to return if `mustReplace` is true and there is nothing to replace. */
  readonly noRoom: QueueRefusal | undefined
}
