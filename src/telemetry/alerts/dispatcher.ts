/**
 * From "this channel should hear of it" to a delivery: may it, how is it worded, and what came of
 * it.
 *
 * Each delivery runs by itself. One channel that hangs or fails is a failed delivery of that
 * channel and nothing to the others.
 */

import type { Env, LogScope } from '../../base/index.ts'
import type { Alert, AlertSeverity } from '../../wire/index.ts'
import { logOncePer, type OncePer } from '../once-per.ts'
import { deliver } from './delivery.ts'
import { Incidents } from './incidents.ts'
import {
  type AlertAggregate,
  type AlertBackend,
  type AlertBackendName,
  type AlertChannel,
  type AlertNotification,
  type AlertTemplate,
  type DeliveryOutcome,
  type NotifierConfig,
  refused,
} from './notification.ts'
import { createRateLimit, type RateLimit } from './rate-limit.ts'
import { severityRank } from './records.ts'
import { createRedactor } from './redaction.ts'
import { Redelivery } from './redelivery.ts'
import { DEFAULT_TEMPLATES, plainWording, render } from './template.ts'

/** Deliveries under way at once, retries and their pauses included. */
const UNDER_WAY_MAX = 1_000
/** How often the log says that a channel fails. */
const FAILURE_LOG_MS = 60_000
const MESSAGE_CHARACTERS_MAX = 500

interface Outlet {
  readonly channel: AlertChannel
  readonly limit: RateLimit
  readonly redact: (text: string) => string
}

export class Dispatcher {
  readonly incidents = new Incidents()
  /** Notifications by what became of them. */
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
        return [channel.channel_id, { channel, limit, redact: createRedactor(channel.config) }]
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

  /** Sends word of an alert if the channel takes it. */
  trigger(channelId: string, alert: Alert, aggregate: AlertAggregate | null): void {
    const outlet = this.#admit(channelId, alert)
    if (outlet === undefined) return
    const notification = this.#word(outlet, 'trigger', alert, aggregate)
    if (this.#backends[outlet.channel.backend]?.keepsIncidents !== true) {
      void this.#send(outlet, notification)
      return
    }
    const opens = (arrived: Promise<boolean>) => this.incidents.add(channelId, alert, arrived)
    opens(this.#send(outlet, notification, opens))
  }

  /** Sends a last word, which opens no incident. */
  conclude(channelId: string, alert: Alert, aggregate: AlertAggregate): void {
    const known = this.#outlets.get(channelId)
    if (known !== undefined && this.#backends[known.channel.backend]?.keepsIncidents === true)
      return
    const outlet = this.#admit(channelId, alert)
    if (outlet !== undefined)
      void this.#send(outlet, this.#word(outlet, 'trigger', alert, aggregate))
  }

  /**
   * Ends the incidents that were opened for an alert. Resolves after the first round, never
   * rejects.
   */
  async resolve(alert: Alert, aggregate: AlertAggregate | null): Promise<void> {
    const end = async (channelId: string, opened: Promise<boolean>): Promise<void> => {
      // Not before the incident is open, or it would stay open for ever. Past the rate limit: it
      // ends what the limit let through.
      const isOpen = await opened
      const outlet = this.#outlets.get(channelId)
      if (!isOpen || outlet === undefined) return
      const ends = async (arrived: Promise<boolean>): Promise<void> => {
        if (await arrived) this.incidents.resolved(channelId, alert)
      }
      await ends(this.#send(outlet, this.#word(outlet, 'resolve', alert, aggregate), ends))
    }
    const opened = [...this.incidents.take(alert.alert_id)]
    await Promise.all(opened.map(([channelId, isOpen]) => end(channelId, isOpen)))
  }

  /** Somebody looks after the alert, or it is over: what did not arrive yet is not sent again. */
  attend(alertId: string): void {
    this.#redelivery.forget(alertId)
  }

  stop(): void {
    this.#stopping.abort()
    this.#redelivery.stop()
  }

  /** Why a channel does not take a notification now; null when it does, and that is counted. */
  #refusal(outlet: Outlet | undefined, severity: AlertSeverity): string | null {
    if (outlet === undefined) return 'there is no such channel'
    const { enabled, min_severity } = outlet.channel
    if (!enabled) return 'the channel is disabled'
    if (severityRank(severity) < severityRank(min_severity))
      return `${severity} is below ${min_severity}`
    if (this.#underWay >= UNDER_WAY_MAX) return `${UNDER_WAY_MAX} deliveries are under way`
    return outlet.limit.tryPass() ? null : RATE_LIMITED
  }

  #admit(channelId: string, alert: Alert): Outlet | undefined {
    const outlet = this.#outlets.get(channelId)
    const reason = this.#refusal(outlet, alert.severity)
    if (reason === null) return outlet
    if (reason === RATE_LIMITED) this.outcomes.rate_limited++
    if (this.#log.debugOn)
      this.#log.debug(`Alert ${alert.alert_id} is not sent to channel ${channelId}: ${reason}`)
    return undefined
  }

  #word(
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
      templated: template !== undefined,
    }
  }

  /**
   * Resolves with whether it arrived in the first round; never rejects.
   * @param onLaterRound called as each later round begins, with whether it arrives in that one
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

  /** One round: several tries within seconds. */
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

function absent(name: AlertBackendName): AlertBackend {
  return { send: () => Promise.resolve(refused(`there is no ${name} backend in this process`)) }
}
