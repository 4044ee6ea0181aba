/**
 * The notifier sends alerts to people.
 *
 * It sends a new alert by itself or as part of an aggregate (aggregation.ts), to the channels that
 * its rules name (routing.ts). Each channel has a rate limit, and channels work in parallel and
 * independently (delivery.ts). If an alert is not acknowledged, it notifies more people
 * (escalation.ts).
 *
 * The notifier does no I/O. The backends passed to it do the sending, for example to Slack. Channel
 * configs contain secrets and are passed only to their backend.
 *
 * @example
 * const notifier = new Notifier(env, backends, readNotifierConfig(document))
 * alerts.subscribe('notifier', (event) => notifier.handle(event))
 */

import { hash } from 'node:crypto'
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import type {
  AlertAggregate,
  AlertBackend,
  AlertBackendName,
  AlertEvent,
  ErasedErrors,
  EscalationPolicy,
  NotifierConfig,
} from '../../../core/telemetry/index.ts'
import {
  bareAlert,
  DEFAULT_NOTIFIER_CONFIG,
  logOncePer,
  type OncePer,
} from '../../../core/telemetry/index.ts'
import type { Alert } from '../../../core/wire/index.ts'
import { aggregateAlert } from './aggregate-alert.ts'
import { type Aggregated, type AggregateReport, Aggregation } from './aggregation.ts'
import { Dispatcher } from './dispatcher.ts'
import { channelsOf, createEscalations, type Escalations } from './escalation.ts'
import type { Incident, Incidents } from './incidents.ts'
import { createRouter, type Router, unroutedText } from './routing.ts'

/** Maximum number of active alerts tracked. Beyond it, the oldest is treated as resolved. */
const ACTIVE_MAX = 10_000
/** Minimum interval between repeated log messages about unrouted alerts or too many escalations. */
const COMPLAINT_LOG_MS = 3_600_000

export class Notifier {
  readonly #env: Env
  readonly #config: NotifierConfig
  readonly #log: LogScope
  readonly #route: Router
  readonly #dispatcher: Dispatcher
  readonly #escalations: Escalations
  readonly #aggregation: Aggregation
  readonly #throttledLog: OncePer
  /** The alerts that are neither acknowledged nor resolved. */
  readonly #active = new Map<string, Alert>()
  /** Aggregates whose escalation has begun. */
  readonly #escalated = new WeakSet<Aggregated>()
  /** Alerts that have incidents from before the restart and have not fired again. */
  readonly #earlier = new Map<string, Alert>()
  #cancelEarlier: Cancel = () => {}
  #isStopped = false

  /**
   * @param node The URL of the node that raises the alerts.
   * @param undelivered Called for each notification that could not be delivered.
   */
  constructor(
    env: Env,
    backends: Readonly<Partial<Record<AlertBackendName, AlertBackend>>>,
    options: Partial<NotifierConfig> = {},
    node = '',
    undelivered?: (channelId: string, reason: string) => void,
  ) {
    this.#env = env
    this.#config = { ...DEFAULT_NOTIFIER_CONFIG, ...options }
    this.#log = env.log.scope('fabric.alerting')
    this.#route = createRouter(this.#config.routing_rules, this.#config.escalation_policies)
    this.#dispatcher = new Dispatcher(env, backends, this.#config, node, undelivered)
    this.#escalations = createEscalations(env.timers, this.#config.max_escalation_seconds)
    this.#aggregation = new Aggregation(env, this.#config.aggregation_window_seconds, (report) =>
      this.#notifyAggregate(report),
    )
    this.#throttledLog = logOncePer({ clock: env.clock, intervalMs: COMPLAINT_LOG_MS })
  }

  /** Handles one alert lifecycle event and returns immediately. */
  handle({ type, alert }: AlertEvent): void {
    if (!this.#config.enabled || this.#isStopped) return
    const bare = bareAlert(alert)
    if (type === 'resolved') {
      // An alert that only changed its severity band stays in its aggregate until the event for its
      // replacement arrives.
      if (alert.replaced_by === undefined) this.#end(alert.alert_id)
      else this.#attend(alert.alert_id)
      void this.#dispatcher.resolve(bare, null)
      return
    }
    if (alert.replaces !== undefined) this.#aggregation.supersede(alert.replaces, alert.alert_id)
    if (type === 'fired') this.#fire(bare)
    else this.#attend(alert.alert_id)
  }

  /** The incidents that are open in external services. */
  get incidents(): Pick<Incidents, 'observe'> {
    return this.#dispatcher.incidents
  }

  /**
   * Restores the incidents from before a restart. An incident is resolved if its alert does not
   * fire again within `ms`.
   * @param ms The time within which an ongoing condition is expected to fire again.
   */
  remember(incidents: readonly Incident[], ms: number): void {
    for (const { alert, channel_id } of incidents) {
      this.#dispatcher.incidents.add(channel_id, alert, Promise.resolve(true))
      this.#earlier.set(alert.alert_id, alert)
    }
    this.#cancelEarlier = this.#env.timers.after(ms, () => {
      for (const alert of this.#earlier.values()) void this.#dispatcher.resolve(alert, null)
      this.#earlier.clear()
    })
  }

  /** Resolves all incidents. Used when they will not be remembered after this process stops. */
  async resolveAll(): Promise<void> {
    const alerts = this.#dispatcher.incidents.alerts()
    await Promise.all(alerts.map((alert) => this.#dispatcher.resolve(alert, null)))
  }

  /** Notification counts by outcome, since startup. */
  get outcomes(): Dispatcher['outcomes'] {
    return this.#dispatcher.outcomes
  }

  /** Aborts the deliveries in progress and stops all further notifications. */
  stop(): void {
    this.#isStopped = true
    this.#cancelEarlier()
    this.#escalations.stop()
    this.#aggregation.stop()
    this.#dispatcher.stop()
    this.#active.clear()
  }

  /** Whether an alert reaches a channel, and has all channels and the escalation of another. */
  reachesAllOf(alert: Alert, other: Alert): boolean {
    // Rules about severity are left out of the comparison, because a problem has only one.
    const [its, wanted] = [this.#route(alert), this.#route({ ...other, severity: alert.severity })]
    return (
      this.#dispatcher.reaches(this.#targetsOf(alert), alert) &&
      wanted.channels.every((channel) => its.channels.includes(channel)) &&
      (wanted.policy === null || wanted.policy === its.policy)
    )
  }

  /** Says for each channel that accepts a fired alert whether it has got it, or its aggregate. */
  arrivalsOf(alert: Alert): boolean[] {
    const ids = [alert.alert_id, this.#aggregation.sentAs(alert.alert_id)]
    return this.#dispatcher.arrivals(this.#targetsOf(alert), ids, alert.severity)
  }

  /**
   * Returns a text that is equal on two nodes if they would send an alert to the same people, now
   * and when it escalates. It is undefined if no channel accepts the alert now.
   */
  destinationOf(alert: Alert): string | undefined {
    const { policy } = this.#route(alert)
    const addressesOf = (ids: readonly string[]) =>
      this.#dispatcher.addressesOf(ids, alert.severity)
    const first = addressesOf(this.#targetsOf(alert))
    if (!this.#config.enabled || first.length === 0) return undefined
    const later = policy && [policy.default_channels, ...Object.values(policy.escalation_levels)]
    return hash('sha256', JSON.stringify([first, later?.map(addressesOf)])).slice(0, 16)
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.#active, this.#earlier])
  }

  /** Returns the channels that are notified of an alert immediately. */
  #targetsOf(alert: Alert): readonly string[] {
    const { channels, policy } = this.#route(alert)
    return policy === null
      ? channels
      : [...new Set([...channels, ...channelsOf(policy, 'immediate')])]
  }

  #fire(alert: Alert): void {
    const others = [...this.#active.values()]
    this.#active.set(alert.alert_id, alert)
    this.#earlier.delete(alert.alert_id)
    if (this.#active.size > ACTIVE_MAX) this.#end((others[0] as Alert).alert_id)
    const { policy } = this.#route(alert)
    const part = this.#aggregation.add(alert, others, (alert) => this.#targetsOf(alert))
    if (part !== undefined) {
      if (policy !== null && !this.#escalated.has(part)) {
        this.#escalated.add(part)
        this.#escalate(part.id, policy, (channels) => {
          const aggregate = part.record()
          this.#notifyOf(channels, aggregateAlert({ aggregate, resolved: false }), aggregate)
        })
      }
      return
    }
    const targets = this.#targetsOf(alert)
    if (targets.length === 0) {
      this.#throttledLog.log(`unrouted ${alert.metric_name}`, (more) =>
        this.#log.warn(`${unroutedText(alert)}${more}`),
      )
    }
    this.#notifyOf(targets, alert, null)
    if (policy !== null)
      this.#escalate(alert.alert_id, policy, (channels) => this.#notifyOf(channels, alert, null))
  }

  #escalate(
    subjectId: string,
    policy: EscalationPolicy,
    notify: (channels: readonly string[]) => void,
  ): void {
    const isScheduled = this.#escalations.schedule(subjectId, policy, (level, channels) => {
      this.#log.info(`Alert ${subjectId} escalates: level ${level} of policy ${policy.policy_id}`)
      notify(channels)
    })
    if (isScheduled) return
    this.#throttledLog.log('escalation', (more) =>
      this.#log.error(
        `Alert ${subjectId} will not escalate, because too many others do: acknowledge those that are looked after${more}`,
      ),
    )
  }

  #notifyOf(channels: readonly string[], alert: Alert, aggregate: AlertAggregate | null): void {
    for (const channel of channels) this.#dispatcher.trigger(channel, alert, aggregate)
  }

  #notifyAggregate(report: AggregateReport): void {
    const { news, aggregate, channels, resolved } = report
    const alert = aggregateAlert(report)
    if (news === 'closed')
      for (const channel of channels) this.#dispatcher.conclude(channel, alert, aggregate)
    else if (news !== 'settled') this.#notifyOf(channels, alert, aggregate)
    if (resolved) void this.#dispatcher.resolve(alert, aggregate)
  }

  /** Stops escalation and redelivery for an alert that was acknowledged, replaced or resolved. */
  #attend(alertId: string): void {
    this.#active.delete(alertId)
    this.#escalations.cancel(alertId)
    this.#dispatcher.attend(alertId)
    const attended = this.#aggregation.attend(alertId)
    if (attended === undefined) return
    this.#escalations.cancel(attended.id)
    this.#dispatcher.attend(attended.id)
    this.#escalated.delete(attended)
  }

  #end(alertId: string): void {
    this.#attend(alertId)
    this.#aggregation.resolve(alertId)
  }
}
