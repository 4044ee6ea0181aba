/**
 * What consumers report of the messages they have: acknowledged, rejected, more time, progress. It
 * counts at once; of a durable queue, the consumer gets its answer when the outcome is stored.
 */
import type { Cancel } from '../../../base/index.ts'
import { GIVEN_BACK } from './dead-letters.ts'
import type { EarlyDelivery } from './early-delivery.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'
import type { Rejection, StoredMessage } from './stored-message.ts'

/** More time for a message in flight. */
export interface Extension {
  readonly seconds?: number | undefined
  /** Only if this is the attempt that runs. */
  readonly attempt?: number | undefined
}

export type MessageAttempt = readonly [messageId: string, attempt: number]

/**
 * How long the answer to an acknowledgement may wait for the next delivery, if its consumer has
 * asked for messages meanwhile.
 */
const ANSWER_DELAY_MS = 5

export class Acknowledgements {
  readonly #state: LocalQueueState
  readonly #lifecycle: MessageLifecycle
  /**
   * Answers to acknowledgements that are stored. They wait for the next delivery or round, and
   * leave together with the messages of their consumer: that saves the node a write, and the
   * consumer a wake-up.
   */
  #answers: (() => void)[] = []
  /** Cancels the timer that sends the answers if no delivery comes. */
  #cancelDelay: Cancel | undefined
  /**
   * The consumer that has asked for messages since the latest acknowledgement. It goes on without
   * the answer, so the answer can wait.
   */
  #receiving: string | undefined

  constructor(state: LocalQueueState, lifecycle: MessageLifecycle) {
    this.#state = state
    this.#lifecycle = lifecycle
  }

  /** Of a durable queue the answer is a promise. */
  acknowledge(
    messageId: string,
    subscriberId: string,
    attempt?: number,
  ): boolean | Promise<boolean> {
    const stored = this.#find(messageId, subscriberId, attempt)
    if (stored === undefined) return false
    const { early } = stored
    this.#acknowledge(stored, subscriberId)
    return early === undefined ? this.#whenWritten(true) : early.removed().then(() => true)
  }

  /** @returns the ids of messages that were not in flight to the consumer */
  acknowledgeMany(
    messages: readonly MessageAttempt[],
    subscriberId: string,
  ): readonly string[] | Promise<readonly string[]> {
    const late: string[] = []
    const early: EarlyDelivery[] = []
    for (const [id, attempt] of messages) {
      const stored = this.#find(id, subscriberId, attempt)
      if (stored === undefined) late.push(id)
      else {
        if (stored.early !== undefined) early.push(stored.early)
        this.#acknowledge(stored, subscriberId)
      }
    }
    const { journal } = this.#state
    if (journal === undefined || late.length === messages.length) return late
    this.#receiving = undefined
    const written = journal.writtenSoon()
    const stored =
      early.length === 0
        ? written
        : Promise.all([written, ...early.map((delivery) => delivery.removed())])
    return stored.then(() => this.#withNextDelivery(late, subscriberId))
  }

  /** Of a durable queue the answer is a promise. */
  reject(
    messageId: string,
    subscriberId: string,
    rejection: Rejection,
  ): boolean | Promise<boolean> {
    const early = this.#find(messageId, subscriberId, rejection.attempt)?.early
    const reject = () => this.#whenWritten(this.#reject(messageId, subscriberId, rejection))
    return early === undefined ? reject() : early.settled.then(reject)
  }

  /**
   * Blocks the process until it is stored.
   * @throws StorageError
   */
  acknowledgeNow(messageId: string, subscriberId: string, attempt?: number): boolean {
    const stored = this.#find(messageId, subscriberId, attempt)
    // While it is being stored it has no number yet by which it could be removed.
    const isDone = stored !== undefined && stored.early === undefined
    if (isDone) this.#acknowledge(stored, subscriberId)
    this.#state.journal?.writeNow()
    return isDone
  }

  /**
   * Blocks the process until it is stored.
   * @throws StorageError
   */
  rejectNow(messageId: string, subscriberId: string, rejection: Rejection): boolean {
    const isDone =
      this.#find(messageId, subscriberId, rejection.attempt)?.early === undefined &&
      this.#reject(messageId, subscriberId, rejection)
    this.#state.journal?.writeNow()
    return isDone
  }

  extend(messageId: string, subscriberId: string, { attempt, seconds }: Extension): boolean {
    const stored = this.#find(messageId, subscriberId, attempt)
    if (stored === undefined) return false
    this.#lifecycle.extend(stored, seconds === undefined ? stored.timeoutMs : seconds * 1000)
    return true
  }

  noteProgress(messageId: string, subscriberId: string, text: string, attempt?: number): boolean {
    const stored = this.#find(messageId, subscriberId, attempt)
    if (stored === undefined) return false
    this.#state.progress.set(stored, subscriberId, text)
    this.#state.jobs.progressed(stored.message, text)
    return true
  }

  noteReceive(subscriberId: string): void {
    this.#receiving = subscriberId
  }

  /** Answers consumers whose acknowledgements are stored by now. */
  answerStored(): void {
    if (this.#answers.length === 0) return
    const answers = this.#answers
    this.#answers = []
    for (const answer of answers) answer()
  }

  close(): void {
    this.#cancelDelay?.()
    this.answerStored()
  }

  /** A message that is in flight to the consumer, in this attempt if one is named. */
  #find(
    messageId: string,
    subscriberId: string,
    attempt: number | undefined,
  ): StoredMessage | undefined {
    const stored = this.#state.messages.get(messageId)
    return stored?.place === 'in_flight' && stored.isWith(subscriberId, attempt)
      ? stored
      : undefined
  }

  #acknowledge(stored: StoredMessage, subscriberId: string): void {
    for (const delivery of stored.deliveries)
      if (delivery.subscriber === subscriberId)
        this.#lifecycle.settle(stored, delivery, 'acknowledged')
  }

  #reject(messageId: string, subscriberId: string, rejection: Rejection): boolean {
    const stored = this.#find(messageId, subscriberId, rejection.attempt)
    if (stored === undefined) return false
    stored.rejection = rejection
    const failure = {
      reason: 'Max retries exceeded',
      detail: rejection.detail ?? `${subscriberId} ${GIVEN_BACK}`,
    } as const
    for (const delivery of stored.deliveries)
      if (delivery.subscriber === subscriberId)
        this.#lifecycle.settle(stored, delivery, 'failed', failure)
    return true
  }

  #whenWritten(isDone: boolean): boolean | Promise<boolean> {
    const { journal } = this.#state
    return journal === undefined || !isDone ? isDone : journal.written().then(() => true)
  }

  #withNextDelivery<T>(answer: T, subscriberId: string): T | Promise<T> {
    if (this.#state.isClosed) return answer
    if (this.#receiving === subscriberId) this.#answerAfterDelay()
    else this.#state.rounds.schedule()
    return new Promise((resolve) => this.#answers.push(() => resolve(answer)))
  }

  #answerAfterDelay(): void {
    this.#cancelDelay ??= this.#state.env.timers.after(ANSWER_DELAY_MS, () => {
      this.#cancelDelay = undefined
      this.answerStored()
    })
  }
}
