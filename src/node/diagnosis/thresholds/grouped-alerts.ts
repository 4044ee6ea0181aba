/**
 * Passes one alert of a problem on to the notifier, and another only if the problem gets worse.
 *
 * One fault raises many alerts. A rule sees its dead letters before a detector finds their cause,
 * the error rate crosses three thresholds, and the dead letters outlast the cause. An alert that
 * has been sent therefore *covers* the later alerts of its problem, and stays open until all of
 * them have ended. Like an inhibited alert of Alertmanager, an alert is sent once nothing covers
 * it. Among the nodes of a fabric, the one that gets the claim sends (page-claims.ts).
 */
import type { Clock } from '../../../core/base/index.ts'
import {
  type AlertEvent,
  type AlertHistoryRecord,
  bareAlert,
  isAlertMetric,
  problemOfAlert,
  severityRank,
} from '../../../core/telemetry/index.ts'
import type { Alert } from '../../../core/wire/index.ts'
import type { Alerts, Notifier, ProblemBook } from '../../../observe/diagnosis/index.ts'
import type { PageClaim, PageClaims } from './page-claims.ts'

interface GroupedAlertsDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly alerts: Pick<Alerts, 'live'>
  readonly notifier: Pick<Notifier, 'arrivalsOf' | 'destinationOf' | 'handle' | 'reachesAllOf'>
  readonly claims: Pick<PageClaims, 'claim'>
  readonly problems: Pick<ProblemBook, 'faultIdsOf' | 'find' | 'problemOf'>
  isSilenced(alert: AlertHistoryRecord): boolean
}

interface Unsent {
  dueMs: number
  /** It is false for the successor of an alert while a silence holds that back. */
  readonly hasFired: boolean
  explainedUntilMs: number
}

interface Sent {
  readonly alert: Alert
  root: string | undefined
  /** When each fault was last a part of its problem, in monotonic ms. */
  readonly faults: Map<string, number>
  /** The ids of the alerts that stand for its problem now. */
  covered: readonly string[]
  /** Whether its escalation has been stopped. */
  isAttended: boolean
  /** Whether the alert itself has ended, so that it is open only for those that it covers. */
  hasEnded: boolean
  readonly isTakeover: boolean
}

/** The detectors need up to this long to find the problem behind a metric. */
const THRESHOLD_WAIT_MS = 60_000
/** After this time, the list of problems knows to which of them a new alert belongs. */
const LOST_NODE_WAIT_MS = 1_000
/** A metric covers five minutes, so it stays explained for this long after its problem. */
const EXPLAINED_MS = 360_000
/** The end of an incident gets this much time to arrive before the incident is opened again. */
const REOPEN_MS = 5_000
/** A problem that ends may fall apart, or be absent, for this long before its rest is listed. */
const LINGER_MS = 30_000
/** Beyond this number, the oldest sent alert is treated as resolved. */
const SENT_MAX = 1_000

export class GroupedAlerts {
  readonly #deps: GroupedAlertsDeps
  /** The firing alerts that the notifier has not seen, by id. */
  readonly #unsent = new Map<string, Unsent>()
  readonly #sent = new Map<string, Sent>()

  constructor(deps: GroupedAlertsDeps) {
    this.#deps = deps
  }

  handle(event: AlertEvent): void {
    const { alert, type } = event
    const { alert_id: id, replaced_by: successor } = alert
    const isThreshold = isAlertMetric(alert.metric_name)
    const known = this.#unsent.get(id)
    const nowMs = this.#deps.clock.monotonic()
    this.#unsent.delete(id)
    const own = this.#sent.get(id)
    if (own !== undefined && type === 'resolved') own.hasEnded = true
    if (type === 'fired') {
      const mustWait = isThreshold && alert.replaces === undefined
      const otherWaitMs = isOfLostNode(alert) ? LOST_NODE_WAIT_MS : 0
      const dueMs = nowMs + (mustWait ? THRESHOLD_WAIT_MS : otherWaitMs)
      this.#unsent.set(id, { dueMs, explainedUntilMs: 0, ...known, hasFired: true })
    } else if (type === 'acknowledged') {
      for (const sent of this.#sentAbout(alert)) this.#attend(sent)
    } else if (known !== undefined && successor !== undefined) {
      this.#unsent.set(successor, { ...known, hasFired: false })
    }
  }

  /** Called every few seconds. */
  review(): void {
    const live = this.#deps.alerts.live()
    const faults = new Map(live.map((alert) => [alert, this.#faultsOf(alert)]))
    for (const sent of this.#sent.values()) this.#follow(sent, faults)
    const held = [...this.#sent.values()]
      .filter((sent) => this.#mayHold(sent))
      .flatMap(
        ({ alert, faults, root = '' }) =>
          this.#claimOf(alert, [root, ...faults.keys()], true) ?? [],
      )
    const wanted: PageClaim[] = []
    for (const [alert, its] of faults) {
      if (!this.#isDue(alert, live)) continue
      const claim = this.#claimOf(alert, its, false)
      if (claim === undefined) this.#send(alert, its)
      else wanted.push(claim)
    }
    this.#deps.claims.claim([...held, ...wanted], (id, isTakeover) =>
      this.#sendIfDue(id, isTakeover),
    )
  }

  /** Whether this node has sent the problem of an alert, and so also sends what follows from it. */
  hasSentProblemOf(alert: Alert): boolean {
    return this.#sentAbout(alert).length > 0
  }

  /** A channel that two nodes cannot reach is broken, and no reason to page the others again. */
  #mayHold({ alert, isTakeover }: Sent): boolean {
    const arrivals = this.#deps.notifier.arrivalsOf(alert)
    return isTakeover ? arrivals.includes(true) : !arrivals.includes(false)
  }

  #claimOf(alert: Alert, faults: readonly string[], isSent: boolean): PageClaim | undefined {
    // A threshold is about the figures of one node, so no other can send it in its place.
    if (isAlertMetric(alert.metric_name)) return undefined
    const destination = this.#deps.notifier.destinationOf(alert)
    return destination === undefined
      ? undefined
      : { id: alert.alert_id, destination, faults, is_sent: isSent }
  }

  #sendIfDue(id: string, isTakeover: boolean): void {
    const live = this.#deps.alerts.live()
    const alert = live.find(({ alert_id }) => alert_id === id)
    if (alert !== undefined && this.#isDue(alert, live))
      this.#send(alert, this.#faultsOf(alert), { isTakeover })
  }

  /** Finds the alerts that now stand for the problem of a sent one, and ends it if none does. */
  #follow(sent: Sent, live: ReadonlyMap<AlertHistoryRecord, readonly string[]>): void {
    const nowMs = this.#deps.clock.monotonic()
    const whole = [...live].find(([, faults]) => faults.some((one) => one === sent.root))
    const heirs = [...live].filter(
      ([alert, [root = '']]) => alert === whole?.[0] || sent.faults.has(root),
    )
    sent.root = whole?.[1][0] ?? sent.root
    sent.covered = heirs.map(([alert]) => alert.alert_id)
    // A consequence that stays apart while the root lasts expires, and is then sent by itself.
    for (const [, faults] of whole ? [whole] : heirs)
      for (const fault of faults) sent.faults.set(fault, nowMs)
    for (const [fault, seenMs] of sent.faults)
      if (nowMs - seenMs >= LINGER_MS) sent.faults.delete(fault)
    const isUrgent = heirs.some(
      ([one]) => this.#needsAttention(one) && this.#isAsSevere(one, sent.alert),
    )
    if (heirs.length > 0 && !isUrgent) this.#attend(sent)
    if (sent.faults.size === 0 || this.#sent.size > SENT_MAX) this.#end(sent)
  }

  /** The alert about a lost node has a fixed severity, which that of its problem can exceed. */
  #isAsSevere(alert: Alert, other: Alert): boolean {
    const { problems } = this.#deps
    if (!isOfLostNode(alert)) return rise(other, alert) >= 0
    // Its problem is not listed for some seconds after a cause has ended.
    const { severity = 'critical' } = problems.find(problems.problemOf(alert.alert_id) ?? '') ?? {}
    return rise(other, alert) >= 0 || severity === 'critical'
  }

  #needsAttention(alert: AlertHistoryRecord): boolean {
    return alert.state === 'firing' && !this.#deps.isSilenced(alert)
  }

  #end(sent: Sent): void {
    this.#sent.delete(sent.alert.alert_id)
    this.#deps.notifier.handle({ type: 'resolved', alert: sent.alert })
  }

  #isDue(alert: AlertHistoryRecord, live: readonly Alert[]): boolean {
    const { clock, notifier, problems } = this.#deps
    const unsent = this.#unsent.get(alert.alert_id)
    if (!unsent?.hasFired || !this.#needsAttention(alert)) return false
    const isOfProblem = problemOfAlert(alert.alert_id) !== undefined
    const problem = isOfProblem ? null : problems.problemOf(alert.alert_id)
    if (problem !== null) {
      const isExplained = live.some(
        (one) =>
          !isAlertMetric(one.metric_name) &&
          !(isOfLostNode(alert) && rise(alert, one) <= 0) &&
          (problemOfAlert(one.alert_id) ?? problems.problemOf(one.alert_id)) === problem &&
          notifier.reachesAllOf(one, alert),
      )
      unsent.explainedUntilMs = isExplained ? clock.monotonic() + EXPLAINED_MS : 0
    }
    if (clock.monotonic() < Math.max(unsent.dueMs, unsent.explainedUntilMs)) return false
    // An alert that no longer escalates cannot stand for one that is as severe.
    return !this.#sentAbout(alert).some(
      (sent) =>
        rise(sent.alert, alert) < (sent.isAttended ? 0 : 1) &&
        notifier.reachesAllOf(sent.alert, alert),
    )
  }

  #send(record: Alert, faultIds: readonly string[], { isTakeover = false } = {}): void {
    const alert = bareAlert(record)
    const { alert_id: id } = alert
    for (const earlier of this.#sentAbout(alert))
      if (rise(earlier.alert, alert) > 0) this.#attend(earlier)
    const seenMs = this.#deps.clock.monotonic()
    const [open, unsent] = [this.#sent.get(id), this.#unsent.get(id)]
    // PagerDuty would add a relapse to the open incident with the same id, and would not page.
    if (open?.hasEnded && unsent !== undefined) {
      this.#end(open)
      unsent.dueMs = seenMs + REOPEN_MS
      return
    }
    this.#unsent.delete(id)
    const faults = new Map(faultIds.map((fault) => [fault, seenMs]))
    this.#sent.set(id, {
      alert,
      root: faultIds[0],
      faults,
      covered: [id],
      isAttended: false,
      hasEnded: false,
      isTakeover,
    })
    this.#deps.notifier.handle({ type: 'fired', alert })
  }

  #attend(sent: Sent): void {
    if (!sent.isAttended) this.#deps.notifier.handle({ type: 'acknowledged', alert: sent.alert })
    sent.isAttended = true
  }

  #sentAbout({ alert_id: id }: Alert): Sent[] {
    return [...this.#sent.values()].filter(({ covered }) => covered.includes(id))
  }

  #faultsOf({ alert_id: id, cluster_id: cluster, metric_name: metric }: Alert): readonly string[] {
    const { problems } = this.#deps
    if (isAlertMetric(metric)) return [`${metric} ${cluster}`]
    const problem = problemOfAlert(id)
    if (problem !== undefined) return problems.faultIdsOf(problem)
    return [...problems.faultIdsOf(problems.problemOf(id) ?? ''), id]
  }
}

function isOfLostNode({ alert_id: id, metric_name: metric }: Alert): boolean {
  return metric === 'peer_vanished' && problemOfAlert(id) === undefined
}

function rise(from: Alert, to: Alert): number {
  return severityRank(to.severity) - severityRank(from.severity)
}
