/**
 * How many messages of one key may be in flight (`max_in_flight_per_key`), and how fast they may be
 * delivered (`max_deliveries_per_second_per_key`). A key is remembered only while it has a message
 * in flight, or its latest delivery still counts for the rate.
 */
import {
  type DeadlineHandle,
  DeadlineQueue,
  type Env,
  TransientMap,
} from '../../../../../core/base/index.ts'
import type { HeldKey, QueueConfig } from '../../../../wire/index.ts'

interface KeyUse {
  readonly key: string
  inFlight: number
  /** When the rate allows the next delivery, in monotonic milliseconds. */
  nextMs: number
  /** Fires at `nextMs`, and once more when the latest delivery no longer affects the rate. */
  deadline: DeadlineHandle<KeyUse> | undefined
}

/** Timers fire late, so the rate may catch up by this much. */
const LATENESS_MS = 20
/**
 * The maximum number of keys whose rate is tracked. At this limit all deliveries wait, because a
 * forgotten key could exceed its rate.
 */
const PACED_KEYS_MAX = 100_000

export class KeyLimits {
  readonly #clock: Env['clock']
  readonly #inFlightMax: number
  /** The minimum time between two deliveries of a key, or 0 if there is no rate limit. */
  readonly #intervalMs: number
  readonly #onRelease: (key: string) => void
  readonly #uses = new TransientMap<KeyUse>()
  readonly #deadlines: DeadlineQueue<KeyUse>

  /** @param onRelease Called when a limit may no longer hold a key back. */
  constructor(
    { clock, timers }: Pick<Env, 'clock' | 'timers'>,
    config: QueueConfig,
    onRelease: (key: string) => void,
  ) {
    this.#clock = clock
    this.#inFlightMax = config.max_in_flight_per_key ?? Number.POSITIVE_INFINITY
    this.#intervalMs = 1000 / (config.max_deliveries_per_second_per_key ?? Number.POSITIVE_INFINITY)
    this.#onRelease = onRelease
    this.#deadlines = new DeadlineQueue({ clock, timers, onExpire: (use) => this.#onDeadline(use) })
  }

  get isFull(): boolean {
    return this.#deadlines.size >= PACED_KEYS_MAX
  }

  /** Returns the keys that a limit may be holding back. */
  keys(): string[] {
    return this.#uses.values().map(({ key }) => key)
  }

  /** Returns the limit that currently holds back the messages of a key, if any. */
  limitOf(key: string): HeldKey['limit'] | undefined {
    const use = this.#uses.get(key)
    if (use === undefined) return undefined
    if (use.inFlight >= this.#inFlightMax) return 'max_in_flight_per_key'
    return use.nextMs > this.#clock.monotonic() ? 'max_deliveries_per_second_per_key' : undefined
  }

  /** Records that a delivery has started. */
  begin(key: string): void {
    let use = this.#uses.get(key)
    if (use === undefined) {
      use = { key, inFlight: 0, nextMs: Number.NEGATIVE_INFINITY, deadline: undefined }
      this.#uses.set(key, use)
    }
    use.inFlight++
    if (this.#intervalMs === 0) return
    use.nextMs = Math.max(use.nextMs, this.#clock.monotonic() - LATENESS_MS) + this.#intervalMs
    if (use.deadline !== undefined) this.#deadlines.remove(use.deadline)
    use.deadline = this.#deadlines.add(use, use.nextMs)
  }

  /** Records that a delivery has ended. */
  end(key: string): void {
    const use = this.#uses.get(key) as KeyUse
    if (use.inFlight-- === this.#inFlightMax) this.#onRelease(key)
    this.#forgetIfIdle(use)
  }

  close(): void {
    this.#deadlines.close()
  }

  #onDeadline(use: KeyUse): void {
    const endMs = use.nextMs + LATENESS_MS
    use.deadline = endMs > this.#clock.monotonic() ? this.#deadlines.add(use, endMs) : undefined
    this.#forgetIfIdle(use)
    this.#onRelease(use.key)
  }

  #forgetIfIdle({ deadline, inFlight, key }: KeyUse): void {
    if (inFlight === 0 && deadline === undefined) this.#uses.delete(key)
  }
}
