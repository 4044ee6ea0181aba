/**
 * Advertises routes. It tracks which neighbour has which of this node's routes, and decides what to
 * send when they change (BGP's Adj-RIB-Out, RFC 4271 §3.2).
 *
 * Neighbouring clusters are sent only the best route to each destination. A neighbour that is on
 * the route's path is sent none (split horizon). If that neighbour holds an older route from this
 * node, the older route is withdrawn, because the neighbour would otherwise keep using a path that
 * no longer exists. All other neighbours are sent a withdrawal only when no route is left. Changes
 * within one turn of the event loop are combined, and only the final state is sent.
 *
 * The other nodes of this cluster are sent the best route *over one of this node's own links*, like
 * iBGP with best-external (RFC 4271 §9.2.2 and draft-ietf-idr-best-external). That is an ordinary
 * announcement whose advertiser is this cluster, just like those sent to other clusters. Routes
 * learned this way are never forwarded within the cluster, so they cannot loop there. All nodes of
 * the cluster rank routes the same way, so two of them never send traffic back and forth. Nodes of
 * other implementations ignore route messages from their own cluster.
 */
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import type { RouteAnnouncement, RouteMetrics, RouteWithdrawal } from '../../../core/wire/index.ts'
import { REFRESH_GAP_MS, REFRESH_GAP_TTL_MIN_SECONDS, UPDATES_PER_TURN_MAX } from './constants.ts'
import {
  type ExportRefusal,
  type ExportRules,
  exportPolicyRefusal,
  exportRefusal,
} from './export-rules.ts'
import type { RouteMessage, RouteNeighbors, RouteSecurity, RouteTransmitter } from './ports.ts'
import { type Route, remainingTtlSeconds, samePath } from './route.ts'
import type { PolicySubject } from './route-policy.ts'
import type { RouteTable } from './route-table.ts'

/**
 * A route that can be advertised: either a route from the table or the route to this node's own
 * cluster.
 */
type AdvertisedRoute = Pick<Route, 'metrics' | 'path' | 'receivedMs' | 'tags' | 'ttlSeconds'>

export interface RouteAdvertiserDeps {
  readonly env: Env
  readonly log: LogScope
  readonly neighbors: RouteNeighbors
  readonly transmitter: RouteTransmitter
  readonly security: RouteSecurity
  readonly table: RouteTable
  readonly nextEpoch: () => number
}

export interface RouteAdvertiserOptions {
  readonly clusterId: string
  readonly nodeId: string
  readonly rules: ExportRules
}

export type OwnOutcome = 'sent' | 'no_neighbor' | ExportRefusal

/** What this node has advertised to other nodes about one destination. */
interface Advertised {
  /** The route last advertised to neighbouring clusters. */
  route: AdvertisedRoute | undefined
  routeSentMs: number
  /** The clusters that hold `route`. */
  readonly clusters: Set<string>
  /** The route last advertised to the other nodes of this cluster. */
  shared: AdvertisedRoute | undefined
  sharedSentMs: number
}

interface Audience {
  /** The linked nodes of each neighbouring cluster. */
  readonly clusters: ReadonlyMap<string, readonly string[]>
  /** The linked nodes of this cluster. */
  readonly siblings: readonly string[]
}

const UNSIGNED = { signature: '', public_key: '', signature_algorithm: 'ed25519' }

export class RouteAdvertiser {
  readonly #deps: RouteAdvertiserDeps
  readonly #nodeId: string
  readonly #clusterId: string
  #rules: ExportRules
  /**
   * The route to this node's own cluster. It is undefined before the start and after its
   * withdrawal.
   */
  #ownRoute: AdvertisedRoute | undefined
  /** What has been advertised, keyed by destination. */
  readonly #advertised = new Map<string, Advertised>()
  /** Destinations whose routes have changed in this turn. */
  readonly #pending = new Set<string>()
  /**
   * The destinations that an operator has withdrawn. No route to them is advertised to any node.
   */
  readonly #withdrawn = new Set<string>()
  /**
   * The destinations whose refresh was postponed because it came too soon after the previous one.
   */
  readonly #delayed = new Set<string>()
  /** The nodes that still have to be sent the routes that other nodes already have. */
  readonly #newPeers = new Set<string>()
  /**
   * True if the set of receivers may have changed, so that even unchanged routes must be
   * reconsidered.
   */
  #haveReceiversChanged = false
  #cancelFlush: Cancel | undefined
  #isStopped = false
  readonly #counters = {
    announcements_sent: 0,
    withdrawals_sent: 0,
    /** The number of copies sent, counting one for each node that a message went to. */
    copies_sent: 0,
    publish_failures: 0,
  }

  constructor(deps: RouteAdvertiserDeps, { clusterId, nodeId, rules }: RouteAdvertiserOptions) {
    this.#deps = deps
    this.#clusterId = clusterId
    this.#nodeId = nodeId
    this.#rules = rules
  }

  /**
   * Reports that the routes to a destination have changed. The result is advertised at the end of
   * the current turn.
   */
  routeChanged(destination: string): void {
    if (this.#isStopped) return
    this.#pending.add(destination)
    this.#cancelFlush ??= this.#deps.env.timers.after(0, () => this.#flush())
  }

  /**
   * Advertises the refreshes that were postponed because they came too often. Call it about once a
   * second.
   */
  flushDelayed(): void {
    for (const destination of this.#delayed) this.routeChanged(destination)
    this.#delayed.clear()
  }

  /** Sends all relevant routes to a newly linked node. */
  peerConnected(nodeId: string): void {
    this.#newPeers.add(nodeId)
    this.#reviewAll(this.#deps.neighbors.clusterOf(nodeId) !== this.#clusterId)
  }

  /**
   * Withdraws the route to a destination from all nodes that have it. No route to that destination
   * is announced until {@link restore} or {@link announceAgain} is called.
   */
  withdraw(destination: string): void {
    this.#withdrawn.add(destination)
    this.#haveReceiversChanged = true
    this.routeChanged(destination)
  }

  /** Undoes {@link withdraw} for one destination. */
  restore(destination: string): void {
    this.#withdrawn.delete(destination)
    this.#haveReceiversChanged = true
    this.routeChanged(destination)
  }

  get withdrawn(): ReadonlySet<string> {
    return this.#withdrawn
  }

  /** Returns the neighbouring clusters that hold this node's route to a destination. */
  receiversOf(destination: string): readonly string[] {
    return [...(this.#advertised.get(destination)?.clusters ?? [])]
  }

  /** Returns whether a policy keeps a cluster from a neighbour, even while it has no route. */
  hides(destination: string, neighbor: string): boolean {
    const route = this.#deps.table.select(destination)
    const subject = route
      ? this.#policySubject(destination, route)
      : { destination, advertiser: this.#clusterId, tags: [], hops: 1 }
    const refusal =
      exportRefusal(this.#rules, subject, [], neighbor) ?? exportPolicyRefusal(this.#rules, subject)
    return refusal !== undefined
  }

  /** Returns why the current route to a destination is kept from a neighbouring cluster. */
  exportRefusal(destination: string, neighbor: string): ExportRefusal | undefined {
    const isOwn = destination === this.#clusterId
    const route = isOwn ? this.#ownRoute : this.#deps.table.select(destination)
    if (route === undefined) return undefined
    const subject = this.#policySubject(destination, route)
    return (
      exportRefusal(this.#rules, subject, route.path, neighbor) ??
      exportPolicyRefusal(this.#rules, subject)
    )
  }

  /** Announces all routes again, including withdrawn ones, to every node that may receive them. */
  announceAgain(): void {
    this.#withdrawn.clear()
    for (const { nodeId } of this.#deps.neighbors.connectedPeers()) this.#newPeers.add(nodeId)
    this.#reviewAll(true)
  }

  /**
   * Forgets what was advertised to a cluster. Its last link has ended, so it no longer holds this
   * node's routes.
   */
  neighborLost(clusterId: string): void {
    for (const { clusters } of this.#advertised.values()) clusters.delete(clusterId)
  }

  /**
   * Advertises this node's own cluster immediately. Returns `sent` if at least one neighbour
   * receives the route.
   */
  advertiseOwn(tags: readonly string[], ttlSeconds: number, metrics: RouteMetrics): OwnOutcome {
    const destination = this.#clusterId
    const receivedMs = this.#deps.env.clock.monotonic()
    const route = { path: [destination], metrics, tags, ttlSeconds, receivedMs }
    this.#ownRoute = route
    const audience = this.#audience()
    this.#update(destination, audience)
    const subject = this.#policySubject(destination, route)
    const refusal = exportPolicyRefusal(this.#rules, subject)
    if (refusal !== undefined) return refusal
    const refusals = Array.from(audience.clusters.keys(), (cluster) =>
      exportRefusal(this.#rules, subject, route.path, cluster),
    )
    return refusals.includes(undefined) ? 'sent' : (refusals[0] ?? 'no_neighbor')
  }

  /** Withdraws the route to this node's own cluster immediately. */
  withdrawOwn(): void {
    this.#ownRoute = undefined
    this.#update(this.#clusterId, this.#audience())
  }

  setRules(rules: ExportRules): void {
    this.#rules = rules
    this.#reviewAll(true)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelFlush?.()
    this.#cancelFlush = undefined
    this.#pending.clear()
  }

  snapshot() {
    return {
      ...this.#counters,
      destinations_told: this.#advertised.size,
      pending: this.#pending.size,
    }
  }

  /**
   * Schedules a review of what is advertised for every destination.
   * @param withOwn Whether to include the route to this cluster. Pass false for changes that
   *   concern only nodes of this cluster, because they are not sent that route.
   */
  #reviewAll(withOwn: boolean): void {
    this.#haveReceiversChanged = true
    for (const destination of this.#advertised.keys())
      if (withOwn || destination !== this.#clusterId) this.routeChanged(destination)
    for (const destination of this.#deps.table.destinations()) this.routeChanged(destination)
    if (withOwn && this.#ownRoute !== undefined) this.routeChanged(this.#clusterId)
    if (this.#pending.size === 0) this.#finishReview()
  }

  #flush(): void {
    this.#cancelFlush = undefined
    const audience = this.#audience()
    let budget = UPDATES_PER_TURN_MAX
    for (const destination of this.#pending) {
      if (budget <= 0) break
      this.#pending.delete(destination)
      try {
        budget -= this.#update(destination, audience)
      } catch (error) {
        this.#counters.publish_failures++
        this.#deps.log.error(`announcing the route to ${destination} failed`, error)
      }
    }
    if (this.#pending.size > 0)
      this.#cancelFlush ??= this.#deps.env.timers.after(0, () => this.#flush())
    else this.#finishReview()
  }

  #finishReview(): void {
    this.#haveReceiversChanged = false
    this.#newPeers.clear()
  }

  #audience(): Audience {
    const clusters = new Map<string, string[]>()
    const siblings: string[] = []
    for (const { clusterId, nodeId } of this.#deps.neighbors.connectedPeers()) {
      if (this.#deps.neighbors.isAdvertisedTo?.(nodeId) === false) continue
      if (clusterId === this.#clusterId) {
        if (nodeId !== this.#nodeId && this.#deps.neighbors.has(nodeId, 'routes/1'))
          siblings.push(nodeId)
        continue
      }
      const nodes = clusters.get(clusterId)
      if (nodes === undefined) clusters.set(clusterId, [nodeId])
      else nodes.push(nodeId)
    }
    return { clusters, siblings }
  }

  #policySubject(destination: string, { metrics, tags }: AdvertisedRoute): PolicySubject {
    return { destination, advertiser: this.#clusterId, tags, hops: metrics.hop_count }
  }

  /**
   * Sends the messages that bring other nodes up to date about one destination. Returns the number
   * of messages sent.
   */
  #update(destination: string, { clusters, siblings }: Audience): number {
    const isOwn = destination === this.#clusterId
    const isWithdrawn = this.#withdrawn.has(destination)
    const best = isOwn ? this.#ownRoute : this.#deps.table.select(destination)
    const route = isWithdrawn ? undefined : best
    const shared =
      isOwn || isWithdrawn || siblings.length === 0
        ? undefined
        : this.#deps.table.selectExternal(destination)
    const before = this.#advertised.get(destination)
    if (route === undefined && before === undefined) return 0
    const isSame = route === before?.route && shared === before?.shared
    if (before !== undefined && isSame && !this.#haveReceiversChanged) return 0
    const state = before ?? newAdvertised()
    const nowMs = this.#deps.env.clock.monotonic()
    const sentBefore = this.#messagesSent()

    const receivers = this.#receivers(destination, route, clusters)
    this.#withdrawFromOthers(destination, state, receivers, clusters)
    const isRouteDue = this.#isDue(destination, route, state.route, state.routeSentMs, nowMs)
    const isSharedDue = this.#isDue(destination, shared, state.shared, state.sharedSentMs, nowMs)
    const targets = this.#targets(state, receivers, clusters, isRouteDue)
    const inside =
      shared === undefined ? [] : siblings.filter((node) => isSharedDue || this.#newPeers.has(node))
    if (shared === route) targets.push(...inside)
    else this.#announce(destination, shared, inside, nowMs)
    this.#announce(destination, route, targets, nowMs)
    if (shared === undefined) this.#withdraw(destination, state.shared, siblings)

    if (isRouteDue) {
      state.route = route
      state.routeSentMs = nowMs
    }
    if (isSharedDue || shared === undefined) {
      state.shared = shared
      state.sharedSentMs = nowMs
    }
    if (route === undefined) this.#advertised.delete(destination)
    else this.#advertised.set(destination, state)
    return this.#messagesSent() - sentBefore
  }

  /** Returns the neighbouring clusters to which the route may be exported. */
  #receivers(
    destination: string,
    route: AdvertisedRoute | undefined,
    clusters: ReadonlyMap<string, unknown>,
  ): ReadonlySet<string> {
    const receivers = new Set<string>()
    if (route === undefined) return receivers
    const subject = this.#policySubject(destination, route)
    if (exportPolicyRefusal(this.#rules, subject) !== undefined) return receivers
    for (const cluster of clusters.keys())
      if (exportRefusal(this.#rules, subject, route.path, cluster) === undefined)
        receivers.add(cluster)
    return receivers
  }

  /**
   * Returns the nodes of the receiving clusters that need the route. If the route is new to a
   * cluster, all of its nodes need it. Otherwise only the newly linked nodes do.
   */
  #targets(
    state: Advertised,
    receivers: ReadonlySet<string>,
    clusters: ReadonlyMap<string, readonly string[]>,
    isDue: boolean,
  ): string[] {
    const targets: string[] = []
    for (const cluster of receivers) {
      const isForAll = isDue || !state.clusters.has(cluster)
      for (const node of clusters.get(cluster) ?? [])
        if (isForAll || this.#newPeers.has(node)) targets.push(node)
      state.clusters.add(cluster)
    }
    return targets
  }

  /**
   * Withdraws the previous route from the clusters that hold it but may not receive the new one.
   */
  #withdrawFromOthers(
    destination: string,
    state: Advertised,
    receivers: ReadonlySet<string>,
    clusters: ReadonlyMap<string, readonly string[]>,
  ): void {
    const targets: string[] = []
    for (const cluster of state.clusters) {
      if (receivers.has(cluster)) continue
      state.clusters.delete(cluster)
      targets.push(...(clusters.get(cluster) ?? []))
    }
    this.#withdraw(destination, state.route, targets)
  }

  /** Returns true if a route differs from the advertised one and must be sent now. */
  #isDue(
    destination: string,
    route: AdvertisedRoute | undefined,
    before: AdvertisedRoute | undefined,
    sentMs: number,
    nowMs: number,
  ): boolean {
    if (route === undefined || route === before) return false
    const isRefresh =
      before !== undefined && destination !== this.#clusterId && samePath(route.path, before.path)
    if (!isRefresh) return true
    if (route.ttlSeconds < REFRESH_GAP_TTL_MIN_SECONDS || nowMs - sentMs >= REFRESH_GAP_MS)
      return true
    this.#delayed.add(destination)
    return false
  }

  #announce(
    destination: string,
    route: AdvertisedRoute | undefined,
    targets: readonly string[],
    nowMs: number,
  ): void {
    if (route === undefined || targets.length === 0) return
    const message: RouteAnnouncement = {
      destination: { cluster_id: destination },
      path: { hops: route.path },
      metrics: route.metrics,
      advertiser: this.#clusterId,
      advertised_at: this.#deps.env.clock.wall(),
      ttl_seconds: remainingTtlSeconds(route, nowMs),
      epoch: this.#deps.nextEpoch(),
      route_tags: route.tags,
      ...UNSIGNED,
    }
    this.#counters.announcements_sent++
    this.#send(message, targets)
  }

  #withdraw(
    destination: string,
    route: AdvertisedRoute | undefined,
    targets: readonly string[],
  ): void {
    if (route === undefined || targets.length === 0) return
    const message: RouteWithdrawal = {
      destination: { cluster_id: destination },
      path: { hops: route.path },
      advertiser: this.#clusterId,
      withdrawn_at: this.#deps.env.clock.wall(),
      epoch: this.#deps.nextEpoch(),
      route_tags: route.tags,
      ...UNSIGNED,
    }
    this.#counters.withdrawals_sent++
    this.#send(message, targets)
  }

  #send(message: RouteMessage, targets: readonly string[]): void {
    this.#counters.copies_sent += targets.length
    this.#deps.transmitter.send(this.#deps.security.sign?.(message) ?? message, targets)
  }

  #messagesSent(): number {
    return this.#counters.announcements_sent + this.#counters.withdrawals_sent
  }
}

function newAdvertised(): Advertised {
  return {
    route: undefined,
    routeSentMs: 0,
    clusters: new Set(),
    shared: undefined,
    sharedSentMs: 0,
  }
}
