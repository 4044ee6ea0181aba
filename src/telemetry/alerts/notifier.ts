/**
 * The notifier: sends alerts to people.
 *
 * It sends a new alert by itself or as part of an aggregate (aggregation.ts), to the channels that
 * its rules name (routing.ts). Channels have a rate limit each, and work in parallel and
 * independently (delivery.ts). If nobody reacts, it notifies more people (escalation.ts).
 *
 * It does no I/O: how a notification gets to Slack is a backend's business, and backends are handed
 * in. Channel configs hold secrets and never leave it other than to their backend.
 *
 * @example
 * const notifier = new Notifier(env, backends, readNotifierConfig(document))
 * alerts.subscribe('notifier', (event) => notifier.handle(event))
 */

import type { Cancel, Env, LogScope } from '../../base/index.ts'
import type { Alert } from '../../wire/index.ts'
import { logOncePer, type OncePer } from '../once-per.ts'
import { aggregateAlert } from './aggregate-alert.ts'
import { type Aggregated, type AggregateReport, Aggregation } from './aggregation.ts'
import { Dispatcher } from './dispatcher.ts'
import { channelsOf, createEscalations, type Escalations } from './escalation.ts'
import type { Incident, Incidents } from './incidents.ts'
import {
  type AlertAggregate,
  type AlertBackend,
  type AlertBackendName,
  DEFAULT_NOTIFIER_CONFIG,
  type EscalationPolicy,
  type NotifierConfig,
} from './notification.ts'
import { type AlertEvent, bareAlert } from './records.ts'
import { createRouter, type Router } from './routing.ts'

/** Alerts remembered at once; one more, and the oldest is treated as resolved. */
const ACTIVE_MAX = 10_000
/** How often the log repeats what is wrong with the rules or the load. */
const COMPLAINT_LOG_MS = 3_600_000

export class Notifier {
  readonly #env: Env
  readonly #config: NotifierConfig
  readonly #log: LogScope
  readonly #route: Router
  readonly #dispatcher: Dispatcher
  readonly #escalations: Escalations
  readonly #aggregation: Aggregation
  readonly #complaints: OncePer
  /** Neither acknowledged nor resolved. */
  readonly #active = new Map<string, Alert>()
  /** Aggregates whose escalation has begun. */
  readonly #escalated = new WeakSet<Aggregated>()
  /** Alerts with incidents of an earlier run that have not fired again. */
  readonly #earlier = new Map<string, Alert>()
  #cancelEarlier: Cancel = () => {}
  #isStopped = false

  /**
   * @param node URL of the node whose alerts these are
   * @param undelivered called for each notification that did not arrive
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
    this.#complaints = logOncePer({ clock: env.clock, intervalMs: COMPLAINT_LOG_MS })
  }

  /** Takes one event of the alerts' life and returns at once. */
  handle({ type, alert }: AlertEvent): void {
    if (!this.#config.enabled || this.#isStopped) return
    const bare = bareAlert(alert)
    if (type === 'resolved') {
      // An alert that merely changed its band stays part of its aggregate, until the one that took
      // its place is known.
      if (alert.replaced_by === undefined) this.#end(alert.alert_id)
      else this.#attend(alert.alert_id)
      void this.#dispatcher.resolve(bare, null)
      return
    }
    if (alert.replaces !== undefined) this.#aggregation.supersede(alert.replaces, alert.alert_id)
    if (type === 'fired') this.#fire(bare)
    else this.#attend(alert.alert_id)
  }

  /** Incidents that are open at others. */
  get incidents(): Pick<Incidents, 'observe'> {
    return this.#dispatcher.incidents
  }

  /**
   * Takes back the incidents of an earlier run. Those whose alert has not fired again by then are
   * resolved.
   * @param ms after which a cause that lasts has shown again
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

  /** Resolves all incidents, because nobody will know of them after this run. */
  async resolveAll(): Promise<void> {
    const alerts = this.#dispatcher.incidents.alerts()
    await Promise.all(alerts.map((alert) => this.#dispatcher.resolve(alert, null)))
  }

  /** Notifications by what became of them, since the start. */
  get outcomes(): Dispatcher['outcomes'] {
    return this.#dispatcher.outcomes
  }

  /** Ends what is under way; nothing is sent any more. */
  stop(): void {
    this.#isStopped = true
    this.#cancelEarlier()
    this.#escalations.stop()
    this.#aggregation.stop()
    this.#dispatcher.stop()
    this.#active.clear()
  }

  /** Where an alert goes at once. */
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
      this.#complaints.log(`unrouted ${alert.metric_name}`, (more) =>
        this.#log.warn(
          `No routing rule sends alert ${alert.alert_id} anywhere: add a rule that matches it${more}`,
        ),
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
    this.#complaints.log('escalation', (more) =>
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

  /** Somebody reacted, or there is no need to any more. */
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
