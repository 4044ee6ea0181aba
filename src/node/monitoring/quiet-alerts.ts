/**
 * Keeps alerts of planned work from people. Whoever is notified hears of an alert once it is
 * silenced no more, if it lasts.
 *
 * While something is silenced, new alerts wait for some seconds: what they come of is known only
 * after the next looks at the fabric.
 */
import type { Clock } from '../../base/index.ts'
import type { AlertEvent, AlertHistoryRecord, Alerts, Notifier } from '../../telemetry/index.ts'

export interface QuietAlertsDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly alerts: Pick<Alerts, 'live'>
  readonly notifier: Pick<Notifier, 'handle'>
  /** Whether anything is. */
  isAnySilenced(): boolean
  isSilenced(alert: AlertHistoryRecord): boolean
}

/** Two looks of a node at its problems. */
const WAIT_MS = 10_000

export class QuietAlerts {
  readonly #deps: QuietAlertsDeps
  /**
   * Alerts that the notifier does not know, or takes for attended, by their ids: since when,
   * monotonic ms.
   */
  readonly #held = new Map<string, number>()

  constructor(deps: QuietAlertsDeps) {
    this.#deps = deps
  }

  handle(event: AlertEvent): void {
    const { clock, isAnySilenced, notifier } = this.#deps
    const { alert, type } = event
    if (type === 'fired' && isAnySilenced()) {
      this.#held.set(alert.alert_id, clock.monotonic())
      return
    }
    this.#held.delete(alert.alert_id)
    notifier.handle(event)
  }

  /** Called every few seconds, and when something is silenced or no longer is. */
  review(): void {
    const { alerts, clock, isAnySilenced, isSilenced, notifier } = this.#deps
    if (this.#held.size === 0 && !isAnySilenced()) return
    for (const alert of alerts.live()) {
      const { alert_id: id, state } = alert
      if (state !== 'firing') continue
      const heldAtMs = this.#held.get(id)
      if (isSilenced(alert)) {
        if (heldAtMs !== undefined) continue
        // It was sent before: nobody else is to be called.
        notifier.handle({ type: 'acknowledged', alert })
        this.#held.set(id, clock.monotonic())
      } else if (heldAtMs !== undefined && clock.monotonic() - heldAtMs >= WAIT_MS) {
        this.#held.delete(id)
        notifier.handle({ type: 'fired', alert })
      }
    }
  }
}
