/**
 * Suppresses notifications for alerts that planned work causes. If an alert is still firing when
 * its silence ends, the notification is sent then.
 *
 * A new alert that a silence could cover is held for a few seconds, because its cause is known
 * only after the next checks of the fabric. The alert of a problem is always held that long,
 * because the problem may turn out to be the consequence of another one.
 */
import type { Clock } from '../../../core/base/index.ts'
import {
  type AlertEvent,
  type AlertHistoryRecord,
  problemOfAlert,
} from '../../../core/telemetry/index.ts'
import { isDegradation } from '../../../core/wire/index.ts'
import type { Alerts, Notifier, ProblemBook } from '../../../observe/diagnosis/index.ts'

export interface QuietAlertsDeps {
  readonly clock: Clock
  readonly alerts: Pick<Alerts, 'live'>
  readonly notifier: Pick<Notifier, 'handle'>
  /** Whether any silence is active. */
  isAnySilenced(): boolean
  /** Whether an active silence could cover a threshold alert whose cause is not known yet. */
  mayBeSilenced(alert: AlertHistoryRecord): boolean
  isSilenced(alert: AlertHistoryRecord): boolean
  readonly problems: Pick<ProblemBook, 'find'>
}

/** Long enough for the node to check its problems twice. */
const WAIT_MS = 10_000
/**
 * A rule sees failing work within seconds, but not where the failures come from. The detectors can
 * tell that this long after they began.
 */
const TRACED_SECONDS = 35

export class QuietAlerts {
  readonly #deps: QuietAlertsDeps
  /**
   * The alerts that the notifier has not seen or believes to be acknowledged. Maps each alert's id
   * to the monotonic time at which it was held back, in ms.
   */
  readonly #held = new Map<string, number>()

  constructor(deps: QuietAlertsDeps) {
    this.#deps = deps
  }

  handle(event: AlertEvent): void {
    const { clock, mayBeSilenced, notifier } = this.#deps
    const { alert, type } = event
    if (
      type === 'fired' &&
      (problemOfAlert(alert.alert_id) !== undefined || mayBeSilenced(alert))
    ) {
      this.#held.set(alert.alert_id, clock.monotonic())
      return
    }
    this.#held.delete(alert.alert_id)
    notifier.handle(event)
  }

  /** Called every few seconds, and whenever a silence starts or ends. */
  review(): void {
    const { alerts, clock, isAnySilenced, isSilenced, notifier } = this.#deps
    if (this.#held.size === 0 && !isAnySilenced()) return
    for (const alert of alerts.live()) {
      const { alert_id: id, state } = alert
      if (state !== 'firing') continue
      const heldAtMs = this.#held.get(id)
      if (isSilenced(alert)) {
        if (heldAtMs !== undefined) continue
        // The alert has already been sent. Acknowledging it prevents further escalation.
        notifier.handle({ type: 'acknowledged', alert })
        this.#held.set(id, clock.monotonic())
      } else if (
        heldAtMs !== undefined &&
        clock.monotonic() - heldAtMs >= WAIT_MS &&
        !this.#isUntraced(id)
      ) {
        this.#held.delete(id)
        notifier.handle({ type: 'fired', alert })
      }
    }
  }

  #isUntraced(alertId: string): boolean {
    const { clock, problems } = this.#deps
    const problem = problems.find(problemOfAlert(alertId) ?? '')
    if (problem?.work === undefined || isDegradation(problem)) return false
    return clock.wall() - problem.since < TRACED_SECONDS
  }
}
