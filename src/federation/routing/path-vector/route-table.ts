/**
 * The route table holds a few routes for each destination cluster, in order of preference.
 *
 *     const table = new RouteTable({ clock, log, onBest },
 *       { clusterId: 'moss', routeTtlSeconds: 30, ... })
 *     // returns 'accepted' or the reason for the refusal
 *     table.apply(announcement, { nodeId, clusterId: 'oslo' }, link)
 *     table.select('bergen', ['trondheim'])?.nextHop  // 'oslo'
 *
 * Routes are kept sorted, so a lookup returns the first usable one. A route's lifetime starts when
 * it is received and is measured on this node's monotonic clock. The order of arrival does not
 * decide which routes are kept: a neighbour that floods the table loses its own routes, not those
 * of other neighbours.
 */
import type { Clock, LogScope } from '../../../core/base/index.ts'
import type { RouteAnnouncement, RouteMetrics, RouteWithdrawal } from '../../../core/wire/index.ts'
import type { LinkMetrics } from '../neighbor.ts'
import {
  countRejection,
  createRouteCounters,
  type RouteStatistics,
  routeStatistics,
  type TrackedDestination,
} from '../statistics.ts'
import { DESTINATIONS_MAX, LIFETIME_TTLS_MAX, ROUTES_PER_DESTINATION_MAX } from './constants.ts'
import { DestinationQuota } from './destination-quota.ts'
import { type DampenedRoute, FlapDampening, type RouteStability } from './flap-dampening.ts'
import type { RouteChange, RouteChangeReason } from './ports.ts'
import { crosses, hasSameNextHop, isExpired, peerOf, type Route, samePath } from './route.ts'
import {
  isValidWithdrawal,
  pathRefusal,
  type RouteRefusal,
  sharedPathRefusal,
  timeRefusal,
} from './route-checks.ts'
import { explainSelection, type RouteExplanation } from './route-explanation.ts'
import { areValidMetrics, boundMetrics, extendMetrics } from './route-metrics.ts'
import { exceedsHops, policyRefusal, type RoutePolicy } from './route-policy.ts'
import { createRouteOrder, routeScore } from './route-score.ts'

export interface RouteTableDeps {
  readonly clock: Clock
  readonly log: LogScope
  /** Called when the best route to a destination changes. */
  readonly onBest?: (change: RouteChange) => void
}

export interface RouteTableOptions {
  readonly clusterId: string
  /**
   * The lifetime of this node's own announcements, in seconds. The cap on the lifetime of received
   * routes is derived from it.
   */
  readonly routeTtlSeconds: number
  readonly policy: RoutePolicy
  readonly stability: RouteStability
  readonly destinationsMax?: number
}

/** The direct neighbour that sent a message. */
export interface RouteSender {
  readonly nodeId: string
  readonly clusterId: string
  /**
   * True if the sender's latest route to a destination replaces its previous one, regardless of the
   * path. Otherwise, routes with different paths coexist.
   */
  readonly replaces: boolean
}

type StoredRoute = { -readonly [K in keyof Route]: Route[K] }

interface Entry {
  readonly destination: string
  /** The routes, best first. Expired ones stay until the next change or purge. */
  readonly routes: StoredRoute[]
  earliestExpiryMs: number
  best: Route | undefined
  /** The advertiser against whose quota the destination counts. */
  introducedBy: string
  /** When the latest series of changes of the best route began. */
  changesBeganMs: number
  bestChangedMs: number
}

const NONE: readonly string[] = []
/** A best route that has not changed for this long has converged. */
const CONVERGED_MS = 15_000

export class RouteTable {
  /** The longest lifetime that a received route gets. */
  readonly ttlSecondsMax: number
  readonly #deps: RouteTableDeps
  readonly #clusterId: string
  readonly #destinationsMax: number
  #policy: RoutePolicy
  #order: (a: Route, b: Route) => number
  readonly #entries = new Map<string, Entry>()
  readonly #quota: DestinationQuota
  readonly #dampening: FlapDampening
  readonly #counters = createRouteCounters()
  /** The number of routes that were evicted in favour of better ones. */
  #routesDisplaced = 0

  constructor(deps: RouteTableDeps, options: RouteTableOptions) {
    this.#deps = deps
    this.#clusterId = options.clusterId
    this.#destinationsMax = options.destinationsMax ?? DESTINATIONS_MAX
    this.ttlSecondsMax = options.routeTtlSeconds * LIFETIME_TTLS_MAX
    this.#policy = options.policy
    this.#order = createRouteOrder(this.#policy)
    this.#quota = new DestinationQuota(this.#destinationsMax)
    this.#dampening = new FlapDampening(options.stability)
  }

  /** Processes an announcement from a neighbouring cluster. */
  apply(
    announcement: RouteAnnouncement,
    from: RouteSender,
    link: LinkMetrics,
  ): 'accepted' | RouteRefusal {
    const nowMs = this.#deps.clock.monotonic()
    const destination = announcement.destination.cluster_id
    const { advertiser } = announcement
    const refusal =
      timeRefusal(announcement, this.#deps.clock.wall()) ??
      (from.clusterId === this.#clusterId ? 'self' : undefined) ??
      (policyRefusal(this.#policy, { destination, advertiser, tags: announcement.route_tags }) ===
      undefined
        ? undefined
        : 'policy') ??
      pathRefusal(announcement, this.#clusterId) ??
      (advertiser === from.clusterId ? undefined : 'advertiser_mismatch') ??
      this.#dampening.blockedBy(destination, advertiser, nowMs) ??
      (areValidMetrics(announcement.metrics) ? undefined : 'invalid_metrics')
    if (refusal !== undefined) return this.#reject(refusal)
    const metrics = extendMetrics(announcement.metrics, link)
    if (exceedsHops(this.#policy, metrics.hop_count)) return this.#reject('policy_metrics')
    const path = [this.#clusterId, ...announcement.path.hops]
    return this.#insert(
      this.#createRoute(announcement, path, metrics, undefined, from.nodeId, nowMs),
      from.replaces,
      nowMs,
    )
  }

  /**
   * Processes an announcement from another node of this cluster about a route over that node's own
   * links.
   */
  applyShared(announcement: RouteAnnouncement, nodeId: string): 'accepted' | RouteRefusal {
    const nowMs = this.#deps.clock.monotonic()
    const { hops } = announcement.path
    const subject = {
      destination: announcement.destination.cluster_id,
      advertiser: hops[1] ?? '',
      tags: announcement.route_tags,
    }
    const refusal =
      timeRefusal(announcement, this.#deps.clock.wall()) ??
      sharedPathRefusal(announcement, this.#clusterId) ??
      (policyRefusal(this.#policy, subject) === undefined ? undefined : 'policy') ??
      (areValidMetrics(announcement.metrics) ? undefined : 'invalid_metrics') ??
      (exceedsHops(this.#policy, announcement.metrics.hop_count) ? 'policy_metrics' : undefined)
    if (refusal !== undefined) return this.#reject(refusal)
    return this.#insert(
      this.#createRoute(
        announcement,
        hops,
        boundMetrics(announcement.metrics),
        nodeId,
        nodeId,
        nowMs,
      ),
      true,
      nowMs,
    )
  }

  /** Removes and returns every route to the destination that the sender has announced. */
  withdraw(withdrawal: RouteWithdrawal, from: RouteSender): readonly Route[] {
    this.#counters.withdrawals_received++
    const entry = this.#entries.get(withdrawal.destination.cluster_id)
    if (entry === undefined || !isValidWithdrawal(withdrawal, from.clusterId)) return []
    const peer = from.clusterId === this.#clusterId ? from.nodeId : from.clusterId
    // Ignore a delayed withdrawal that predates the same node's latest announcement. Timestamps
    // from different nodes are never compared.
    const isLate = (route: Route): boolean =>
      route.source === from.nodeId && withdrawal.withdrawn_at < route.advertisedAt
    const removed = this.#removeFrom(
      entry,
      (route) => peerOf(route) === peer && !isLate(route),
      'withdrawal',
      this.#deps.clock.monotonic(),
    )
    if (removed.length > 0) this.#counters.withdrawals_applied++
    return removed
  }

  /**
   * Removes and returns the routes learned from a neighbouring cluster, after the last link to it
   * has ended.
   */
  removeNeighbor(clusterId: string): readonly Route[] {
    return this.#removeFromAll(
      (route) => route.learnedFrom === clusterId && route.via === undefined,
      'neighbor_lost',
    )
  }

  removeSibling(nodeId: string): readonly Route[] {
    return this.#removeFromAll((route) => route.via === nodeId, 'sibling_lost')
  }

  /**
   * Handles the loss of one node of a cluster that is still linked. The node's routes stay until
   * they expire, and any other node of that cluster may renew them immediately.
   */
  sourceLost(nodeId: string): void {
    for (const { routes } of this.#entries.values())
      for (const route of routes) if (route.source === nodeId) route.source = ''
  }

  /** Removes expired routes, and returns the destinations that were affected. */
  purge(): readonly string[] {
    const nowMs = this.#deps.clock.monotonic()
    const concerned: string[] = []
    for (const entry of this.#entries.values()) {
      if (nowMs <= entry.earliestExpiryMs) continue
      concerned.push(entry.destination)
      this.#selectBest(entry, 'expired', nowMs)
    }
    this.#dampening.sweep(nowMs)
    return concerned
  }

  /** Counts a message that was refused before it reached the table. */
  countRefusal(kind: 'announcement' | 'withdrawal', reason: RouteRefusal): void {
    if (kind === 'announcement') this.#counters.announcements_rejected++
    else this.#counters.withdrawals_received++
    countRejection(this.#counters, reason)
  }

  /**
   * Returns the best route that crosses none of the clusters in `avoid` and does not leave through
   * any of this cluster's nodes in `avoidNodes`. It does not allocate memory.
   */
  select(
    destination: string,
    avoid: readonly string[] = NONE,
    avoidNodes: readonly string[] = NONE,
  ): Route | undefined {
    const routes = this.#entries.get(destination)?.routes
    if (routes === undefined) return undefined
    const nowMs = this.#deps.clock.monotonic()
    for (let i = 0; i < routes.length; i++) {
      const route = routes[i] as Route
      if (isExpired(route, nowMs) || (avoid.length > 0 && crosses(route.path, avoid))) continue
      if (avoidNodes.length > 0 && route.via !== undefined && avoidNodes.includes(route.via))
        continue
      return route
    }
    return undefined
  }

  /** Returns the best route that uses one of this node's own links. */
  selectExternal(destination: string): Route | undefined {
    const nowMs = this.#deps.clock.monotonic()
    return this.#entries
      .get(destination)
      ?.routes.find((route) => route.via === undefined && !isExpired(route, nowMs))
  }

  explainSelection(destination: string, avoid: readonly string[] = NONE): RouteExplanation {
    const routes = this.#entries.get(destination)?.routes ?? []
    return explainSelection(destination, avoid, routes, this.#policy, this.#deps.clock)
  }

  dampened(destination: string): readonly DampenedRoute[] {
    return this.#dampening.dampened(destination, this.#deps.clock.monotonic())
  }

  destinations(): IterableIterator<string> {
    return this.#entries.keys()
  }

  /**
   * Sets the policy and immediately ranks the stored routes by it. Stored routes are kept even if
   * the new policy would refuse them.
   */
  setPolicy(next: RoutePolicy): void {
    this.#policy = next
    this.#order = createRouteOrder(this.#policy)
    this.rank()
  }

  /** Scores and orders all routes again. */
  rank(): void {
    const nowMs = this.#deps.clock.monotonic()
    for (const entry of this.#entries.values()) {
      for (const route of entry.routes) route.score = routeScore(route.metrics, this.#policy)
      entry.routes.sort(this.#order)
      this.#selectBest(entry, 'policy', nowMs)
    }
  }

  setStability(next: RouteStability): void {
    this.#dampening.configure(next)
  }

  statistics(): RouteStatistics {
    const nowMs = this.#deps.clock.monotonic()
    const tracked: TrackedDestination[] = []
    for (const { destination, routes, changesBeganMs, bestChangedMs } of this.#entries.values()) {
      const liveRoutes = routes.filter((route) => !isExpired(route, nowMs)).length
      if (liveRoutes > 0)
        tracked.push({
          clusterId: destination,
          liveRoutes,
          convergenceMs: bestChangedMs - changesBeganMs,
        })
    }
    return routeStatistics(this.#counters, tracked)
  }

  snapshot() {
    return {
      destinations: this.#entries.size,
      destinations_max: this.#destinationsMax,
      routes_displaced: this.#routesDisplaced,
      stability: this.#dampening.snapshot(),
    }
  }

  #reject(reason: RouteRefusal): RouteRefusal {
    this.#counters.announcements_rejected++
    countRejection(this.#counters, reason)
    return reason
  }

  #createRoute(
    announcement: RouteAnnouncement,
    path: readonly string[],
    metrics: RouteMetrics,
    via: string | undefined,
    source: string,
    nowMs: number,
  ): StoredRoute {
    const nextHop = path[1] as string
    const ttlSeconds = Math.min(announcement.ttl_seconds, this.ttlSecondsMax)
    return {
      destination: announcement.destination.cluster_id,
      path,
      nextHop,
      metrics,
      advertiser: nextHop,
      learnedFrom: via === undefined ? nextHop : this.#clusterId,
      via,
      source,
      advertisedAt: announcement.advertised_at,
      ttlSeconds,
      epoch: announcement.epoch,
      tags: announcement.route_tags.length === 0 ? NONE : announcement.route_tags,
      receivedMs: nowMs,
      expiresMs: nowMs + ttlSeconds * 1000,
      score: routeScore(metrics, this.#policy),
    }
  }

  #insert(route: StoredRoute, replaces: boolean, nowMs: number): 'accepted' | RouteRefusal {
    const peer = peerOf(route)
    let entry = this.#entries.get(route.destination)
    const isRefresh = entry?.routes.some((held) => samePath(held.path, route.path)) === true
    if (entry === undefined) {
      if (!this.#quota.admits(peer)) return this.#reject('table_full')
      entry = {
        destination: route.destination,
        routes: [],
        earliestExpiryMs: Number.POSITIVE_INFINITY,
        best: undefined,
        introducedBy: peer,
        changesBeganMs: nowMs,
        bestChangedMs: nowMs,
      }
      this.#entries.set(route.destination, entry)
      this.#quota.add(peer)
    } else {
      const { routes } = entry
      const before = routes.filter(
        (held) => !isExpired(held, nowMs) && isReplacedBy(held, route, replaces),
      )
      if (before.some((held) => isStale(route, held, nowMs))) return this.#reject('stale')
      for (const held of before) routes.splice(routes.indexOf(held), 1)
    }
    this.#removeExpired(entry, nowMs)
    this.#insertSorted(entry.routes, route)
    const evicted =
      entry.routes.length > ROUTES_PER_DESTINATION_MAX ? evictOne(entry.routes) : undefined
    this.#selectBest(entry, 'announcement', nowMs, isRefresh)
    if (evicted === route) return this.#reject('crowded_out')
    if (evicted !== undefined) this.#routesDisplaced++
    this.#counters.announcements_accepted++
    return 'accepted'
  }

  #insertSorted(routes: StoredRoute[], route: StoredRoute): void {
    let at = routes.length
    while (at > 0 && this.#order(route, routes[at - 1] as Route) < 0) at--
    routes.splice(at, 0, route)
  }

  #removeExpired(entry: Entry, nowMs: number): void {
    if (nowMs <= entry.earliestExpiryMs) return
    const { routes } = entry
    let kept = 0
    for (const route of routes) {
      if (!isExpired(route, nowMs)) routes[kept++] = route
      else {
        this.#counters.routes_purged++
        this.#trackLoss(route, false, nowMs)
        if (this.#deps.log.debugOn)
          this.#deps.log.debug(
            `route purged: destination=${route.destination} advertiser=${route.advertiser} reason=expired`,
          )
      }
    }
    routes.length = kept
  }

  /**
   * Reports a lost route to flap dampening. Routes through another node of this cluster are
   * skipped, because that node tracks them.
   */
  #trackLoss(route: Route, hold: boolean, nowMs: number): void {
    if (route.via !== undefined) return
    const consequence = this.#dampening.routeLost(route.destination, route.advertiser, hold, nowMs)
    if (consequence === undefined || !this.#deps.log.debugOn) return
    const what = consequence === 'hold_down' ? 'hold-down' : 'suppression'
    this.#deps.log.debug(
      `route ${what}: destination=${route.destination} advertiser=${route.advertiser} reason=${hold ? 'lost' : 'expired'}`,
    )
  }

  /**
   * Updates everything that is derived from an entry's routes, and reports a change of the best
   * route. It is called after every change of an entry.
   */
  #selectBest(
    entry: Entry,
    reason: RouteChangeReason,
    nowMs: number,
    isReranked = reason === 'policy',
  ): void {
    this.#removeExpired(entry, nowMs)
    const { routes, best: previous, destination } = entry
    const best = routes[0]
    if (best === undefined) {
      this.#entries.delete(destination)
      this.#quota.remove(entry.introducedBy)
      if (previous !== undefined)
        this.#deps.onBest?.({ kind: 'lost', destination, reason, best, previous })
      return
    }
    entry.earliestExpiryMs = Math.min(...routes.map(({ expiresMs }) => expiresMs))
    if (!routes.some((route) => peerOf(route) === entry.introducedBy)) {
      this.#quota.transfer(entry.introducedBy, peerOf(best))
      entry.introducedBy = peerOf(best)
    }
    if (best === previous) return
    entry.best = best
    if (previous === undefined)
      this.#deps.onBest?.({ kind: 'gained', destination, reason, best, previous })
    else if (!hasSameNextHop(previous, best)) {
      // Two lasting paths take turns as their metrics vary, which is not convergence.
      if (!isReranked) noteConvergence(entry, nowMs)
      this.#deps.onBest?.({ kind: 'changed', destination, reason, best, previous })
    }
  }

  #removeFrom(
    entry: Entry,
    leaves: (route: Route) => boolean,
    reason: RouteChangeReason,
    nowMs: number,
  ): Route[] {
    const removed: Route[] = entry.routes.filter(leaves)
    if (removed.length === 0) return removed
    let kept = 0
    for (const route of entry.routes) if (!removed.includes(route)) entry.routes[kept++] = route
    entry.routes.length = kept
    for (const route of removed) this.#trackLoss(route, true, nowMs)
    this.#selectBest(entry, reason, nowMs)
    return removed
  }

  #removeFromAll(leaves: (route: Route) => boolean, reason: RouteChangeReason): Route[] {
    const nowMs = this.#deps.clock.monotonic()
    const removed: Route[] = []
    for (const entry of this.#entries.values())
      removed.push(...this.#removeFrom(entry, leaves, reason, nowMs))
    this.#counters.withdrawals_applied += removed.length
    return removed
  }
}

function noteConvergence(entry: Entry, nowMs: number): void {
  if (nowMs - entry.bestChangedMs > CONVERGED_MS) entry.changesBeganMs = nowMs
  entry.bestChangedMs = nowMs
}

/**
 * Returns true if `route` replaces `held`, a stored route to the same destination. A new path must
 * replace the old one (BGP's implicit withdrawal, RFC 4271 §3.1). Otherwise, three clusters that
 * each still hold an outdated route from the next one would send traffic in circles until the last
 * of those routes has expired.
 */
function isReplacedBy(held: Route, route: Route, replaces: boolean): boolean {
  if (peerOf(held) !== peerOf(route)) return false
  return (
    (replaces && (held.source === route.source || held.source === '')) ||
    samePath(held.path, route.path)
  )
}

/**
 * Returns true if `route` is no newer than the stored route that it would replace. Each node counts
 * its epochs separately, so another node of the same cluster may take over the route once the
 * original announcer is gone or has been silent for half of the route's lifetime. This lets the
 * route outlive the node that announced it.
 */
function isStale(route: Route, held: Route, nowMs: number): boolean {
  const isOthers = route.source !== held.source
  if (isOthers && (held.source === '' || nowMs - held.receivedMs > (held.ttlSeconds * 1000) / 2))
    return false
  return (
    route.epoch < held.epoch ||
    (route.epoch === held.epoch && route.advertisedAt <= held.advertisedAt)
  )
}

/**
 * Removes the worst route of the advertiser with the most routes, so that routes through different
 * neighbours are kept.
 */
function evictOne(routes: StoredRoute[]): StoredRoute {
  let evictedAt = routes.length - 1
  let most = 0
  for (let at = routes.length - 1; at >= 0; at--) {
    const peer = peerOf(routes[at] as Route)
    let count = 0
    for (const other of routes) if (peerOf(other) === peer) count++
    if (count > most) {
      most = count
      evictedAt = at
    }
  }
  return routes.splice(evictedAt, 1)[0] as StoredRoute
}
