/**
 * How many messages of a queue may be in flight (`max_in_flight`), and how fast they may be
 * delivered (`max_deliveries_per_second`).
 */
import type { Cancel, Env } from '../../../base/index.ts'
import { logOncePer } from '../../../telemetry/index.ts'
import type { QueueState } from './queue-state.ts'
import type { RoundScheduler } from './round-scheduler.ts'

/** Timers are late: so much is made up for. */
const LATENESS_MS = 20
const LOG_INTERVAL_MS = 10_000

export class DeliveryLimits {
  readonly #queue: Pick<QueueState, 'config' | 'name' | 'tally'>
  readonly #env: Env
  readonly #rounds: RoundScheduler
  readonly #warnings: ReturnType<typeof logOncePer>
  /** Messages that consumers have and have not acknowledged. */
  #inFlight = 0
  #isAtLimit = false
  /**
   * Monotonic ms: when the rate allows the next delivery. Deliveries are spread evenly, and none is
   * saved up for later.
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
            `queue ${this.#queue.name} pauses: ${this.#inFlight} messages wait for acknowledgement, as many as max_in_flight allows${more}`,
          ),
      )
    }
    return false
  }

  /** The same for a message that is not stored yet: it does not wait for the rate. */
  get allowsUnstored(): boolean {
    const { max_deliveries_per_second: perSecond, max_in_flight: max } = this.#queue.config
    return perSecond === null && this.#inFlight < max
  }

  /** A message is in flight. */
  begin(): void {
    this.#inFlight++
    const { max_deliveries_per_second: perSecond } = this.#queue.config
    if (perSecond !== null)
      this.#nextMs =
        Math.max(this.#nextMs, this.#env.clock.monotonic() - LATENESS_MS) + 1000 / perSecond
  }

  /** A message is no longer in flight. */
  end(): void {
    this.#inFlight--
    if (!this.#isAtLimit) return
    this.#isAtLimit = false
    this.#rounds.schedule()
  }

  /** Forgets the wait for a rate that no longer applies. */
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
