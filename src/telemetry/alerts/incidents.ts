/**
 * Incidents that this node has opened at others, such as PagerDuty: each is resolved when its alert
 * is over.
 *
 * An incident that nobody resolves stays open for ever, and later alerts of the same key join it
 * without a call to anybody. So they outlive the node: an observer stores them, and after a start
 * `remember` takes them back.
 */
import type { Alert } from '../../wire/index.ts'

/** As it is stored. */
export interface Incident {
  readonly channel_id: string
  readonly alert: Alert
}

export type IncidentObserver = (incident: Incident, isOpen: boolean) => void

/** Alerts whose incidents are remembered. */
const ALERTS_MAX = 10_000

interface Channels {
  readonly alert: Alert
  /** By channel: whether the incident is open, once that is known. */
  readonly opened: Map<string, Promise<boolean>>
}

export class Incidents {
  readonly #alerts = new Map<string, Channels>()
  #observer: IncidentObserver = () => {}

  observe(observer: IncidentObserver): void {
    this.#observer = observer
  }

  /** @param opened resolves with whether the channel has taken the notification */
  add(channelId: string, alert: Alert, opened: Promise<boolean>): void {
    const channels = this.#alerts.get(alert.alert_id) ?? { alert, opened: new Map() }
    this.#alerts.set(alert.alert_id, channels)
    // Aggregates and escalations are sent more than once: the alert is open if any of them arrived.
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
   * Takes out the incidents of an alert.
   * @returns for each channel whether it has one, once that is known
   */
  take(alertId: string): Iterable<[channelId: string, opened: Promise<boolean>]> {
    const channels = this.#alerts.get(alertId)
    this.#alerts.delete(alertId)
    return channels?.opened ?? []
  }

  /** The channel has ended it. */
  resolved(channelId: string, alert: Alert): void {
    this.#observer({ channel_id: channelId, alert }, false)
  }

  alerts(): readonly Alert[] {
    return [...this.#alerts.values()].map(({ alert }) => alert)
  }
}
