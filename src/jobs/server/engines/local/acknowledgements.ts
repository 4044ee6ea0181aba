/**
 * Handles what consumers report about their messages: acknowledgements, rejections, deadline
 * extensions and progress. A report takes effect immediately. In a durable queue, the consumer gets
 * its reply once the outcome is stored.
 */
import type { Cancel } from '../../../../core/base/index.ts'
import { GIVEN_BACK } from '../../front/dead-letters.ts'
import type { EarlyDelivery } from '../../front/early-delivery.ts'
import type {
  Extension,
  MessageAttempt,
  Rejection,
  StoredMessage,
} from '../../front/stored-message.ts'
import type { LocalQueueState } from './local-queue-state.ts'
import type { MessageLifecycle } from './message-lifecycle.ts'

/**
 * How long the reply to an acknowledgement may wait for the next delivery, if the consumer has
 * meanwhile asked for more messages.
 */
const ANSWER_DELAY_MS = 5

export class LocalAcknowledgements {
  readonly #state: LocalQueueState
  readonly #lifecycle: MessageLifecycle
  /**
   * Pending replies to acknowledgements that have been stored. They wait for the next delivery or
   * round, so that they are sent together with the consumer's next messages. That saves the node a
   * write and the consumer a wake-up.
   */
  #answers: (() => void)[] = []
  /** Cancels the timer that sends the pending replies if no delivery happens. */
  #cancelDelay: Cancel | undefined
  /**
   * The consumer that has asked for messages since the latest acknowledgement. It is not blocked on
   * the reply, so the reply can be delayed.
   */
  #receiving: string | undefined

  constructor(state: LocalQueueState, lifecycle: MessageLifecycle) {
    this.#state = state
    this.#lifecycle = lifecycle
  }

  /** Acknowledges a message. A durable queue returns a promise. */
  acknowledge(
    messageId: string,
    subscriberId: string,
    attempt?: number,
    token?: string,
  ): boolean | Promise<boolean> {
    const stored = this.#find(messageId, subscriberId, attempt, token)
    if (stored === undefined) return false
    const { early } = stored
    this.#acknowledge(stored, subscriberId)
    return early === undefined ? this.#whenWritten(true) : early.removed().then(() => true)
  }

  /** @returns The ids of the messages that were not in flight to this consumer. */
  acknowledgeMany(
    messages: readonly MessageAttempt[],
    subscriberId: string,
  ): readonly string[] | Promise<readonly string[]> {
    const late: string[] = []
    const early: EarlyDelivery[] = []
    for (const [id, attempt, token] of messages) {
      const stored = this.#find(id, subscriberId, attempt, token)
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

  /** Rejects a message. A durable queue returns a promise. */
  reject(
    messageId: string,
    subscriberId: string,
    rejection: Rejection,
  ): boolean | Promise<boolean> {
    const early = this.#find(messageId, subscriberId, rejection.attempt, rejection.token)?.early
    const reject = () => this.#whenWritten(this.#reject(messageId, subscriberId, rejection))
    return early === undefined ? reject() : early.settled.then(reject)
  }

  extend(messageId: string, subscriberId: string, { attempt, seconds, token }: Extension): boolean {
    const stored = this.#find(messageId, subscriberId, attempt, token)
    if (stored === undefined) return false
    this.#lifecycle.extend(stored, seconds === undefined ? stored.timeoutMs : seconds * 1000)
    return true
  }

  noteProgress(
    messageId: string,
    subscriberId: string,
    text: string,
    attempt?: number,
    token?: string,
  ): boolean {
    const stored = this.#find(messageId, subscriberId, attempt, token)
    if (stored === undefined) return false
    this.#state.progress.set(stored, subscriberId, text)
    this.#state.jobs.progressed(stored.message, text)
    return true
  }

  noteReceive(subscriberId: string): void {
    this.#receiving = subscriberId
  }

  /** Sends the pending replies to acknowledgements that have been stored. */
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

  /** Returns the message if this delivery of it is in flight. */
  #find(
    messageId: string,
    subscriberId: string,
    attempt: number | undefined,
    token?: string,
  ): StoredMessage | undefined {
    const stored = this.#state.messages.get(messageId)
    return stored?.place === 'in_flight' && stored.isWith(subscriberId, attempt, token)
      ? stored
      : undefined
  }

  #acknowledge(stored: StoredMessage, subscriberId: string): void {
    for (const delivery of stored.deliveries)
      if (delivery.subscriber === subscriberId)
        this.#lifecycle.settle(stored, delivery, 'acknowledged')
  }

  #reject(messageId: string, subscriberId: string, rejection: Rejection): boolean {
    const stored = this.#find(messageId, subscriberId, rejection.attempt, rejection.token)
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
