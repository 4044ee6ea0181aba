/**
 * Long polling: consumers that asked for messages when there were none wait here. They are served
 * in order of arrival.
 */
import {
  type DeadlineHandle,
  DeadlineQueue,
  type Env,
  LinkedList,
  type ListHandle,
} from '../../../core/base/index.ts'
import type { Abortable } from '../../../core/rpc/calls.ts'
import type { ReceivedQueueMessage } from '../../wire/index.ts'
import type { KnownConsumer } from './counts/known-consumer.ts'
import { TooManyReceiversError } from './errors.ts'

export interface ReceiveRequest {
  /** The maximum number of messages to return. The default is 1. */
  readonly max?: number
  /** The maximum total size of the messages as JSON. There is no limit by default. */
  readonly bytesMax?: number | undefined
  /** How long to wait for the first message. The default is 0, which returns immediately. */
  readonly waitSeconds?: number
  readonly subscriberId: string
  /** Whether only runs that are being cancelled are wanted. Such a request must not wait. */
  readonly onlyCancelling?: boolean
  /** Whether the consumer is in another process, so that it can outlive this node. */
  readonly isRemote?: boolean
  /** Set only if the node monitors its consumers. */
  readonly consumer?: KnownConsumer | undefined
  /**
   * Whether the consumer may get a message that is still being stored. Such a consumer must settle
   * messages only through {@link Queue.durably}.
   */
  readonly takesUnstored?: boolean
  /** Ends the wait when it is aborted. */
  readonly signal?: AbortSignal | undefined
  /**
   * Ends the wait when it is aborted. A running call is passed in place of its signal, which is
   * costly to create.
   */
  readonly call?: Abortable | undefined
}

export interface Receiver {
  readonly request: ReceiveRequest
  readonly answer: (messages: ReceivedQueueMessage[]) => void
  readonly refuse: (error: unknown) => void
  /** The receiver's entry in the waiting list. `deadline` is when its wait ends. */
  handle: ListHandle | undefined
  deadline: DeadlineHandle<Receiver> | undefined
}

const RECEIVERS_MAX = 1_000
/** How long a cancellation waits for a request that is still reading from the store. */
const EARLY_CANCEL_MS = 2_000

export class Receivers {
  /** The monotonic time at which the latest wait ran out. */
  expiredMs = Number.NEGATIVE_INFINITY
  readonly #clock: Env['clock']
  readonly #queue: string
  readonly #line = new LinkedList<Receiver>()
  readonly #deadlines: DeadlineQueue<Receiver>
  /** When cancellations that found no waiting request expire, by subscriber. Oldest first. */
  readonly #earlyCancels = new Map<string, number>()

  constructor({ clock, timers }: Pick<Env, 'clock' | 'timers'>, queue: string) {
    this.#clock = clock
    this.#queue = queue
    this.#deadlines = new DeadlineQueue({
      clock,
      timers,
      onExpire: (receiver) => {
        this.expiredMs = clock.monotonic()
        this.answer(receiver, [])
      },
    })
  }

  get size(): number {
    return this.#line.size
  }

  /** The receiver that has waited longest. It stays in the list until it is answered. */
  get first(): Receiver | undefined {
    return this.#line.first
  }

  /** Returns all waiting receivers, in order of arrival. */
  list(): Receiver[] {
    return [...this.#line.values()]
  }

  /** @throws {TooManyReceiversError} If the maximum number of receivers is already waiting. */
  wait(request: ReceiveRequest): Promise<ReceivedQueueMessage[]> {
    if (this.#line.size >= RECEIVERS_MAX)
      throw new TooManyReceiversError(this.#queue, RECEIVERS_MAX)
    const { call, signal, subscriberId } = request
    if (this.#earlyCancels.size > 0 && this.#takeEarlyCancel(subscriberId))
      return Promise.resolve([])
    return new Promise((resolve, reject) => {
      const leave = () => this.answer(receiver, [])
      const unhook = () => {
        call?.offAbort(leave)
        signal?.removeEventListener('abort', leave)
      }
      const receiver: Receiver = {
        request,
        answer(messages) {
          unhook()
          resolve(messages)
        },
        refuse(error) {
          unhook()
          reject(error)
        },
        handle: undefined,
        deadline: undefined,
      }
      receiver.handle = this.#line.add(receiver)
      receiver.deadline = this.#deadlines.add(
        receiver,
        this.#clock.monotonic() + (request.waitSeconds ?? 0) * 1000,
      )
      call?.onAbort(leave)
      signal?.addEventListener('abort', leave)
      if (call?.abortReason !== undefined || signal?.aborted === true) leave()
    })
  }

  /** @returns False if the receiver is no longer waiting. */
  answer(receiver: Receiver, messages: ReceivedQueueMessage[]): boolean {
    const isThere = this.#remove(receiver)
    if (isThere) receiver.answer(messages)
    return isThere
  }

  /** Rejects the receiver's request with an error. */
  refuse(receiver: Receiver, error: unknown): void {
    if (this.#remove(receiver)) receiver.refuse(error)
  }

  /** Ends the pending receives of one subscriber without a message. Returns how many there were. */
  cancel(subscriberId: string): number {
    const own = this.list().filter(({ request }) => request.subscriberId === subscriberId)
    for (const receiver of own) this.answer(receiver, [])
    if (own.length > 0) return own.length
    const nowMs = this.#clock.monotonic()
    for (const [id, untilMs] of this.#earlyCancels) {
      if (untilMs > nowMs && this.#earlyCancels.size < RECEIVERS_MAX) break
      this.#earlyCancels.delete(id)
    }
    this.#earlyCancels.set(subscriberId, nowMs + EARLY_CANCEL_MS)
    return 0
  }

  #takeEarlyCancel(subscriberId: string): boolean {
    const untilMs = this.#earlyCancels.get(subscriberId) ?? 0
    return this.#earlyCancels.delete(subscriberId) && untilMs > this.#clock.monotonic()
  }

  /** Ends all pending receives without a message. */
  answerAllEmpty(): void {
    for (const receiver of this.#line.values()) this.answer(receiver, [])
  }

  close(): void {
    this.answerAllEmpty()
    this.#deadlines.close()
  }

  /** @returns False if the receiver had already been removed. */
  #remove({ deadline, handle }: Receiver): boolean {
    if (handle === undefined || !this.#line.remove(handle)) return false
    if (deadline !== undefined) this.#deadlines.remove(deadline)
    return true
  }
}
