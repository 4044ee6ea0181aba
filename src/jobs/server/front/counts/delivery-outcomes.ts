/**
 * Tracks the recent outcomes of a queue's deliveries: how long its consumers take, and whether they
 * fail on every message. An acknowledgement costs only a few additions. Text is kept only for
 * failures.
 */
import type { ErasedErrors } from '../../../../core/telemetry/index.ts'
import { causeCounts } from './error-counts.ts'

/**
 * This many consecutive acknowledgements end a failure streak. One is enough if no message has
 * failed for `CALM_MS`.
 */
const HANDLED_AGAIN = 3
const CALM_MS = 15_000
/** A queue counts as failing only while at most this fraction of its messages succeeds. */
const HANDLED_SHARE_MAX = 0.1

export class DeliveryOutcomes {
  acknowledged = 0
  /** The total time from delivery to acknowledgement of all messages. */
  processedMs = 0
  /** The longest processing time since the reader last reset this field to 0. */
  longestMs = 0
  /** The messages that have failed for good, by their innermost cause. */
  readonly deaths = causeCounts()
  readonly #errors = causeCounts()
  #messages = 0
  #beganMs = 0
  #latestMs = 0
  /**
   * The value of `acknowledged` when the streak began. The next field is its value at the latest
   * failure.
   */
  #acknowledgedBefore = 0
  #acknowledgedAtLatest = 0

  /** @param ms The time since the message was delivered. */
  complete(ms: number): void {
    this.acknowledged++
    this.processedMs += ms
    if (ms > this.longestMs) this.longestMs = ms
  }

  /**
   * @param error The form of the failure's innermost cause.
   * @param isFirst Whether this is the message's first failure.
   * @param at The time of the failure, in Unix seconds.
   */
  fail(error: string, isFirst: boolean, nowMs: number, at: number): void {
    if (this.#messages === 0 || this.#isOver(nowMs)) {
      this.#errors.clear()
      this.#messages = 0
      this.#beganMs = nowMs
      this.#acknowledgedBefore = this.acknowledged
    }
    if (isFirst) {
      this.#messages++
      this.#errors.add(error, at)
    }
    this.#latestMs = nowMs
    this.#acknowledgedAtLatest = this.acknowledged
  }

  /**
   * Returns the current failure streak: the messages that failed while almost none succeeded. Its
   * times are monotonic. Returns undefined if messages are succeeding, or none has failed.
   */
  streak(nowMs: number) {
    if (this.#messages === 0 || this.#isOver(nowMs)) return undefined
    return {
      beganMs: this.#beganMs,
      latestMs: this.#latestMs,
      messages: this.#messages,
      /** The number of messages that succeeded during the streak. */
      acknowledged: this.acknowledged - this.#acknowledgedBefore,
      errors: this.#errors.list(),
    }
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.deaths.list(), this.#errors.list()])
  }

  #isOver(nowMs: number): boolean {
    const since = this.acknowledged - this.#acknowledgedAtLatest
    const inAll = this.acknowledged - this.#acknowledgedBefore
    return (
      since >= HANDLED_AGAIN ||
      (since > 0 && nowMs - this.#latestMs > CALM_MS) ||
      inAll > HANDLED_SHARE_MAX * (inAll + this.#messages)
    )
  }
}
