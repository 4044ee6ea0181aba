/**
 * Dispatches notifications to channels: checks whether the channel accepts the notification,
 * formats it, and records the outcome.
 *
 * Deliveries are independent, so a channel that hangs or fails does not affect the others.
 */

import type { Env, LogScope } from '../../../core/base/index.ts'
import {
  type AlertAggregate,
  type AlertBackend,
  type AlertBackendName,
  type AlertChannel,
  type AlertNotification,
  type AlertTemplate,
  DEFAULT_TEMPLATES,
  type DeliveryOutcome,
  logOncePer,
  type NotifierConfig,
  type OncePer,
  plainWording,
  refused,
  render,
  severityRank,
} from '../../../core/telemetry/index.ts'
import type { Alert, AlertSeverity } from '../../../core/wire/index.ts'
import type { Sending } from './alert-ledger.ts'
import { deliver } from './delivery.ts'
import { Incidents } from './incidents.ts'
import { createRateLimit, type RateLimit } from './rate-limit.ts'
import { createRedactor } from './redaction.ts'
import { Redelivery } from './redelivery.ts'

/** Maximum number of concurrent deliveries, including those waiting to retry. */
const UNDER_WAY_MAX = 1_000
/** Minimum interval between log messages about a failing channel. */
const FAILURE_LOG_MS = 60_000
const MESSAGE_CHARACTERS_MAX = 500
const NOTED_MAX = 1_000

interface Outlet {
  readonly channel: AlertChannel
  readonly limit: RateLimit
  readonly redact: (text: string) => string
  /** The ids of the alerts whose latest notification was dropped, or has failed for now. */
  readonly missed: Set<string>
  /** The ids of the alerts whose latest notification has arrived. */
  readonly arrived: Set<string>
}

export class Dispatcher {
  readonly incidents = new Incidents()
  /** Notification counts by outcome. */
  readonly outcomes = { sent: 0, failed: 0, rate_limited: 0 }
  readonly #env: Env
  readonly #backends: Readonly<Partial<Record<AlertBackendName, AlertBackend>>>
  readonly #node: string
  readonly #undelivered: (channelId: string, reason: string) => void
  readonly #log: LogScope
  readonly #outlets: Map<string, Outlet>
  readonly #templates: ReadonlyMap<string, AlertTemplate>
  readonly #failures: OncePer
  readonly #stopping = new AbortController()
  readonly #redelivery: Redelivery
  #underWay = 0

  constructor(
    env: Env,
    backends: Readonly<Partial<Record<AlertBackendName, AlertBackend>>>,
    config: NotifierConfig,
    node: string,
    undelivered: (channelId: string, reason: string) => void = () => {},
  ) {
    this.#env = env
    this.#backends = backends
    this.#node = node
    this.#undelivered = undelivered
    this.#log = env.log.scope('fabric.alerting')
    this.#outlets = new Map<string, Outlet>(
      config.channels.map((channel) => {
        const limit = createRateLimit(
          env.clock,
          channel.rate_limit_per_minute,
          config.rate_window_seconds * 1000,
        )
        const redact = createRedactor(channel.config)
        return [
          channel.channel_id,
          { channel, limit, redact, missed: new Set(), arrived: new Set() },
        ]
      }),
    )
    this.#templates = new Map(
      [...DEFAULT_TEMPLATES, ...config.templates].map((template) => [
        template.template_id,
        template,
      ]),
    )
    this.#failures = logOncePer({ clock: env.clock, intervalMs: FAILURE_LOG_MS })
    this.#redelivery = new Redelivery(env)
  }

  /** Sends a notification for an alert, if the channel accepts it. */
  trigger(channelId: string, alert: Alert, aggregate: AlertAggregate | null): void {
    const outlet = this.#admit(channelId, alert)
    if (outlet === undefined) return
    const notification = this.#format(outlet, 'trigger', alert, aggregate)
    if (!this.#sendsResolved(outlet)) {
      void this.#send(outlet, notification)
      return
    }
    const opens = (arrived: Promise<boolean>) => this.incidents.add(channelId, alert, arrived)
    opens(this.#send(outlet, notification, opens))
  }

  /**
   * Sends the closing notification of an aggregate. Backends that keep incidents are skipped, so
   * that no incident is opened.
   */
  conclude(channelId: string, alert: Alert, aggregate: AlertAggregate): void {
    const known = this.#outlets.get(channelId)
    if (known !== undefined && this.#backends[known.channel.backend]?.keepsIncidents === true)
      return
    // Such a channel learns of the end from `resolve`.
    if (alert.resolved && known?.channel.send_resolved) return
    const outlet = this.#admit(channelId, alert)
    if (outlet !== undefined)
      void this.#send(outlet, this.#format(outlet, 'trigger', alert, aggregate))
  }

  /**
   * Resolves the incidents that were opened for an alert. The promise resolves after the first
   * delivery round and never rejects.
   */
  async resolve(alert: Alert, aggregate: AlertAggregate | null): Promise<void> {
    const ended = aggregate === null ? endOf(alert) : { ...alert, resolved: true }
    const end = async (channelId: string, opened: Promise<boolean>): Promise<void> => {
      // Wait until the incident is open, or it would stay open forever. Resolving bypasses the rate
      // limit, because it only closes incidents that the limit let through.
      const isOpen = await opened
      const outlet = this.#outlets.get(channelId)
      if (!isOpen || outlet === undefined) return
      // The option may have been removed since the incident was stored.
      if (!this.#sendsResolved(outlet)) return this.incidents.resolved(channelId, alert)
      const ends = async (arrived: Promise<boolean>): Promise<void> => {
        if (await arrived) this.incidents.resolved(channelId, alert)
      }
      await ends(this.#send(outlet, this.#format(outlet, 'resolve', ended, aggregate), ends))
    }
    const opened = [...this.incidents.take(alert.alert_id)]
    await Promise.all(opened.map(([channelId, isOpen]) => end(channelId, isOpen)))
  }

  /**
   * Makes one delivery round, for a caller that keeps track of incidents and redeliveries itself.
   * Resolves with whether nothing is left to do, and never rejects.
   */
  async sendOnce(
    channelId: string,
    { action, alert }: Pick<Sending, 'action' | 'alert'>,
  ): Promise<boolean> {
    const isEnd = action === 'resolve'
    const outlet = isEnd ? this.#outlets.get(channelId) : this.#admit(channelId, alert)
    if (outlet === undefined) return false
    if (isEnd && !this.#sendsResolved(outlet)) return true
    const notification = this.#format(outlet, action, isEnd ? endOf(alert) : alert, null)
    return (await this.#attempt(outlet, notification)).success
  }

  /** Whether some of these channels accept an alert, and none of those has missed it. */
  reaches(channelIds: readonly string[], { alert_id: id, severity }: Alert): boolean {
    const outlets = this.#accepting(channelIds, severity)
    return outlets.length > 0 && !outlets.some(({ missed }) => missed.has(id))
  }

  /** Says for each channel that accepts a severity whether it has got one of these alerts. */
  arrivals(
    channelIds: readonly string[],
    ids: readonly string[],
    severity: AlertSeverity,
  ): boolean[] {
    return this.#accepting(channelIds, severity).map(({ arrived }) =>
      ids.some((id) => arrived.has(id)),
    )
  }

  /**
   * Says where those of these channels lead that accept a severity. It has secrets, apart from
   * passwords, which could be guessed from a hash.
   */
  addressesOf(channelIds: readonly string[], severity: AlertSeverity): unknown[] {
    return this.#accepting(channelIds, severity).map(({ channel: { backend, config } }) => [
      backend,
      { ...config, password: undefined },
    ])
  }

  /** Cancels pending redeliveries of an alert that was acknowledged or resolved. */
  attend(alertId: string): void {
    this.#redelivery.forget(alertId)
  }

  stop(): void {
    this.#stopping.abort()
    this.#redelivery.stop()
  }

  #accepting(channelIds: readonly string[], severity: AlertSeverity): Outlet[] {
    return channelIds
      .flatMap((channelId) => this.#outlets.get(channelId) ?? [])
      .filter(({ channel }) => filterReason(channel, severity) === null)
  }

  #sendsResolved({ channel }: Outlet): boolean {
    return (
      channel.send_resolved === true || this.#backends[channel.backend]?.keepsIncidents === true
    )
  }

  /**
   * Returns why a channel rejects a notification now, or null if it accepts it. An accepted
   * notification counts against the rate limit.
   */
  #refusal(outlet: Outlet | undefined, severity: AlertSeverity): string | null {
    if (outlet === undefined) return 'there is no such channel'
    const filtered = filterReason(outlet.channel, severity)
    if (filtered !== null) return filtered
    if (this.#underWay >= UNDER_WAY_MAX) return `${UNDER_WAY_MAX} deliveries are under way`
    return outlet.limit.tryPass() ? null : RATE_LIMITED
  }

  #admit(channelId: string, alert: Alert): Outlet | undefined {
    const outlet = this.#outlets.get(channelId)
    const reason = this.#refusal(outlet, alert.severity)
    if (outlet !== undefined) note(outlet.missed, alert, reason !== null)
    outlet?.arrived.delete(alert.alert_id)
    if (reason === null) return outlet
    if (reason === RATE_LIMITED) this.outcomes.rate_limited++
    if (this.#log.debugOn)
      this.#log.debug(`Alert ${alert.alert_id} is not sent to channel ${channelId}: ${reason}`)
    return undefined
  }

  #format(
    outlet: Outlet,
    action: AlertNotification['action'],
    alert: Alert,
    aggregate: AlertAggregate | null,
  ): AlertNotification {
    const { channel_id, backend, template_name } = outlet.channel
    const template = this.#templates.get(template_name ?? `default_${backend}`)
    const wording =
      template === undefined
        ? plainWording(backend, alert, this.#node)
        : render(template, alert, this.#node)
    return {
      channel_id,
      node: this.#node,
      action,
      alert,
      aggregate,
      ...wording,
      ...(action === 'resolve' && { subject: `Resolved: ${wording.subject}` }),
      templated: template !== undefined,
    }
  }

  /**
   * Sends a notification and schedules redelivery after a transient failure. Resolves with whether
   * it was delivered in the first round, and never rejects.
   * @param onLaterRound Called at the start of each later round, with a promise of whether that
   *   round succeeds.
   */
  async #send(
    outlet: Outlet,
    notification: AlertNotification,
    onLaterRound: (arrived: Promise<boolean>) => void = () => {},
  ): Promise<boolean> {
    const attempted = this.#redelivery.begin(notification.alert.alert_id, outlet.channel.channel_id)
    const followUp = (outcome: DeliveryOutcome): void => {
      if (outcome.success || !outcome.retriable || this.#stopping.signal.aborted) {
        this.#redelivery.end(attempted)
        return
      }
      this.#redelivery.postpone(attempted, async () => {
        if (this.#underWay >= UNDER_WAY_MAX) return followUp(outcome)
        const later = this.#attempt(outlet, notification)
        onLaterRound(later.then(({ success }) => success))
        followUp(await later)
      })
    }
    const outcome = await this.#attempt(outlet, notification)
    followUp(outcome)
    return outcome.success
  }

  /** Runs one delivery round, which consists of several attempts within seconds. */
  async #attempt(outlet: Outlet, notification: AlertNotification): Promise<DeliveryOutcome> {
    const { channel } = outlet
    this.#underWay++
    const backend = this.#backends[channel.backend] ?? absent(channel.backend)
    const { outcome, retryCount } = await deliver(
      this.#env,
      backend,
      notification,
      channel.config,
      this.#stopping.signal,
    )
    this.#underWay--
    if (notification.action === 'trigger') {
      note(outlet.missed, notification.alert, !outcome.success && outcome.retriable)
      note(outlet.arrived, notification.alert, outcome.success)
    }
    this.outcomes[outcome.success ? 'sent' : 'failed']++
    this.#report(outlet, notification.alert.alert_id, outcome, retryCount)
    return outcome
  }

  #report(
    { channel, redact }: Outlet,
    alertId: string,
    outcome: DeliveryOutcome,
    retries: number,
  ): void {
    const { code, message, success } = outcome
    const { channel_id } = channel
    if (success) {
      if (this.#log.debugOn)
        this.#log.debug(
          `Alert ${alertId} was sent to channel ${channel_id} after ${retries} retries`,
        )
      return
    }
    const answered = code === null ? '' : ` (${code})`
    const reason =
      message === null ? 'no reason given' : redact(message).slice(0, MESSAGE_CHARACTERS_MAX)
    this.#undelivered(channel_id, `${reason}${answered}`)
    this.#failures.log(channel_id, (more) =>
      this.#log.error(
        `Alert ${alertId} could not be sent to channel ${channel_id}${answered}: ${reason}${more}`,
      ),
    )
  }
}

const RATE_LIMITED = 'the channel is over its rate limit'

/** Returns why the settings of a channel exclude an alert, or null if they do not. */
function filterReason(channel: AlertChannel, severity: AlertSeverity): string | null {
  const { enabled, min_severity: least } = channel
  if (!enabled) return 'the channel is disabled'
  return severityRank(severity) < severityRank(least) ? `${severity} is below ${least}` : null
}

function endOf(alert: Alert): Alert {
  return { ...alert, message: `Resolved: ${alert.message}`, resolved: true }
}

function note(ids: Set<string>, { alert_id: id }: Alert, isAmong: boolean): void {
  ids.delete(id)
  if (isAmong) ids.add(id)
  const [oldest] = ids
  if (ids.size > NOTED_MAX) ids.delete(oldest as string)
}

function absent(name: AlertBackendName): AlertBackend {
  return { send: () => Promise.resolve(refused(`there is no ${name} backend in this process`)) }
}
