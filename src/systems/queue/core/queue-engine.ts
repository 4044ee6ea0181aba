/**
 * What {@link QueueFront} needs from the place where messages are kept. There are two engines. In
 * `LocalEngine` one node decides, and memory or SQLite remembers. In `PostgresEngine` the database
 * decides, for any number of nodes.
 *
 * The front has checked every argument before it calls the engine. An engine reports what becomes
 * of its messages to the queue's `QueueTally`. A method may answer with a promise, which rejects
 * with StorageError if the storage fails.
 */
import type {
  ConcreteQueueOptions,
  DeadLetter,
  HeldByKey,
  QueueConfig,
  QueueMessage,
  QueueMessageGuarantee,
  QueueProgress,
  QueueRefusal,
  QueueSendResult,
  RawJson,
  ReceivedQueueMessage,
  WaitingQueueMessage,
} from '../../../wire/index.ts'
import type { JobStore } from '../jobs/job-store.ts'
import type { CountedError } from '../observability/error-counts.ts'
import type { MessageOperations } from '../operations/message-operations.ts'
import type { Extension } from './acknowledgements.ts'
import type { MessageTransfer } from './message-transfer.ts'
import type { DurableCalls, Queue, SharedView, UnfinishedMessages } from './queue.ts'
import type { ReceiveRequest } from './receivers.ts'
import type { HeldMessages } from './stored-message.ts'

export type MaybePromise<T> = T | Promise<T>

export interface QueueEngine {
  readonly intake: Intake
  readonly settlements: Settlements
  /** Absent if the engine cannot block the process until its storage answers. */
  readonly blocking?: BlockingCalls
  readonly operations: MessageOperations
  readonly jobs: JobStore
  /** Set only by the engine whose messages other nodes see too. */
  readonly shared?: SharedView
  /** Set only by the engine whose messages can move to another node. */
  readonly moves?: MessageTransfer
  /** Whether the messages outlive the process. */
  readonly isDurable: boolean
  /** Whether the queue had messages before this process opened it. */
  readonly hasPast: boolean

  /** Hands out the messages that are ready now. It does not wait for more. */
  take(request: ReceiveRequest): MaybePromise<ReceivedQueueMessage[]>
  /** Offers ready messages to the subscribers and to the waiting receivers, soon. */
  dispatch(): void
  /** Rises with each dispatch, so that the front can tell whether a receiver has missed one. */
  readonly dispatches: number
  subscribed(): void
  /** Takes back the messages of a subscriber that will acknowledge nothing any more. */
  subscriberGone(subscriptionId: string): void

  redrive(messageId: string | undefined): MaybePromise<number>
  deadLetters(limit?: number, bytesMax?: number): MaybePromise<DeadLetter[]>
  /** Counts the dead letters of all nodes by their error. */
  countDeadByError(): MaybePromise<readonly CountedError[]>
  peek(limit: number, bytesMax?: number): Promise<WaitingQueueMessage[]>
  oldestWaitingAt(): Promise<number | null>
  /** Removes the waiting messages and the blocked jobs, and resolves with their number. */
  purge(sentUntil: number | undefined): Promise<number>
  storePaused(isPaused: boolean): MaybePromise<void>
  /** Puts a new configuration into the queue's state, and adapts the engine to it. */
  reconfigure(config: QueueConfig): void

  /** Returns what the engine knows now. Of a database, that may be half a second old. */
  counts(): MessageCounts
  readonly unfinished: UnfinishedMessages
  heldByKey(): HeldByKey | undefined
  heldMessages(): ReadonlyMap<string, HeldMessages>
  progress(): QueueProgress[]
  /** Counts the errors that this node has seen. */
  deadByError(): readonly CountedError[]
  /** Returns the number of messages and jobs that had not ended. */
  close(): number
}

export interface MessageCounts {
  /** This includes the delayed messages, and those that are being stored. */
  readonly waiting: number
  readonly delayed: number
  readonly inFlight: number
  readonly dead: number
}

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

/** What consumers report about the messages that they have. */
export interface Settlements
  extends Pick<DurableCalls, 'acknowledge' | 'acknowledgeMany' | 'reject'> {
  extend(messageId: string, subscriberId: string, more: Extension): MaybePromise<boolean>
  readonly noteProgress: Queue['noteProgress']
}

/** Calls that block the process until their change is stored. They throw StorageError. */
export interface BlockingCalls
  extends Pick<Queue, 'acknowledge' | 'deadLetters' | 'redrive' | 'reject'> {
  add(admitted: Admitted): QueueSendResult
}
