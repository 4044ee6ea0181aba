/**
 * Path-vector route control. Clusters tell their neighbours which clusters they can reach, by which
 * path and at what cost. This is the principle of BGP (RFC 4271), with metrics instead of
 * attributes.
 *
 *     const control = new RouteControl({ env, neighbors, transmitter, security },
 *       { clusterId: 'moss', nodeId, ... })
 *     control.start()
 *     // an announcement or a withdrawal that arrived by gossip
 *     control.receive(message, senderId)
 *     control.connectionLost(nodeId)
 *     control.table.select('bergen', visited)  // the route that a call takes
 *
 * Each node announces its own cluster periodically, and passes on the best of the routes that it
 * receives. route-advertiser.ts decides what each neighbour is sent, and route-table.ts decides
 * what is stored.
 */
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import type { RouteAnnouncement, RouteWithdrawal } from '../../../core/wire/index.ts'
import { UNKNOWN_LINK } from '../neighbor.ts'
import { PURGE_INTERVAL_MS, REFUSAL_WARN_MS, SENDERS_MAX } from './constants.ts'
import { createEpochs } from './epochs.ts'
import type { ExportRefusal, ExportRules } from './export-rules.ts'
import { DEFAULT_ROUTE_STABILITY, type RouteStability } from './flap-dampening.ts'
import {
  isWithdrawal,
  type RouteChange,
  type RouteMessage,
  type RouteNeighbors,
  type RouteObserver,
  type RouteSecurity,
  type RouteTransmitter,
} from './ports.ts'
import { type OwnOutcome, RouteAdvertiser } from './route-advertiser.ts'
import { isValidWithdrawal, type RouteRefusal } from './route-checks.ts'
import { ZERO_METRICS } from './route-metrics.ts'
import {
  DEFAULT_ROUTE_POLICY,
  fullPolicyRefusal,
  type PolicyDirectory,
  policyFor,
  type RoutePolicy,
} from './route-policy.ts'
import { type RouteSender, RouteTable } from './route-table.ts'

export interface RouteControlDeps {
  readonly env: Env
  readonly neighbors: RouteNeighbors
  readonly transmitter: RouteTransmitter
  readonly security: RouteSecurity
  /** Called for every message that was refused. */
  onRefused?(refusal: RefusalRecord): void
}

/**
 * The options that can be changed while the node runs. Null clears an option, and omitted options
 * keep their values.
 */
export interface RoutePolicies {
  /** The policy that filters and ranks inbound routes. Null selects the default policy. */
  readonly policy?: RoutePolicy | null
  /** The policy that filters outbound routes. */
  readonly exportPolicy?: RoutePolicy | null
  /** The policies for inbound routes from individual neighbouring clusters. */
  readonly neighborPolicies?: PolicyDirectory | null
  /** The policies for outbound routes to individual neighbouring clusters. */
  readonly exportNeighborPolicies?: PolicyDirectory | null
  readonly stability?: RouteStability | null
  /** The tags attached to the announcement of this node's own cluster. */
  readonly tags?: readonly string[] | null
}

export interface RouteControlOptions extends RoutePolicies {
  readonly clusterId: string
  readonly nodeId: string
  readonly routeTtlSeconds: number
  readonly announceIntervalSeconds: number
}

/** The record of a refused message, which helps to explain why a route is missing. */
export interface RefusalRecord {
  /** The time of the refusal, in Unix seconds. */
  readonly at: number
  readonly kind: 'announcement' | 'withdrawal'
  readonly reason: RouteRefusal
  /** Details from the check that refused the message. Empty if `reason` says it all. */
  readonly detail: string
  readonly destination: string
  readonly advertiser: string
  readonly sender: string
}

/**
 * The outcome of a route message. `accepted` means that an announcement was stored in the table,
 * and `applied` means that a withdrawal removed a route. `ignored` means that there was nothing to
 * do and nothing wrong.
 */
export type RouteOutcome = 'accepted' | 'applied' | 'ignored' | RouteRefusal

export class RouteControl {
  readonly table: RouteTable

  readonly #deps: RouteControlDeps
  readonly #options: RouteControlOptions
  readonly #clusterId: string
  readonly #log: LogScope
  readonly #observers = new Set<RouteObserver>()
  readonly #oncePerSender: ReturnType<typeof logOncePer>
  /**
   * The cluster of each sender, kept in case the directory forgets a node before its link is lost.
   */
  readonly #senders = new Map<string, string>()
  readonly #cancels: Cancel[] = []
  #neighborPolicies: PolicyDirectory | null
  #tags: readonly string[]
  #exportRules: ExportRules
  #isStarted = false
  #isStopped = false
  /**
   * The outcome of the last announcement of this node's own cluster, or null before the first one.
   */
  #lastOwn: OwnOutcome | null = null
  /**
   * `unknown_senders` counts messages from nodes whose cluster is not known yet.
   * `own_cluster_messages` counts messages from this cluster that change nothing.
   */
  readonly #counters = { unknown_senders: 0, own_cluster_messages: 0, announce_failures: 0 }
  readonly #advertiser: RouteAdvertiser

  constructor(deps: RouteControlDeps, options: RouteControlOptions) {
    this.#deps = deps
    this.#options = options
    this.#clusterId = options.clusterId
    this.#log = deps.env.log.scope('fabric.route_control')
    this.#oncePerSender = logOncePer({ clock: deps.env.clock, intervalMs: REFUSAL_WARN_MS })
    this.#neighborPolicies = options.neighborPolicies ?? null
    this.#tags = options.tags ?? []
    this.#exportRules = {
      policy: options.exportPolicy ?? null,
      neighborPolicies: options.exportNeighborPolicies ?? null,
    }
    this.table = new RouteTable(
      { clock: deps.env.clock, log: this.#log, onBest: (change) => this.#bestChanged(change) },
      {
        clusterId: this.#clusterId,
        routeTtlSeconds: this.#options.routeTtlSeconds,
        policy: options.policy ?? DEFAULT_ROUTE_POLICY,
        stability: options.stability ?? DEFAULT_ROUTE_STABILITY,
      },
    )
    this.#advertiser = new RouteAdvertiser(
      {
        ...deps,
        log: this.#log,
        table: this.table,
        nextEpoch: createEpochs(deps.env.clock.wall()),
      },
      { clusterId: this.#clusterId, nodeId: this.#options.nodeId, rules: this.#exportRules },
    )
  }

  /**
   * Processes a route message from a direct neighbour. Never throws, whatever the message contains.
   */
  receive(message: RouteMessage, senderId: string): RouteOutcome {
    if (this.#isStopped) return 'ignored'
    const clusterId = this.#deps.neighbors.clusterOf(senderId)
    if (clusterId === undefined) {
      this.#counters.unknown_senders++
      return 'ignored'
    }
    if (
      clusterId === this.#clusterId &&
      (senderId === this.#options.nodeId || message.destination.cluster_id === this.#clusterId)
    ) {
      this.#counters.own_cluster_messages++
      return 'ignored'
    }
    this.#rememberSender(senderId, clusterId)
    const from = {
      nodeId: senderId,
      clusterId,
      replaces: this.#deps.neighbors.has(senderId, 'routes/1'),
    }
    return isWithdrawal(message)
      ? this.#receiveWithdrawal(message, from)
      : this.#receiveAnnouncement(message, from)
  }

  /**
   * Call this when a node is linked and its cluster is known, so that it is sent all routes.
   * Otherwise it receives them with the next refresh.
   */
  connected(nodeId: string): void {
    if (!this.#isStopped) this.#advertiser.peerConnected(nodeId)
  }

  /**
   * Updates the routes after the link to a node has ended.
   * @param knownClusterId The node's cluster, in case it can no longer be looked up.
   */
  connectionLost(nodeId: string, knownClusterId?: string): void {
    const clusterId =
      knownClusterId ?? this.#deps.neighbors.clusterOf(nodeId) ?? this.#senders.get(nodeId)
    this.#senders.delete(nodeId)
    if (this.#isStopped || clusterId === undefined) return
    const isLast =
      clusterId === this.#clusterId ||
      !this.#deps.neighbors
        .connectedPeers()
        .some((peer) => peer.clusterId === clusterId && peer.nodeId !== nodeId)
    if (!isLast) {
      this.table.sourceLost(nodeId)
      return
    }
    if (clusterId !== this.#clusterId) this.#advertiser.neighborLost(clusterId)
    const removed =
      clusterId === this.#clusterId
        ? this.table.removeSibling(nodeId)
        : this.table.removeNeighbor(clusterId)
    for (const { destination } of removed) this.#advertiser.routeChanged(destination)
    if (this.#log.debugOn)
      this.#log.debug(
        `neighbour removed: cluster=${clusterId} node=${nodeId} routes=${removed.length} reason=connection_lost`,
      )
  }

  /** Announces this node's own cluster immediately, in addition to the regular schedule. */
  announceOwn(): OwnOutcome {
    this.#lastOwn = this.#advertiser.advertiseOwn(
      this.#tags,
      this.#options.routeTtlSeconds,
      ZERO_METRICS,
    )
    return this.#lastOwn
  }

  /**
   * Drops expired routes, ranks all routes again, and announces them again, including those removed
   * by {@link withdraw}.
   * @returns The number of clusters whose routes expired, and the number of clusters that still
   *   have a route.
   */
  recompute(): { readonly expired: number; readonly destinations: number } {
    const expired = this.table.purge().length
    this.table.rank()
    this.#advertiser.announceAgain()
    return { expired, destinations: [...this.table.destinations()].length }
  }

  /**
   * Withdraws the routes to a cluster from all nodes that received them from this node, until
   * {@link restore} or {@link recompute} is called.
   */
  withdraw(destination: string): void {
    this.#advertiser.withdraw(destination)
  }

  /** Undoes {@link withdraw} for one cluster, announcing its routes again. */
  restore(destination: string): void {
    this.#advertiser.restore(destination)
  }

  /** The clusters whose routes are currently withdrawn by {@link withdraw}. */
  get withdrawn(): ReadonlySet<string> {
    return this.#advertiser.withdrawn
  }

  /** Returns the neighbouring clusters that hold this node's route to `destination`. */
  receiversOf(destination: string): readonly string[] {
    return this.#advertiser.receiversOf(destination)
  }

  /** Returns whether a policy keeps a cluster from a neighbour, even while it has no route. */
  hides(destination: string, neighbor: string): boolean {
    return this.#advertiser.hides(destination, neighbor)
  }

  /** Returns why the current route to a destination is kept from a neighbouring cluster. */
  exportRefusal(destination: string, neighbor: string): ExportRefusal | undefined {
    return this.#advertiser.exportRefusal(destination, neighbor)
  }

  /** Returns the clusters whose best route the given policy would refuse. */
  refusedBy(policy: RoutePolicy): readonly string[] {
    return [...this.table.destinations()].filter((destination) => {
      const route = this.table.select(destination)
      if (route === undefined) return false
      const { advertiser, metrics, tags } = route
      const subject = { destination, advertiser, tags, hops: metrics.hop_count }
      return fullPolicyRefusal(policy, subject) !== undefined
    })
  }

  reconfigure(changes: RoutePolicies): void {
    if (changes.stability !== undefined)
      this.table.setStability(changes.stability ?? DEFAULT_ROUTE_STABILITY)
    if (changes.neighborPolicies !== undefined) this.#neighborPolicies = changes.neighborPolicies
    if (changes.policy !== undefined) {
      this.table.setPolicy(changes.policy ?? DEFAULT_ROUTE_POLICY)
    }
    if (changes.exportPolicy !== undefined)
      this.#exportRules = { ...this.#exportRules, policy: changes.exportPolicy }
    if (changes.exportNeighborPolicies !== undefined)
      this.#exportRules = { ...this.#exportRules, neighborPolicies: changes.exportNeighborPolicies }
    // Review everything that was announced even if the export rules are unchanged, because the
    // ranking may have changed.
    this.#advertiser.setRules(this.#exportRules)
    if (changes.tags === undefined) return
    this.#tags = changes.tags ?? []
    if (this.#isStarted && !this.#isStopped) this.#announceAtInterval()
  }

  /**
   * Calls the observer whenever the best route to a destination changes. Returns a function that
   * removes the observer.
   */
  observe(observer: RouteObserver): () => void {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  start(): void {
    if (this.#isStarted || this.#isStopped) return
    this.#isStarted = true
    this.#announceAtInterval()
    this.#cancels.push(
      this.#deps.env.timers.every(this.#options.announceIntervalSeconds * 1000, () =>
        this.#announceAtInterval(),
      ),
      this.#deps.env.timers.every(PURGE_INTERVAL_MS, () => this.#tick()),
    )
  }

  /**
   * Stops announcing and processing routes.
   * @param isLastOfCluster True if this is the cluster's last node, in which case the route to the
   *   cluster is withdrawn.
   */
  stop(isLastOfCluster: boolean): void {
    if (this.#isStopped) return
    this.#isStopped = true
    for (const cancel of this.#cancels) cancel()
    try {
      if (isLastOfCluster) this.#advertiser.withdrawOwn()
    } finally {
      this.#advertiser.stop()
    }
  }

  snapshot() {
    return {
      statistics: this.table.statistics(),
      table: this.table.snapshot(),
      advertising: this.#advertiser.snapshot(),
      ...this.#counters,
      last_own_announcement: this.#lastOwn,
    }
  }

  #bestChanged(change: RouteChange): void {
    this.#advertiser.routeChanged(change.destination)
    for (const observer of this.#observers) {
      try {
        observer(change)
      } catch (error) {
        this.#log.error('an observer of routes failed', error)
      }
    }
  }

  #receiveAnnouncement(announcement: RouteAnnouncement, from: RouteSender): RouteOutcome {
    const destination = announcement.destination.cluster_id
    if (announcement.advertiser !== from.clusterId)
      return this.#refuse('announcement', announcement, from, 'unauthorized')
    const verdict = this.#deps.security.verify(announcement)
    if (verdict !== 'ok')
      return this.#refuse('announcement', announcement, from, 'signature', verdict)
    if (from.clusterId !== this.#clusterId) {
      const policy = policyFor(this.#neighborPolicies, from.clusterId)
      const hops = announcement.metrics.hop_count + 1
      const { advertiser, route_tags } = announcement
      const refusal =
        policy && fullPolicyRefusal(policy, { destination, advertiser, tags: route_tags, hops })
      if (refusal !== undefined)
        return this.#refuse('announcement', announcement, from, 'neighbor_policy', refusal)
    }
    const outcome =
      from.clusterId === this.#clusterId
        ? this.table.applyShared(announcement, from.nodeId)
        : this.table.apply(
            announcement,
            from,
            this.#deps.neighbors.linkMetrics(from.clusterId) ?? UNKNOWN_LINK,
          )
    if (outcome !== 'accepted') {
      this.#reportRefusal('announcement', announcement, from, outcome, '')
      return outcome
    }
    this.#advertiser.routeChanged(destination)
    if (this.#log.debugOn) this.#log.debug(line('announcement accepted', announcement, from, 'ok'))
    return outcome
  }

  #receiveWithdrawal(withdrawal: RouteWithdrawal, from: RouteSender): RouteOutcome {
    if (!isValidWithdrawal(withdrawal, from.clusterId))
      return this.#refuse('withdrawal', withdrawal, from, 'unauthorized')
    const verdict = this.#deps.security.verify(withdrawal)
    if (verdict !== 'ok') return this.#refuse('withdrawal', withdrawal, from, 'signature', verdict)
    const removed = this.table.withdraw(withdrawal, from)
    if (removed.length > 0) this.#advertiser.routeChanged(withdrawal.destination.cluster_id)
    const outcome = removed.length > 0 ? 'applied' : 'ignored'
    if (this.#log.debugOn)
      this.#log.debug(
        line(`withdrawal ${outcome}`, withdrawal, from, removed.length > 0 ? 'ok' : 'nothing_held'),
      )
    return outcome
  }

  #refuse(
    kind: 'announcement' | 'withdrawal',
    message: RouteMessage,
    from: RouteSender,
    reason: RouteRefusal,
    detail = '',
  ): RouteRefusal {
    this.table.countRefusal(kind, reason)
    this.#reportRefusal(kind, message, from, reason, detail)
    if (reason === 'signature') {
      const { advertiser } = message
      this.#oncePerSender.log(from.nodeId, (more) =>
        this.#log.warn(
          `routes of cluster ${advertiser} refused sender=${from.nodeId} reason=${detail}${more}`,
        ),
      )
    }
    return reason
  }

  #reportRefusal(
    kind: 'announcement' | 'withdrawal',
    message: RouteMessage,
    from: RouteSender,
    reason: RouteRefusal,
    detail: string,
  ): void {
    const refusal: RefusalRecord = {
      at: this.#deps.env.clock.wall(),
      kind,
      reason,
      detail,
      destination: message.destination.cluster_id,
      advertiser: message.advertiser,
      sender: from.nodeId,
    }
    this.#deps.onRefused?.(refusal)
    if (this.#log.debugOn)
      this.#log.debug(
        line(`${kind} rejected`, message, from, detail === '' ? reason : `${reason}/${detail}`),
      )
  }

  #rememberSender(senderId: string, clusterId: string): void {
    if (this.#senders.get(senderId) === clusterId) return
    this.#senders.set(senderId, clusterId)
    if (this.#senders.size > SENDERS_MAX)
      this.#senders.delete(this.#senders.keys().next().value as string)
  }

  /**
   * Announces this node's own cluster and logs any error, so that one failure does not stop the
   * periodic announcements.
   */
  #announceAtInterval(): void {
    try {
      this.announceOwn()
    } catch (error) {
      this.#counters.announce_failures++
      this.#log.error(
        "announcing this node's cluster failed; the next attempt follows at the regular time",
        error,
      )
    }
  }

  #tick(): void {
    for (const destination of this.table.purge()) this.#advertiser.routeChanged(destination)
    this.#advertiser.flushDelayed()
  }
}

function line(event: string, message: RouteMessage, from: RouteSender, reason: string): string {
  const { destination, advertiser } = message
  return `${event}: reason=${reason} destination=${destination.cluster_id} advertiser=${advertiser} sender=${from.nodeId}`
}
