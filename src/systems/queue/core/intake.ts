/** The sending side of a queue's engine. */
import type {
  ConcreteQueueOptions,
  QueueMessage,
  QueueMessageGuarantee,
  QueueRefusal,
  QueueSendResult,
  RawJson,
} from '../../../wire/index.ts'

export type MaybePromise<T> = T | Promise<T>

/** The part of an engine that tells `Admission` what there is, and adds what was admitted. */
export interface Intake {
  /** The number of waiting messages, without the queue's `Arrivals`. */
  readonly waiting: number
  /** The same for one key of a fair queue. It is undefined if that takes a {@link lookUp}. */
  waitingOf(fairKey: string): number | undefined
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
  /** @throws SharedQueueError if the engine does not give this guarantee. */
  checkGuarantee?(guarantee: QueueMessageGuarantee): void
  /** Adds a message. A failure of the storage is answered as a refusal. */
  add(admitted: Admitted): MaybePromise<QueueSendResult>
  /** Adds messages that have no keys and no options. Each has its own answer. */
  addAll(admitted: readonly Admitted[]): MaybePromise<readonly QueueSendResult[]>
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
  /** Set only if the queue deduplicates. */
  readonly fingerprint: string | undefined
}

export interface LookedUp {
  /** An earlier message with the same repeat key or, if `isRepeated` is false, the same content. */
  readonly earlier?: { readonly id: string; readonly isRepeated: boolean } | undefined
  readonly waitingOfKey?: number | undefined
}

/** A message that has passed the checks, with what the storage must remember about it. */
export interface Admitted {
  readonly message: QueueMessage
  readonly fingerprint: { readonly text: string; readonly forMs: number } | undefined
  readonly repeatKey: string | undefined
  readonly replaceKey: string | undefined
  /** If true, there is no room, and the message is added only in place of one with its key. */
  readonly mustReplace: boolean
  /** The answer if `mustReplace` is true and there is nothing to replace. */
  readonly noRoom: QueueRefusal | undefined
}
