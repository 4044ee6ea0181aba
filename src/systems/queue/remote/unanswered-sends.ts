/**
 * Messages that were sent to a stored queue whose node never answered.
 *
 * That queue may have delivered them already, and only it can recognize a repetition. Another queue of the name would deliver them a second time,
 * so a repetition goes to the same node for a while.
 */
import type { Clock } from '../../../base/index.ts'

/** The node that may have stored a message. */
export interface Pin {
  readonly node: string
  /** After this time the message may go to another queue, monotonic ms. */
  readonly untilMs: number
}

/** Beyond this the oldest are forgotten. */
const SENDS_MAX = 10_000

export class UnansweredSends {
  readonly #clock: Clock
  /** By queue and message id, the oldest first. */
  readonly #pins = new Map<string, Pin>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  add(queue: string, messageId: string, pin: Pin): void {
    this.#pins.set(keyOf(queue, messageId), pin)
    this.#forgetOld()
  }

  /** Removes the pin of a message that is sent again. Undefined: it may go to any queue of the name. */
  take(queue: string, messageId: string): Pin | undefined {
    if (this.#pins.size === 0) return undefined
    const key = keyOf(queue, messageId)
    const pin = this.#pins.get(key)
    this.#pins.delete(key)
    this.#forgetOld()
    return pin
  }

  #forgetOld(): void {
    const nowMs = this.#clock.monotonic()
    for (const [key, { untilMs }] of this.#pins) {
      if (nowMs < untilMs && this.#pins.size <= SENDS_MAX) return
      this.#pins.delete(key)
    }
  }
}

/** A message id is visible ASCII, so it has no line break. */
function keyOf(queue: string, messageId: string): string {
  return `${messageId}\n${queue}`
}
