/**
 * Shows problems and crossed thresholds as alerts, for the alert routes and the notifier.
 *
 * This class decides nothing, and nothing that finds or lists problems reads it. It is told the
 * present state of each cause, and turns the differences into events and a history.
 *
 * @example
 * thresholds.observe((key, now) => alerts.show(key, now))
 * book.observe((problem) => alerts.showProblem(problem, clusterId))
 * alerts.subscribe('notifier', (event) => notifier.handle(event))
 */

import { BoundedQueue, type Env, type LogScope } from '../../../core/base/index.ts'
import type { ErasedErrors } from '../../../core/telemetry/index.ts'
import {
  type AlertCause,
  type AlertEvent,
  type AlertHistoryRecord,
  bareAlert,
  problemAlertId,
  problemOfAlert,
} from '../../../core/telemetry/index.ts'
import { type Alert, headlineOf, type Problem } from '../../../core/wire/index.ts'
import { type AlertFeed, type AlertSubscriber, createAlertFeed } from './feed.ts'

const HISTORY_MAX = 1_000

type Entry = { -readonly [K in keyof AlertHistoryRecord]: AlertHistoryRecord[K] }

export class Alerts {
  readonly #clock: Env['clock']
  readonly #log: LogScope
  readonly #feed: AlertFeed
  /** The firing and acknowledged alerts by the key of their cause, oldest first. */
  readonly #live = new Map<string, Entry>()
  readonly #history = new BoundedQueue<Entry>(HISTORY_MAX)

  constructor({ clock, log, timers }: Env) {
    this.#clock = clock
    this.#log = log.scope('fabric.alerting')
    this.#feed = createAlertFeed({ timers, log: this.#log })
  }

  showProblem(problem: Problem, clusterId: string): void {
    const { acknowledged, id } = problem
    const now = this.#clock.wall()
    const cause = causeOf(problem, clusterId, now)
    if (cause === undefined || this.#live.get(id)?.alert_id !== cause.alert_id)
      this.show(id, undefined)
    if (cause === undefined) return
    // The log and the events also show a problem that is acknowledged when this node learns of it.
    if (!this.#live.has(id)) this.show(id, cause)
    this.show(id, acknowledged ? { ...cause, acknowledged: { ...acknowledged, at: now } } : cause)
  }

  /** @param cause Undefined once it is over. If its id has changed, its alert is replaced. */
  show(key: string, cause: AlertCause | undefined): void {
    const shown = this.#live.get(key)
    if (shown !== undefined && shown.alert_id === cause?.alert_id) {
      this.#update(shown, cause)
      return
    }
    this.#live.delete(key)
    if (shown !== undefined) this.#resolve(shown, cause?.alert_id)
    if (cause !== undefined) this.#live.set(key, this.#begin(cause, shown?.alert_id))
  }

  /** Returns the alerts that need attention, oldest first. */
  active(): readonly Alert[] {
    return [...this.#live.values()].filter(({ state }) => state === 'firing').map(bareAlert)
  }

  /** Returns the firing and acknowledged alerts, oldest first. */
  live(): readonly AlertHistoryRecord[] {
    return [...this.#live.values()].map((entry) => ({ ...entry }))
  }

  /** Returns the latest alerts in any state, newest last. */
  history(): readonly AlertHistoryRecord[] {
    return [...this.#history].map((entry) => ({ ...entry }))
  }

  /**
   * Calls `subscriber` with every future event, never synchronously. Returns a function that
   * unsubscribes.
   */
  subscribe(name: string, subscriber: AlertSubscriber): () => void {
    return this.#feed.subscribe(name, subscriber)
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn([this.#live, [...this.#history]])
  }

  snapshot() {
    return { history_size: this.#history.length, history_max: HISTORY_MAX }
  }

  stop(): void {
    this.#feed.stop()
  }

  #begin(cause: AlertCause, replaces?: string): Entry {
    const { acknowledged } = cause
    const entry: Entry = {
      ...alertOf(cause),
      state: 'firing',
      ...(replaces !== undefined && { replaces }),
      ...(acknowledged && acknowledgedFields(acknowledged)),
    }
    this.#history.push(entry)
    if (!acknowledged) this.#logFired(entry)
    this.#publish(acknowledged ? 'acknowledged' : 'fired', entry)
    return entry
  }

  #update(entry: Entry, cause: AlertCause): void {
    const { acknowledged, alert_id: id, current_value, message, threshold_value } = cause
    Object.assign(entry, { current_value, threshold_value, message })
    if (acknowledged && entry.state === 'firing') {
      Object.assign(entry, acknowledgedFields(acknowledged))
      this.#log.info(`Alert ${id} acknowledged by ${acknowledged.by}`)
      this.#publish('acknowledged', entry)
    } else if (!acknowledged && entry.state === 'acknowledged') {
      delete entry.acknowledged_note
      Object.assign(entry, { state: 'firing', acknowledged_at: null, acknowledged_by: null })
      this.#log.info(`The acknowledgement of alert ${id} was withdrawn`)
      this.#publish('fired', entry)
    }
  }

  #resolve(entry: Entry, successor: string | undefined): void {
    const now = this.#clock.wall()
    if (successor !== undefined) entry.replaced_by = successor
    Object.assign(entry, { resolved: true, state: 'resolved', resolved_at: now })
    const outcome = successor === undefined ? 'resolved' : `replaced by ${successor}`
    this.#log.info(
      `Alert ${entry.alert_id} ${outcome} after ${Math.round(now - entry.timestamp)} s`,
    )
    this.#publish('resolved', entry)
  }

  #logFired({ alert_id: id, message, severity }: Entry): void {
    const line = `ALERT [${severity.toUpperCase()}]: ${message}`
    // Every node lists the problems of the whole fabric, and they should not all log an error.
    if (problemOfAlert(id) !== undefined) this.#log.info(line)
    else if (severity === 'warning') this.#log.warn(line)
    else if (severity === 'error') this.#log.error(line)
    else this.#log.critical(line)
  }

  #publish(type: AlertEvent['type'], entry: Entry): void {
    this.#feed.publish({ type, alert: { ...entry } })
  }
}

/** Returns the alert that a problem raises now, unless it raises none. */
export function alertOfProblem(
  problem: Problem,
  clusterId: string,
  now: number,
): Alert | undefined {
  const cause = causeOf(problem, clusterId, now)
  return cause && alertOf(cause)
}

/** The metric of a problem's alert is the problem's code, which routing rules can match. */
function causeOf(problem: Problem, clusterId: string, now: number): AlertCause | undefined {
  const { code, impact, nodes, remedy, severity, until } = problem
  // The alert about a lost node has a fixed severity, and does not say what users lose.
  const hasOtherAlert =
    code === 'alert_active' || (code === 'peer_vanished' && impact === undefined)
  if (until !== null || severity === 'info' || hasOtherAlert) return undefined
  return {
    alert_id: problemAlertId(problem),
    severity,
    metric: code,
    cluster_id: clusterId,
    node_id: nodes.length === 1 ? (nodes[0] ?? null) : null,
    current_value: 1,
    threshold_value: 1,
    message: `${headlineOf(problem)} ${remedy}`.trim(),
    since: now,
  }
}

function alertOf({ acknowledged: _, metric, since, ...cause }: AlertCause): Alert {
  return { ...cause, metric_name: metric, timestamp: since, resolved: false }
}

function acknowledgedFields({ at, by, note }: NonNullable<AlertCause['acknowledged']>) {
  return {
    state: 'acknowledged',
    acknowledged_at: at,
    acknowledged_by: by,
    ...(note !== undefined && { acknowledged_note: note }),
  } as const
}
