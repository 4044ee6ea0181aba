/**
 * Runs a round of deliveries once at the end of a turn of the event loop, however often the parts
 * of a queue ask for it: what was sent, acknowledged or became due in that turn is delivered
 * together.
 */
import type { Cancel, Timers } from '../../../base/index.ts'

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
   * Called once, when the queue is complete.
   * @param rounds `DeliveryRounds`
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
    // A durable queue answers the senders of stored messages in this turn. They get their answers
    // first, and can send the next messages meanwhile.
    if (this.#isDurable) process.nextTick(this.#run)
    else queueMicrotask(this.#run)
  }

  /** For a round that delivered as much as it may: the event loop handles other work first. */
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
