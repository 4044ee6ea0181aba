/**
 * Remembers messages that were sent to a durable queue whose node has not replied.
 *
 * That queue may already have delivered them, and only that queue can recognise a repeat. Another
 * queue with the same name would deliver them a second time, so repeats go to the same queue for
 * {@link AWAY_MS_MAX}.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { QueueRequest } from '../../wire/index.ts'
import { AWAY_MS_MAX } from './merging/ownership.ts'

/** The queue that may have stored a message. */
export interface Pin {
  readonly node: string
  /** Identifies the queue, even if its node comes back on another port. */
  readonly claim: string
  /** After this time, in monotonic milliseconds, the message may go to another queue. */
  readonly untilMs: number
}

/** The maximum number of pins. Beyond it, the oldest are dropped. */
const PINS_MAX = 20_000

/**
 * Returns the key of a request's pin. A line break is a safe separator, because message ids are
 * visible ASCII. The cluster is included because each cluster has its own queues.
 */
export function pinKeyOf({ queue_name, request_id, target_cluster }: QueueRequest): string {
  return `${request_id}\n${target_cluster}\n${queue_name}`
}

export class SendPins {
  readonly #clock: Clock
  /** The pins by {@link pinKeyOf}, oldest first. */
  readonly #pins = new Map<string, Pin>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns a message's pin, or undefined if it may go to any queue with that name. */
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
