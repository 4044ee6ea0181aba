/**
 * Notifications that their channel could not take: each is sent again, with growing pauses, until
 * it arrives or is not needed any more.
 *
 * Trouble of the network is when alerts arise and when they cannot leave. For each alert and
 * channel only the newest notification counts, so that a channel gets the state of now and not the
 * history of the outage.
 */
import type { Cancel, Env } from '../../base/index.ts'

/**
 * PagerDuty asks for "a backoff of a few minutes" (Events API v2, Rate Limits). The last pause
 * repeats.
 */
const PAUSES_MS = [60_000, 120_000, 300_000] as const
/** Alerts whose notifications are followed at once; one more, and the oldest is given up. */
const ALERTS_MAX = 10_000

/** The newest notification of one alert for one channel. */
export interface Attempted {
  readonly alertId: string
  readonly channelId: string
  /** Rounds that failed. */
  failures: number
  cancel: Cancel
}

export class Redelivery {
  readonly #timers: Env['timers']
  /** By alert and channel. */
  readonly #newest = new Map<string, Map<string, Attempted>>()

  constructor({ timers }: Pick<Env, 'timers'>) {
    this.#timers = timers
  }

  /** A notification is about to be sent. It takes the place of an earlier one that waits. */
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

  /** It has arrived, or never will. */
  end(attempted: Attempted): void {
    if (!this.#isNewest(attempted)) return
    const channels = this.#newest.get(attempted.alertId)
    channels?.delete(attempted.channelId)
    if (channels?.size === 0) this.#newest.delete(attempted.alertId)
  }

  /** It has not arrived. `send` is called after a pause, if it is still needed then. */
  postpone(attempted: Attempted, send: () => unknown): void {
    if (!this.#isNewest(attempted)) return
    const at = Math.min(attempted.failures++, PAUSES_MS.length - 1)
    attempted.cancel = this.#timers.after(PAUSES_MS[at] as number, () => void send())
  }

  /** Somebody looks after the alert, or it is over: nothing that waits is sent. */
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
