/**
 * Resends failed notifications, with increasing delays, until they are delivered or no longer
 * needed.
 *
 * Network trouble both causes alerts and prevents their delivery. Only the newest notification per
 * alert and channel is kept, so that a channel receives the current state and not the history of
 * the outage.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'

/**
 * PagerDuty asks for "a backoff of a few minutes" (Events API v2, Rate Limits). The last pause
 * repeats.
 */
const PAUSES_MS = [60_000, 120_000, 300_000] as const
/** Maximum number of alerts tracked for redelivery. Beyond it, the oldest is dropped. */
const ALERTS_MAX = 10_000

/** The newest notification of one alert for one channel. */
export interface Attempted {
  readonly alertId: string
  readonly channelId: string
  /** Number of failed delivery rounds. */
  failures: number
  cancel: Cancel
}

export class Redelivery {
  readonly #timers: Env['timers']
  /** The newest notifications, by alert id and channel id. */
  readonly #newest = new Map<string, Map<string, Attempted>>()

  constructor({ timers }: Pick<Env, 'timers'>) {
    this.#timers = timers
  }

  /**
   * Registers a notification that is about to be sent. It replaces any earlier one that is waiting
   * for redelivery.
   */
  begin(alertId: string, channelId: string): Attempted {
    const channels = this.#newest.get(alertId) ?? new Map<string, Attempted>()
    channels.get(channelId)?.cancel()
    const attempted: Attempted = { alertId, channelId, failures: 0, cancel: () => {} }
    channels.set(channelId, attempted)
    this.#newest.set(alertId, channels)
    const [oldest] = this.#newest.keys()
    if (this.#newest.size > ALERTS_MAX) this.forget(oldest as string)
    return attempted
  }

  /** Stops tracking a notification that was delivered or has failed permanently. */
  end(attempted: Attempted): void {
    if (!this.#isNewest(attempted)) return
    const channels = this.#newest.get(attempted.alertId)
    channels?.delete(attempted.channelId)
    if (channels?.size === 0) this.#newest.delete(attempted.alertId)
  }

  /**
   * Schedules `send` after a delay for a notification that failed, unless it is no longer needed by
   * then.
   */
  postpone(attempted: Attempted, send: () => unknown): void {
    if (!this.#isNewest(attempted)) return
    const at = Math.min(attempted.failures++, PAUSES_MS.length - 1)
    attempted.cancel = this.#timers.after(PAUSES_MS[at] as number, () => void send())
  }

  /**
   * Cancels all pending redeliveries of an alert, for example because it was acknowledged or
   * resolved.
   */
  forget(alertId: string): void {
    for (const { cancel } of this.#newest.get(alertId)?.values() ?? []) cancel()
    this.#newest.delete(alertId)
  }

  stop(): void {
    for (const alertId of [...this.#newest.keys()]) this.forget(alertId)
  }

  #isNewest(attempted: Attempted): boolean {
    return this.#newest.get(attempted.alertId)?.get(attempted.channelId) === attempted
  }
}
