/**
 * Remembers that a queue had nothing to hand out, so that asking again needs no statement. A
 * wake-up ends that knowledge. A change without one is found by the next poll, as it is for a
 * consumer that is waiting.
 */
import type { Clock } from '../../../../core/base/index.ts'
import type { PostgresQueueState } from '../../../storage/index.ts'

interface WakeCounter {
  readonly count: number
}

interface Absence {
  /** The number of wake-ups before the statement that has found nothing. */
  readonly wakes: number
  /** The monotonic time until which it counts. */
  readonly untilMs: number
}

/** Nothing counts as known once two polls have been missed. */
const POLLED_MS = 1_200
/** A consumer that asks again within this time has in effect never stopped waiting. */
const GAP_MS = 100

export class KnownAbsences {
  readonly #clock: Clock
  readonly #wakeUps: WakeCounter
  #polled: (Absence & { readonly hasNoFailure: boolean }) | undefined
  #ofMessages: Absence | undefined

  constructor(clock: Clock, wakeUps: WakeCounter) {
    this.#clock = clock
    this.#wakeUps = wakeUps
  }

  get hasNoFailure(): boolean {
    return this.#polled?.hasNoFailure === true && this.#holds(this.#polled)
  }

  /** @param expiredMs The monotonic time at which the last wait of a consumer ran out. */
  hasNoMessage(expiredMs: number): boolean {
    const isPolled = this.#clock.monotonic() < (this.#polled?.untilMs ?? Number.NEGATIVE_INFINITY)
    return isPolled && this.#holds(this.#ofMessages, expiredMs + GAP_MS)
  }

  polled(wakes: number, { hasFailures }: PostgresQueueState): void {
    this.#polled = { ...this.#absence(wakes, POLLED_MS), hasNoFailure: hasFailures === false }
  }

  fetched(wakes: number, { isEmpty }: { readonly isEmpty: boolean }): void {
    this.#ofMessages = isEmpty ? this.#absence(wakes, GAP_MS) : undefined
  }

  /**
   * Treats the latest poll as an empty fetch. If that poll found a ready message, its wake-up has
   * already ended this absence.
   */
  assumeFetched(): void {
    this.#ofMessages = this.#polled
  }

  /** Consumers must learn of an outage from their own statements. */
  forget(): void {
    this.#polled = this.#ofMessages = undefined
  }

  #absence(wakes: number, forMs: number): Absence {
    return { wakes, untilMs: this.#clock.monotonic() + forMs }
  }

  #holds(known: Absence | undefined, alsoUntilMs = Number.NEGATIVE_INFINITY): boolean {
    if (known?.wakes !== this.#wakeUps.count) return false
    return this.#clock.monotonic() < Math.max(known.untilMs, alsoUntilMs)
  }
}
