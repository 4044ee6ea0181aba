/**
 * Messages that were sent to a stored queue whose node has not answered.
 *
 * That queue may have delivered them already, and only it can recognize a repetition. Another queue
 * of the name would deliver them a second time, so a repetition goes to the same queue for
 * {@link AWAY_MS_MAX}.
 */
import type { Clock } from '../../../base/index.ts'
import type { QueueRequest } from '../../../wire/index.ts'
import { AWAY_MS_MAX } from '../merging/ownership.ts'

/** The queue that may have stored a message. */
export interface Pin {
  readonly node: string
  /** Identifies the queue, also when its node comes back on another port. */
  readonly claim: string
  /** After this time the message may go to another queue, monotonic ms. */
  readonly untilMs: number
}

/** Beyond this the oldest are forgotten. */
const PINS_MAX = 20_000

/** A message id is visible ASCII, so it has no line break. Each cluster has queues of its own. */
export function pinKeyOf({ queue_name, request_id, target_cluster }: QueueRequest): string {
  return `${request_id}\n${target_cluster}\n${queue_name}`
}

export class SendPins {
  readonly #clock: Clock
  /** By {@link pinKeyOf}, the oldest first. */
  readonly #pins = new Map<string, Pin>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Undefined: the message may go to any queue of the name. */
  get(key: string): Pin | undefined {
    const pin = this.#pins.get(key)
    return pin !== undefined && this.#clock.monotonic() < pin.untilMs ? pin : undefined
  }

  set(key: string, node: string, claim: string): void {
    const nowMs = this.#clock.monotonic()
    this.#pins.delete(key)
    this.#pins.set(key, { node, claim, untilMs: nowMs + AWAY_MS_MAX })
    for (const [oldest, { untilMs }] of this.#pins) {
      if (nowMs < untilMs && this.#pins.size <= PINS_MAX) return
      this.#pins.delete(oldest)
    }
  }

  delete(key: string): void {
    this.#pins.delete(key)
  }
}
