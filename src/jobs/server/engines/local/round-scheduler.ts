/**
 * Runs one round of deliveries at the end of an event loop turn, however often it was requested.
 * Messages that were sent, unblocked by an acknowledgement or became due in that turn are delivered
 * together.
 */
import type { Cancel, Timers } from '../../../../core/base/index.ts'

export class RoundScheduler {
  readonly #timers: Timers
  readonly #isDurable: boolean
  /** See {@link connect}. */
  #rounds: { run(): void } | undefined
  #isDue = false
  #isClosed = false
  #count = 0
  #cancel: Cancel | undefined
  readonly #run = (): void => {
    this.#isDue = false
    this.#count++
    this.#rounds?.run()
  }

  constructor(timers: Timers, isDurable: boolean) {
    this.#timers = timers
    this.#isDurable = isDurable
  }

  /**
   * Called once, when the queue is fully constructed.
   * @param rounds The queue's `DeliveryRounds`.
   */
  connect(rounds: { run(): void }): void {
    this.#rounds = rounds
  }

  /** The number of rounds so far. */
  get count(): number {
    return this.#count
  }

  schedule(): void {
    if (this.#isDue || this.#isClosed) return
    this.#isDue = true
    // A durable queue replies to the senders of stored messages in this turn. Running the round
    // after those replies lets the senders send their next messages in the meantime.
    if (this.#isDurable) process.nextTick(this.#run)
    else queueMicrotask(this.#run)
  }

  /**
   * Schedules another round after one has reached its delivery limit. The event loop handles other
   * work first.
   */
  continueLater(): void {
    if (this.#isDue) return
    this.#isDue = true
    this.#cancel = this.#timers.after(0, this.#run)
  }

  close(): void {
    this.#isClosed = true
    this.#cancel?.()
  }
}
