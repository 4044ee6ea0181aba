/**
 * Counts the messages that a queue has admitted but its storage has not confirmed yet. They count
 * towards the queue's size, so that a burst of sends cannot exceed a limit.
 */
import type { Timers } from '../../../core/base/index.ts'
import type { QueueMessage } from '../../wire/index.ts'
import { NO_KEY } from './key-options.ts'

export interface Arrival {
  readonly message: QueueMessage
  /** If true, the message replaces another one, and so does not add to the queue's size. */
  readonly mustReplace?: boolean
}

export class Arrivals {
  readonly #timers: Timers
  #size = 0
  #replacing = 0
  /** The number of arrivals that have a `fair_key`, in total and for each key. */
  #keyed = 0
  readonly #byKey = new Map<string, number>()
  #onIdle: ((isIdle: true) => void) | undefined

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** The number of arrivals that count towards the queue's size. */
  get size(): number {
    return this.#size
  }

  get isIdle(): boolean {
    return this.#size + this.#replacing === 0
  }

  /** Whether an arrival will be refused unless the storage finds a message for it to replace. */
  get hasConditional(): boolean {
    return this.#replacing > 0
  }

  sizeOf(fairKey: string): number {
    return fairKey === NO_KEY ? this.#size - this.#keyed : (this.#byKey.get(fairKey) ?? 0)
  }

  begin(arrival: Arrival): void {
    this.#count(arrival, 1)
  }

  /** Called when the storage has confirmed or refused the message. */
  end(arrival: Arrival): void {
    this.#count(arrival, -1)
    if (this.#onIdle !== undefined && this.isIdle) this.#onIdle(true)
  }

  /**
   * Resolves with true when no arrival is left, or with false after the timeout. Only one caller
   * may wait at a time.
   */
  async idle(timeoutMs: number): Promise<boolean> {
    if (this.isIdle) return true
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const cancel = this.#timers.after(timeoutMs, () => resolve(false))
    this.#onIdle = resolve
    const isIdle = await promise
    this.#onIdle = undefined
    cancel()
    return isIdle
  }

  #count({ message, mustReplace }: Arrival, change: 1 | -1): void {
    if (mustReplace === true) {
      this.#replacing += change
      return
    }
    this.#size += change
    const { fair_key: key } = message.options
    if (key === undefined) return
    this.#keyed += change
    const count = this.sizeOf(key) + change
    if (count === 0) this.#byKey.delete(key)
    else this.#byKey.set(key, count)
  }
}
