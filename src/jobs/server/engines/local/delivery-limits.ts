/**
 * How many messages of a queue may be in flight (`max_in_flight`), and how fast they may be
 * delivered (`max_deliveries_per_second`).
 */
import type { Cancel, Env } from '../../../../core/base/index.ts'
import { logOncePer } from '../../../../core/telemetry/index.ts'
import type { QueueState } from '../../front/queue-state.ts'
import type { RoundScheduler } from './round-scheduler.ts'

/** Timers fire late, so the rate may catch up by this much. */
const LATENESS_MS = 20
const LOG_INTERVAL_MS = 10_000

export class DeliveryLimits {
  readonly #queue: Pick<QueueState, 'config' | 'name' | 'tally'>
  readonly #env: Env
  readonly #rounds: RoundScheduler
  readonly #warnings: ReturnType<typeof logOncePer>
  /** The number of delivered messages that have not been acknowledged. */
  #inFlight = 0
  #isAtLimit = false
  /**
   * When the rate allows the next delivery, in monotonic milliseconds. Deliveries are spread
   * evenly, and unused capacity does not accumulate.
   */
  #nextMs = 0
  #cancelWait: Cancel | undefined

  constructor(
    queue: Pick<QueueState, 'config' | 'env' | 'name' | 'tally'>,
    rounds: RoundScheduler,
  ) {
    const { env } = queue
    this.#queue = queue
    this.#env = env
    this.#rounds = rounds
    this.#warnings = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  }

  get inFlight(): number {
    return this.#inFlight
  }

  /** Whether a delivery is waiting for the rate limit. */
  get isRateLimited(): boolean {
    return this.#cancelWait !== undefined
  }

  /** Whether the next delivery may happen now. If not, a round is scheduled for when it may. */
  allowsDelivery(): boolean {
    if (!this.#allowsRate()) return false
    if (this.#inFlight < this.#queue.config.max_in_flight) return true
    if (!this.#isAtLimit) {
      this.#isAtLimit = true
      this.#queue.tally.reachedInFlightLimit()
      this.#warnings.log(this.#queue.name, (more) =>
        this.#env.log
          .scope('queue')
          .warn(
            `queue ${this.#queue.name} pauses: ${this.#inFlight} messages wait for acknowledgement, which is the limit set by max_in_flight${more}`,
          ),
      )
    }
    return false
  }

  /**
   * Whether a message that is not stored yet may be delivered now. Such a message never waits for
   * the rate limit, so this is false if there is one.
   */
  get allowsUnstored(): boolean {
    const { max_deliveries_per_second: perSecond, max_in_flight: max } = this.#queue.config
    return perSecond === null && this.#inFlight < max
  }

  /** Records that a delivery has started. That of a cancellation does not use up the rate. */
  begin({ isExpedited }: { readonly isExpedited?: boolean }): void {
    this.#inFlight++
    const { max_deliveries_per_second: perSecond } = this.#queue.config
    if (perSecond !== null && isExpedited !== true)
      this.#nextMs =
        Math.max(this.#nextMs, this.#env.clock.monotonic() - LATENESS_MS) + 1000 / perSecond
  }

  /** Records that a delivery has ended. */
  end(): void {
    this.#inFlight--
    if (!this.#isAtLimit) return
    this.#isAtLimit = false
    this.#rounds.schedule()
  }

  /** Cancels the wait for a rate limit that no longer applies. */
  resetRate(): void {
    this.#cancelWait?.()
    this.#cancelWait = undefined
    this.#nextMs = 0
  }

  close(): void {
    this.#cancelWait?.()
  }

  #allowsRate(): boolean {
    if (this.#queue.config.max_deliveries_per_second === null) return true
    const leftMs = this.#nextMs - this.#env.clock.monotonic()
    if (leftMs <= 0) return true
    this.#cancelWait ??= this.#env.timers.after(leftMs, () => {
      this.#cancelWait = undefined
      this.#rounds.schedule()
    })
    return false
  }
}
