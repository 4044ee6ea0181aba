/**
 * Monitors the links to other clusters, and steers calls away from slow clusters. Each recovery
 * step is logged, counted and kept for explanations. The dialling, probing and rerouting are done
 * by the usual parts of the fabric.
 */

import type { FabricHost, FabricPart, System, SystemHost } from '../../cluster/contract/index.ts'
import type { Cancel, Clock, LogScope, Timers } from '../../core/base/index.ts'
import { logOncePer } from '../../core/telemetry/index.ts'
import { explainRecovery } from './explain.ts'
import {
  HEALTHY,
  isDoubtful,
  isUsable,
  type Judgement,
  judge,
  type SeenNode,
  type Strategy,
} from './judgement.ts'
import { recoveryRows } from './page.ts'
import type { ClusterTrouble, NodeRecovery, Recovery, RecoveryStep } from './recovery.ts'
import { Sightings } from './sightings.ts'
import { WayCheck } from './way-check.ts'

/**
 * The review interval while all clusters are healthy. It can be long, because a lost link triggers
 * a review itself.
 */
const REVIEW_INTERVAL_MS = 5_000
/** The review interval while a cluster has a problem. */
const TROUBLED_REVIEW_INTERVAL_MS = 1_000
/** The delay between a link change and its review, because changes tend to come in bursts. */
const CHANGE_SETTLES_MS = 250
const STEPS_KEPT = 12
const RECOVERIES_KEPT = 1_000
/** The minimum interval between repeated log lines about a flapping cluster. */
const LOG_INTERVAL_MS = 10_000

export class RunningRecovery implements System<NodeRecovery> {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #clusterId: string
  /** A round trip longer than this counts as slow. */
  readonly #slowMs: number
  readonly #log: LogScope
  readonly #oncePerStep: ReturnType<typeof logOncePer>
  /** The clusters that have or had problems, with the most recently updated last. */
  readonly #recoveries = new Map<string, Recovery>()
  readonly #ways: WayCheck
  /** The fabric, which is undefined until the node starts. */
  #fabric: FabricHost | undefined
  /**
   * The view of other clusters' nodes. It is undefined before the node starts and once it is
   * stopping.
   */
  #sightings: Sightings | undefined
  #cancelReviews: Cancel = () => {}
  #cancelNext: Cancel = () => {}
  /** When the next review is due, in monotonic milliseconds. */
  #nextMs = Number.POSITIVE_INFINITY
  readonly #steps: Record<Strategy, number> = {
    immediate_retry: 0,
    exponential_backoff: 0,
    circuit_breaker: 0,
    graceful_degradation: 0,
    failover: 0,
  }
  readonly #ended = { recovered: 0, gone: 0 }

  readonly api: NodeRecovery = { clusters: () => this.#troubled() }

  constructor({ env, settings }: SystemHost) {
    const { clock, log, timers } = env
    this.#clock = clock
    this.#timers = timers
    this.#clusterId = settings.clusterId
    this.#slowMs = settings.recoverySlowRoundTripMs
    this.#log = log.scope('fabric.resilience')
    this.#oncePerStep = logOncePer({ clock, intervalMs: LOG_INTERVAL_MS })
    this.#ways = new WayCheck({
      clock,
      measure: async (id) => this.#fabric?.links.measureRoundTrip(id),
      done: () => {
        if (this.#sightings !== undefined) this.#reviewWithin(0)
      },
    })
  }

  join(fabric: FabricHost): FabricPart {
    const ownCluster = this.#clusterId
    const sightings = new Sightings({
      clock: this.#clock,
      fabric,
      ownCluster,
      changed: () => this.#reviewWithin(CHANGE_SETTLES_MS),
    })
    this.#fabric = fabric
    this.#sightings = sightings
    return {
      explanations: {
        recovery: (name) => {
          this.#review()
          const recoveries = this.#recoveries
          return explainRecovery({ slowMs: this.#slowMs, ownCluster, recoveries, sightings }, name)
        },
      },
    }
  }

  start(): void {
    this.#cancelReviews = this.#timers.every(REVIEW_INTERVAL_MS, () => this.#review())
  }

  /**
   * Stops monitoring, so that links that this node closes while draining are not reported as
   * problems.
   */
  drain(): void {
    this.stop()
  }

  stop(): void {
    this.#cancelReviews()
    this.#cancelNext()
    this.#sightings?.stop()
    this.#sightings = undefined
  }

  rows() {
    return recoveryRows([...this.#recoveries.values()])
  }

  snapshot() {
    return {
      steps: this.#steps,
      ended: this.#ended,
      /** The current condition of each cluster that has or had a problem. */
      conditions: [...this.#recoveries.values()].map(({ judgement }) => judgement.condition),
    }
  }

  facts() {
    return {
      slow_clusters: [...this.#recoveries.values()]
        .filter(({ judgement }) => judgement.condition === 'slow')
        .map(({ judgement, since, subject }) => ({
          cluster_id: subject,
          round_trip_ms: judgement.roundTripMs,
          limit_ms: this.#slowMs,
          since,
        })),
    }
  }

  #troubled(): ClusterTrouble[] {
    return [...this.#recoveries.values()]
      .filter(({ judgement }) => judgement.condition !== 'healthy')
      .map(({ judgement: { condition, doing, next, strategy }, since, subject }) => ({
        cluster: subject,
        condition,
        since,
        step: strategy,
        doing,
        next,
      }))
  }

  // --- Reviews of all clusters ---

  #reviewWithin(ms: number): void {
    const atMs = this.#clock.monotonic() + ms
    if (atMs >= this.#nextMs) return
    this.#cancelNext()
    this.#nextMs = atMs
    this.#cancelNext = this.#timers.after(ms, () => this.#review())
  }

  #review(): void {
    this.#cancelNext()
    this.#nextMs = Number.POSITIVE_INFINITY
    const seen = this.#sightings?.read()
    // The node is stopping, so the results of the last review are kept.
    if (seen === undefined) return
    const now = this.#clock.wall()
    let troubled = 0
    for (const [subject, nodes] of seen) {
      const known = this.#recoveries.get(subject)
      const judgement = this.#judge(subject, nodes, known, now)
      if (judgement.condition !== 'healthy') troubled++
      else if (known === undefined) continue
      this.#recordJudgement(subject, judgement, nodes, now)
    }
    for (const [subject, recovery] of this.#recoveries)
      if (!seen.has(subject)) this.#noteGone(recovery, now)
    if (troubled > 0) this.#reviewWithin(TROUBLED_REVIEW_INTERVAL_MS)
  }

  #judge(
    subject: string,
    nodes: readonly SeenNode[],
    known: Recovery | undefined,
    now: number,
  ): Judgement {
    const slowMs = this.#slowMs
    const wasSlow = known?.judgement.condition === 'slow'
    const usable = nodes.filter(isUsable)
    if (wasSlow || usable.some((node) => isDoubtful(node, slowMs)))
      this.#ways.begin(
        subject,
        usable.map(({ nodeId }) => nodeId),
      )
    return judge(nodes, {
      way: usable.length === 0 ? this.#routeTo(subject) : undefined,
      measuredMs: this.#ways.roundTripMs(subject),
      slowMs,
      wasSlow,
      now,
    })
  }

  /** Returns a route to a cluster through other clusters, if there is one. */
  #routeTo(subject: string): readonly string[] | undefined {
    // A URL stands for a node that has never responded. Its cluster is unknown, so nothing is
    // routed there.
    if (subject.includes('://')) return undefined
    const plan = (this.#fabric as FabricHost).planFor(subject)
    const { next_peer_url: next, planned_path: path, reason } = plan
    return next !== null && reason === 'ok' && path.length > 2 ? path : undefined
  }

  // --- Tracking one cluster ---

  #recordJudgement(
    subject: string,
    judgement: Judgement,
    nodes: readonly SeenNode[],
    now: number,
  ): void {
    const known = this.#recoveries.get(subject)
    const before = known?.judgement
    const recovery = known ?? { subject, since: now, judgement, nodes, steps: [] }
    const { condition, doing, next, strategy } = judgement
    recovery.judgement = judgement
    recovery.nodes = nodes
    if (before?.condition === condition && before.strategy === strategy) {
      if (this.#log.debugOn && condition !== 'healthy')
        this.#log.debug(`${named(subject)} ${condition}: ${next}`)
      return
    }
    if (before?.condition !== condition) {
      this.#avoidSlow(subject, before, judgement)
      if (condition === 'healthy') {
        this.#recovered(recovery, now)
        return
      }
      if (before === undefined || before.condition === 'healthy') recovery.since = now
    }
    if (strategy !== undefined) this.#steps[strategy]++
    this.#addStep(recovery, { at: now, strategy, text: `${condition}: ${doing}` })
    this.#oncePerStep.log(`${subject} ${condition} ${strategy}`, (more) =>
      this.#log.warn(
        `${named(subject)} condition=${condition} step=${strategy ?? 'none'}: ${doing}; ${next}${more}`,
      ),
    )
  }

  /** Tells the fabric to route calls away from a cluster while it is slow. */
  #avoidSlow(subject: string, before: Judgement | undefined, { condition }: Judgement): void {
    const isSlow = condition === 'slow'
    if ((before?.condition === 'slow') !== isSlow) this.#fabric?.avoid(subject, isSlow)
  }

  #recovered(recovery: Recovery, now: number): void {
    const seconds = Math.round(now - recovery.since)
    this.#end(recovery, 'recovered', `recovered after ${seconds} s`, now)
  }

  #end(recovery: Recovery, how: 'gone' | 'recovered', text: string, now: number): void {
    this.#ended[how]++
    this.#addStep(recovery, { at: now, strategy: undefined, text })
    recovery.since = now
    this.#oncePerStep.log(`${recovery.subject} ${how}`, (more) =>
      this.#log.info(`${named(recovery.subject)} ${text}${more}`),
    )
  }

  /**
   * Handles a subject that is no longer seen. Either its nodes have left or are no longer dialled,
   * or it was a node's URL and that node's cluster is now known.
   */
  #noteGone(recovery: Recovery, now: number): void {
    const fabric = this.#fabric
    const { judgement, subject } = recovery
    if (subject.includes('://')) {
      const isLinked = fabric?.links.isConnected(fabric.peers.resolve(subject)) === true
      if (isLinked && judgement.condition !== 'healthy') this.#recovered(recovery, now)
      this.#recoveries.delete(subject)
      return
    }
    if (judgement.condition === 'slow') fabric?.avoid(subject, false)
    if (judgement.condition !== 'healthy')
      this.#end(recovery, 'gone', 'its nodes have left, or are no longer dialled', now)
    recovery.judgement = HEALTHY
    recovery.nodes = []
  }

  #addStep(recovery: Recovery, step: RecoveryStep): void {
    recovery.steps.push(step)
    if (recovery.steps.length > STEPS_KEPT) recovery.steps.shift()
    this.#recoveries.delete(recovery.subject)
    this.#recoveries.set(recovery.subject, recovery)
    if (this.#recoveries.size > RECOVERIES_KEPT)
      this.#recoveries.delete(this.#recoveries.keys().next().value as string)
  }
}

/** Formats a subject for log lines. */
function named(subject: string): string {
  return `${subject.includes('://') ? 'peer' : 'cluster'}=${subject}`
}
