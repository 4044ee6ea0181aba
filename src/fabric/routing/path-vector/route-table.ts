/**
 * The known routes: a few for each destination cluster, in the order of preference.
 *
 *     const table = new RouteTable({ clock, log, onBest },
 *       { clusterId: 'moss', routeTtlSeconds: 30, ... })
 *     table.apply(announcement, { nodeId, clusterId: 'oslo' }, link)     // 'accepted', or why not
 *     table.select('bergen', ['trondheim'])?.nextHop                     // 'oslo'
 *
 * Routes are kept sorted, so that the first one is the answer. The lifetime of a route counts from
 * its receipt, by this node's monotonic clock. The order of arrival decides nothing: a neighbour
 * that floods the table loses its own routes, not those of others.
 */
import type { Clock, LogScope } from '../../../base/index.ts'
import type { RouteAnnouncement, RouteMetrics, RouteWithdrawal } from '../../../wire/index.ts'
import type { LinkMetrics } from '../neighbor.ts'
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
import {
  countRejection,
  createRouteCounters,
  type RouteStatistics,
  routeStatistics,
  type TrackedDestination,
} from './route-statistics.ts'

export interface RouteTableDeps {
  readonly clock: Clock
  readonly log: LogScope
  /** Called when the best route to a destination changes. */
  readonly onBest?: (change: RouteChange) => void
}

export interface RouteTableOptions {
  readonly clusterId: string
  /** Lifetime of the own announcements, s: limits the lifetime of others. */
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
   * Its latest route to a destination replaces the previous one, whatever the path. Otherwise,
   * different paths are different routes.
   */
  readonly replaces: boolean
}

type StoredRoute = { -readonly [K in keyof Route]: Route[K] }

interface Entry {
  readonly destination: string
  /** Best first, expired ones included until the next change or purge. */
  readonly routes: StoredRoute[]
  earliestExpiryMs: number
  best: Route | undefined
  /** The advertiser whose quota it counts against. */
  introducedBy: string
  readonly firstSeenMs: number
  bestChangedMs: number
}

const NONE: readonly string[] = []

export class RouteTable {
  readonly #deps: RouteTableDeps
  readonly #clusterId: string
  readonly #destinationsMax: number
  readonly #ttlSecondsMax: number
  #policy: RoutePolicy
  #order: (a: Route, b: Route) => number
  readonly #entries = new Map<string, Entry>()
  readonly #quota: DestinationQuota
  readonly #dampening: FlapDampening
  readonly #counters = createRouteCounters()
  /** Worse routes that were replaced by better ones. */
  #routesDisplaced = 0

  constructor(deps: RouteTableDeps, options: RouteTableOptions) {
    this.#deps = deps
    this.#clusterId = options.clusterId
    this.#destinationsMax = options.destinationsMax ?? DESTINATIONS_MAX
    this.#ttlSecondsMax = options.routeTtlSeconds * LIFETIME_TTLS_MAX
    this.#policy = options.policy
    this.#order = createRouteOrder(this.#policy)
    this.#quota = new DestinationQuota(this.#destinationsMax)
    this.#dampening = new FlapDampening(options.stability)
  }

  /** Processes an announcement of a neighbouring cluster. */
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

  /** Processes an announcement of a node of the own cluster about its own links. */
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

  /** Removes every route to the destination that the sender has announced; returns them. */
  withdraw(withdrawal: RouteWithdrawal, from: RouteSender): readonly Route[] {
    this.#counters.withdrawals_received++
    const entry = this.#entries.get(withdrawal.destination.cluster_id)
    if (entry === undefined || !isValidWithdrawal(withdrawal, from.clusterId)) return []
    const peer = from.clusterId === this.#clusterId ? from.nodeId : from.clusterId
    // A late copy from before the node announced the route again. Clocks of different nodes are not
    // compared.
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

  /** The last link to a neighbouring cluster is gone. */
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
   * A node is gone, but its cluster is not: its routes stay until they expire, and any other node
   * of the cluster may renew them at once.
   */
  sourceLost(nodeId: string): void {
    for (const { routes } of this.#entries.values())
      for (const route of routes) if (route.source === nodeId) route.source = ''
  }

  /** Removes what has expired. Returns the destinations concerned. */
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
   * The best route that crosses none of the clusters in `avoid` and does not leave through one of
   * the sibling nodes in `avoidNodes`. Does not allocate.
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

  /** The best route over a link of this node itself. */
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

  /** Routes stay, whatever the new policy; their order follows it at once. */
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
    for (const { destination, routes, firstSeenMs, bestChangedMs } of this.#entries.values()) {
      const liveRoutes = routes.filter((route) => !isExpired(route, nowMs)).length
      if (liveRoutes > 0)
        tracked.push({
          clusterId: destination,
          liveRoutes,
          convergenceMs: bestChangedMs - firstSeenMs,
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
    const ttlSeconds = Math.min(announcement.ttl_seconds, this.#ttlSecondsMax)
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
    if (entry === undefined) {
      if (!this.#quota.admits(peer)) return this.#reject('table_full')
      entry = {
        destination: route.destination,
        routes: [],
        earliestExpiryMs: Number.POSITIVE_INFINITY,
        best: undefined,
        introducedBy: peer,
        firstSeenMs: nowMs,
        bestChangedMs: nowMs,
      }
      this.#entries.set(route.destination, entry)
      this.#quota.add(peer)
    } else {
      const { routes } = entry
      const before = routes.filter(
        (held) => !isExpired(held, nowMs) && isBefore(held, route, replaces),
      )
      if (before.some((held) => isStale(route, held, nowMs))) return this.#reject('stale')
      for (const held of before) routes.splice(routes.indexOf(held), 1)
    }
    this.#removeExpired(entry, nowMs)
    this.#insertSorted(entry.routes, route)
    const evicted =
      entry.routes.length > ROUTES_PER_DESTINATION_MAX ? evictOne(entry.routes) : undefined
    this.#selectBest(entry, 'announcement', nowMs)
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

  /** Routes over siblings are tracked by the sibling that has them. */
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
   * After every change of an entry: updates everything derived from its routes, and reports a
   * change of the best one.
   */
  #selectBest(entry: Entry, reason: RouteChangeReason, nowMs: number): void {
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
      entry.bestChangedMs = nowMs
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

/**
 * Whether one announcement replaces another to the same destination. That a new path replaces the
 * old one (the implicit withdrawal of BGP, RFC 4271 §3.1) is necessary: otherwise, three clusters
 * that each still believe an old route of the next one would send traffic in circles until the last
 * of these routes has expired.
 */
function isBefore(held: Route, route: Route, replaces: boolean): boolean {
  if (peerOf(held) !== peerOf(route)) return false
  return (
    (replaces && (held.source === route.source || held.source === '')) ||
    samePath(held.path, route.path)
  )
}

/**
 * Whether the table has something newer along the same path. Another node of the same cluster,
 * whose epochs count separately, takes over when the node that announced the route has gone, or has
 * been silent for half of its lifetime: so the route outlives the node.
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
 * Removes the worst route of the advertiser with the most routes, so that ways through different
 * neighbours remain.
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
