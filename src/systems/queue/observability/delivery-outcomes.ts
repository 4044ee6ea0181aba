/**
 * What became of the deliveries of a queue lately: how long its consumers take, and whether all
 * that they do fails. An acknowledgement is a few additions; texts are kept only of what fails.
 */
import { ErrorCounts } from './error-counts.ts'

/**
 * So many acknowledgements without a failure between them end a streak, one if no message failed
 * for some seconds.
 */
const HANDLED_AGAIN = 3
const CALM_MS = 15_000
/** Of a queue that fails, at most this share of messages is handled all the same. */
const HANDLED_SHARE_MAX = 0.1

export class DeliveryOutcomes {
  acknowledged = 0
  /** From delivery to acknowledgement, all messages together. */
  processedMs = 0
  /** Since the reader last set it to 0. */
  longestMs = 0
  readonly #errors = new ErrorCounts()
  #messages = 0
  #beganMs = 0
  #latestMs = 0
  /** When the streak began, and when the latest message of it failed. */
  #acknowledgedBefore = 0
  #acknowledgedAtLatest = 0

  /** @param ms from its delivery */
  complete(ms: number): void {
    this.acknowledged++
    this.processedMs += ms
    if (ms > this.longestMs) this.longestMs = ms
  }

  /**
   * @param isFirst the message had not failed before.
   * @param at Unix seconds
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
   * Messages that failed while (nearly) none was handled, with monotonic times. Undefined: messages
   * are handled, or none came.
   */
  streak(nowMs: number) {
    if (this.#messages === 0 || this.#isOver(nowMs)) return undefined
    return {
      beganMs: this.#beganMs,
      latestMs: this.#latestMs,
      messages: this.#messages,
      /** Handled all the same. */
      acknowledged: this.acknowledged - this.#acknowledgedBefore,
      errors: this.#errors.list(),
    }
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
