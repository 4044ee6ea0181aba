/**
 * Tracks the incidents that this node has opened in external services such as PagerDuty, so that
 * each is resolved when its alert ends.
 *
 * An unresolved incident stays open forever, and later alerts with the same key join it without
 * paging anyone. Incidents must therefore survive a restart: an observer stores them, and
 * `remember` restores them at startup.
 */
import type { Alert } from '../../../core/wire/index.ts'

/** An incident in its stored form. */
export interface Incident {
  readonly channel_id: string
  readonly alert: Alert
}

export type IncidentObserver = (incident: Incident, isOpen: boolean) => void

/** Maximum number of alerts whose incidents are tracked. */
const ALERTS_MAX = 10_000

interface Channels {
  readonly alert: Alert
  /** For each channel, a promise of whether the incident was opened. */
  readonly opened: Map<string, Promise<boolean>>
}

export class Incidents {
  readonly #alerts = new Map<string, Channels>()
  #observer: IncidentObserver = () => {}

  observe(observer: IncidentObserver): void {
    this.#observer = observer
  }

  /**
   * Records an attempt to open an incident in a channel.
   * @param opened Resolves with whether the channel accepted the notification.
   */
  add(channelId: string, alert: Alert, opened: Promise<boolean>): void {
    const channels = this.#alerts.get(alert.alert_id) ?? { alert, opened: new Map() }
    this.#alerts.set(alert.alert_id, channels)
    // Aggregates and escalations are sent more than once. The incident is open if any of the
    // notifications was delivered.
    const before = channels.opened.get(channelId)
    const either =
      before === undefined
        ? opened
        : Promise.all([before, opened]).then((all) => all.includes(true))
    channels.opened.set(channelId, either)
    void opened.then((isOpen) => {
      if (isOpen) this.#observer({ channel_id: channelId, alert }, true)
    })
    const [oldest] = this.#alerts.keys()
    if (this.#alerts.size > ALERTS_MAX) this.#alerts.delete(oldest as string)
  }

  /**
   * Removes and returns the incidents of an alert.
   * @returns For each channel, a promise of whether an incident is open there.
   */
  take(alertId: string): Iterable<[channelId: string, opened: Promise<boolean>]> {
    const channels = this.#alerts.get(alertId)
    this.#alerts.delete(alertId)
    return channels?.opened ?? []
  }

  /** Tells the observer that the channel has resolved the incident. */
  resolved(channelId: string, alert: Alert): void {
    this.#observer({ channel_id: channelId, alert }, false)
  }

  alerts(): readonly Alert[] {
    return [...this.#alerts.values()].map(({ alert }) => alert)
  }
}
