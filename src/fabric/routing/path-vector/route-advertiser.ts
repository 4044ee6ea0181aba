/**
 * Advertises routes: which neighbour has which of our routes, and what it gets when they change
 * (the Adj-RIB-Out of BGP, RFC 4271 §3.2).
 *
 * Neighbouring clusters get only the best route to each destination. A neighbour that is on the
 * path gets none (split horizon). If it has an older route of ours, that one is withdrawn, since it
 * would otherwise keep using a path that no longer exists. All others get a withdrawal only when no
 * route is left. Changes within one turn of the event loop are sent once, with their state at the
 * end.
 *
 * Nodes of the own cluster get the best route *over a link of this node* (as iBGP does, with
 * best-external, RFC 4271 §9.2.2 and draft-ietf-idr-best-external): an ordinary announcement whose
 * advertiser is the own cluster, the same one that other clusters get. Routes learned in this way
 * are never passed on inside the cluster, so none can go round there. All nodes of the cluster rank
 * routes alike, so no two of them send traffic to each other. Nodes of other implementations ignore
 * route messages from their own cluster.
 */
import type { Cancel, Env, LogScope } from '../../../base/index.ts'
import type { RouteAnnouncement, RouteMetrics, RouteWithdrawal } from '../../../wire/index.ts'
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

/** What can be advertised: a route of the table, or the own cluster. */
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

/** The routes of ours to one destination that other nodes have. */
interface Advertised {
  /** What neighbouring clusters have. */
  route: AdvertisedRoute | undefined
  routeSentMs: number
  /** The clusters that have it. */
  readonly clusters: Set<string>
  /** What the other nodes of the own cluster have. */
  shared: AdvertisedRoute | undefined
  sharedSentMs: number
}

interface Audience {
  /** Linked nodes of each neighbouring cluster. */
  readonly clusters: ReadonlyMap<string, readonly string[]>
  /** Linked nodes of the own cluster. */
  readonly siblings: readonly string[]
}

const UNSIGNED = { signature: '', public_key: '', signature_algorithm: 'ed25519' }

export class RouteAdvertiser {
  readonly #deps: RouteAdvertiserDeps
  readonly #nodeId: string
  readonly #clusterId: string
  #rules: ExportRules
  /** The route to the own cluster; undefined before the start and after its withdrawal. */
  #ownRoute: AdvertisedRoute | undefined
  /** By destination. */
  readonly #advertised = new Map<string, Advertised>()
  /** Destinations whose routes have changed in this turn. */
  readonly #pending = new Set<string>()
  /** Destinations that an operator has withdrawn: nobody gets a route of ours to them. */
  readonly #withdrawn = new Set<string>()
  /** Destinations whose refresh came too early after the last one. */
  readonly #delayed = new Set<string>()
  /** Nodes that must get the routes that others have already. */
  readonly #newPeers = new Set<string>()
  /** Not only the routes, but also the receivers may have changed. */
  #haveReceiversChanged = false
  #cancelFlush: Cancel | undefined
  #isStopped = false
  readonly #counters = {
    announcements_sent: 0,
    withdrawals_sent: 0,
    /** One for each node that a message was sent to. */
    copies_sent: 0,
    publish_failures: 0,
  }

  constructor(deps: RouteAdvertiserDeps, { clusterId, nodeId, rules }: RouteAdvertiserOptions) {
    this.#deps = deps
    this.#clusterId = clusterId
    this.#nodeId = nodeId
    this.#rules = rules
  }

  /** The routes to a destination have changed; the result is advertised at the end of this turn. */
  routeChanged(destination: string): void {
    if (this.#isStopped) return
    this.#pending.add(destination)
    this.#cancelFlush ??= this.#deps.env.timers.after(0, () => this.#flush())
  }

  /**
   * Advertises refreshes that were delayed because they came too often; call this about once a
   * second.
   */
  flushDelayed(): void {
    for (const destination of this.#delayed) this.routeChanged(destination)
    this.#delayed.clear()
  }

  /** A node was linked: it gets all relevant routes. */
  peerConnected(nodeId: string): void {
    this.#newPeers.add(nodeId)
    this.#reviseAll(this.#deps.neighbors.clusterOf(nodeId) !== this.#clusterId)
  }

  /**
   * Takes a route back from all that have it, and announces none until {@link restore} or
   * {@link announceAgain}.
   */
  withdraw(destination: string): void {
    this.#withdrawn.add(destination)
    this.#haveReceiversChanged = true
    this.routeChanged(destination)
  }

  /** Ends {@link withdraw} for one destination. */
  restore(destination: string): void {
    this.#withdrawn.delete(destination)
    this.#haveReceiversChanged = true
    this.routeChanged(destination)
  }

  get withdrawn(): ReadonlySet<string> {
    return this.#withdrawn
  }

  /** Neighbouring clusters that have a route of ours. */
  receiversOf(destination: string): readonly string[] {
    return [...(this.#advertised.get(destination)?.clusters ?? [])]
  }

  /** Announces all routes again, also those that were withdrawn, to all that may have them. */
  announceAgain(): void {
    this.#withdrawn.clear()
    for (const { nodeId } of this.#deps.neighbors.connectedPeers()) this.#newPeers.add(nodeId)
    this.#reviseAll(true)
  }

  /** The last link to a cluster is gone, so its routes from here are too. */
  neighborLost(clusterId: string): void {
    for (const { clusters } of this.#advertised.values()) clusters.delete(clusterId)
  }

  /** Advertises the own cluster, at once. `sent` when at least one neighbour gets it. */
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

  /** Withdraws the own cluster, at once. */
  withdrawOwn(): void {
    this.#ownRoute = undefined
    this.#update(this.#clusterId, this.#audience())
  }

  setRules(rules: ExportRules): void {
    this.#rules = rules
    this.#reviseAll(true)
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
   * @param withOwn false for changes that concern only nodes of the own cluster: they do not get
   *   the own cluster's route
   */
  #reviseAll(withOwn: boolean): void {
    this.#haveReceiversChanged = true
    for (const destination of this.#advertised.keys())
      if (withOwn || destination !== this.#clusterId) this.routeChanged(destination)
    for (const destination of this.#deps.table.destinations()) this.routeChanged(destination)
    if (withOwn && this.#ownRoute !== undefined) this.routeChanged(this.#clusterId)
    if (this.#pending.size === 0) this.#allRevised()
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
    else this.#allRevised()
  }

  #allRevised(): void {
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
   * of messages.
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

  /** The neighbouring clusters that may have the route. */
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
   * Nodes of these clusters that need the route: all, if it is new to their cluster, or those that
   * were just linked.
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

  /** Withdraws the route from clusters that have one of ours, and may not have the new one. */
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

  /** Whether a route differs from the advertised one and must be sent now. */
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
