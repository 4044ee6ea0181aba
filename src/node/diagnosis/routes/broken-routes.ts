/**
 * Walks the routes on which calls or messages find no path, and keeps the results for the doctor's
 * rules. While nothing fails, it sends nothing.
 */
import {
  type BrokenRouteFacts,
  isCauseUnknown,
  isHopLost,
  isKeptOut,
  RECENT_SECONDS,
  type Refusal,
  type RouteBreak,
  toReportedBreak,
} from '../../../core/telemetry/index.ts'
import type { RemovedFunction, RunningFabric } from '../../host/index.ts'
import { isQuestionRefused } from './hop-questions.ts'
import { type WalkedRoute, walkRoute } from './route-walk.ts'

type Series = Pick<Refusal, 'count' | 'first_at' | 'last_at'>

/** Something that did not get to a cluster. Times are in Unix seconds. */
interface Failure extends Series {
  /** The failed calls that no success has followed. */
  readonly series?: Series | undefined
  readonly cluster: string
  /** The function, unless this node has only relayed the message. */
  readonly name?: string
  /** Set if the work was refused because this node of the cluster is no longer heard. */
  readonly offeredBy?: string | undefined
  /** The node to which the call was sent. */
  readonly target?: string
  /** Set if the calls have timed out, so that only a known cause blames the route. */
  readonly isUnanswered?: boolean
  /** How the function has left the catalog. */
  readonly how?: RemovedFunction['how']
}

interface Walk extends WalkedRoute {
  /** When the walk began, in Unix seconds. */
  readonly at: number
  readonly hadRoute: boolean
  /** The function whose admission was asked. */
  readonly fun: string | undefined
  /** How many walks in a row before this one had the same result. */
  readonly repeats: number
}

const CLUSTERS_MAX = 32
const FUNCTIONS_MAX = 20
const WALKS_AT_ONCE_MAX = 4
/** A single call that times out is far more often slow than lost. */
const TIMEOUTS_MIN = 3
/**
 * The pause between two walks of a route, which doubles while the result stays the same. Questions
 * count against the quota of other clusters, so a long walk also earns a second for each of them.
 */
const PAUSE_SECONDS_MIN = 4
const PAUSE_SECONDS_MAX = 60
/** A walk that found no cause cannot see a repair either, so it counts only while calls fail. */
const UNEXPLAINED_SECONDS = 15

export class BrokenRoutes {
  readonly #running: RunningFabric
  readonly #walks = new Map<string, Walk>()
  readonly #walking = new Set<string>()

  constructor(running: RunningFabric) {
    this.#running = running
  }

  /** Starts the walks that are due. A later call of {@link facts} has their results. */
  look(): void {
    const failures = this.#failures()
    const now = this.#running.host.env.clock.wall()
    for (const cluster of this.#walks.keys())
      if (!failures.has(cluster)) this.#walks.delete(cluster)
    const walkedAt = (cluster: string): number => this.#walks.get(cluster)?.at ?? 0
    const due = [...failures]
      .filter(([to, failed]) => !this.#walking.has(to) && isDue(this.#walks.get(to), failed, now))
      .sort(([a], [b]) => walkedAt(a) - walkedAt(b))
    for (const [cluster, failed] of due.slice(0, WALKS_AT_ONCE_MAX - this.#walking.size))
      void this.#walk(cluster, now, ownWorkIn(failed))
  }

  facts(): BrokenRouteFacts[] {
    if (this.#walks.size === 0) return []
    const now = this.#running.host.env.clock.wall()
    return [...this.#failures()].flatMap(([cluster, failed]) => {
      const { end, fun, hadRoute, hops = [] } = this.#walks.get(cluster) ?? {}
      if (end === undefined) return []
      if (!hadRoute && this.#hasRoute(cluster) && !keepsExpiring(end)) return []
      const calls = failed.flatMap((failure) => {
        // A route that keeps expiring lets some calls through.
        const series = keepsExpiring(end) ? failure : failure.series
        const { name } = failure
        if (series === undefined || name === undefined || !explains(end, failure)) return []
        if (concernsOneFunction(end) && name !== fun) return []
        const { count, first_at, last_at } = series
        const isOver = isCauseUnknown(end) && now - last_at > UNEXPLAINED_SECONDS
        return isOver ? [] : { name, count, first_at, last_at }
      })
      const path = hops.map((hop) => hop.node_id)
      return {
        cluster_id: cluster,
        path,
        end: toReportedBreak(end),
        calls: calls.slice(0, FUNCTIONS_MAX),
      }
    })
  }

  /** @param call The call that has failed last, or else a send or publication. */
  async #walk(cluster: string, at: number, call: Failure | undefined): Promise<void> {
    this.#walking.add(cluster)
    try {
      const hadRoute = this.#hasRoute(cluster)
      const walked = await walkRoute(this.#running, cluster, {
        fun: call?.name,
        node: call?.offeredBy ?? call?.target,
      })
      const before = this.#walks.get(cluster)
      const repeats = before && endsAlike(before, walked) ? before.repeats + 1 : 0
      this.#walks.set(cluster, { ...walked, at, fun: call?.name, hadRoute, repeats })
    } catch (error) {
      this.#running.host.env.log
        .scope('fabric.router')
        .error(`following the route to ${cluster} failed`, error)
    } finally {
      this.#walking.delete(cluster)
    }
  }

  #hasRoute(cluster: string): boolean {
    return this.#running.fabric.routing.routes.table.select(cluster) !== undefined
  }

  /** Returns the recent failures by cluster. */
  #failures(): ReadonlyMap<string, readonly Failure[]> {
    const { fabric, host, remote } = this.#running
    if (fabric.routingOnDemand.ifCreated === undefined) return new Map()
    const since = host.env.clock.wall() - RECENT_SECONDS
    const failures: Failure[] = [
      ...remote.unrouted
        .list()
        .filter(
          ({ isUnanswered, series }) => !isUnanswered || (series?.count ?? 0) >= TIMEOUTS_MIN,
        ),
      ...host.refusals.list().flatMap((refusal) => this.#failureOf(refusal) ?? []),
    ].filter(({ cluster, last_at }) => last_at >= since && cluster !== host.settings.clusterId)
    const own = ownWorkIn(failures)
    // Other clusters without a route may lie behind the same hop, and then belong to its problem.
    if (own !== undefined)
      for (const cluster of new Set(fabric.catalog.nodes().map((node) => node.cluster_id)))
        if (cluster !== host.settings.clusterId && !this.#hasRoute(cluster))
          failures.push({ cluster, count: 0, first_at: own.first_at, last_at: own.last_at })
    return new Map([...Map.groupBy(failures, ({ cluster }) => cluster)].slice(0, CLUSTERS_MAX))
  }

  /** The functions behind a lost hop leave the catalog in time, and calls are then refused here. */
  #failureOf(refusal: Refusal): Failure | undefined {
    const { count, first_at, kind, last_at, reason, subject } = refusal
    const series = { count, first_at, last_at }
    if (kind === 'route' || kind === 'own_route') return { cluster: subject, ...series }
    const { cluster: lastCluster, node: offeredBy = '' } = refusal.particulars ?? {}
    if (
      kind !== 'call' &&
      (reason === 'gone' || reason === 'unanswered') &&
      lastCluster !== undefined
    )
      return { cluster: lastCluster, offeredBy, ...series }
    if (kind !== 'call' || (reason !== 'gone' && reason !== 'node')) return undefined
    const { fabric, removed } = this.#running
    const last = removed.lastOf(subject)
    const cluster = (last ?? fabric.catalog.node(offeredBy))?.cluster_id
    if (cluster === undefined) return undefined
    return { cluster, name: subject, offeredBy, how: last?.how ?? 'expiry', ...series, series }
  }
}

/** Returns a call of this node, or else one of its sends or publications. */
function ownWorkIn(failures: readonly Failure[]): Failure | undefined {
  return (
    failures.find(({ name }) => name !== undefined) ??
    failures.find(({ offeredBy }) => offeredBy !== undefined)
  )
}

function concernsOneFunction({ reason }: RouteBreak): boolean {
  return reason === 'function_blocked' || reason === 'function_not_allowed'
}

function keepsExpiring({ reason }: RouteBreak): boolean {
  return reason === 'expired' || reason === 'link_state_expired'
}

function explains(end: RouteBreak, { cluster, how, isUnanswered, offeredBy }: Failure): boolean {
  if (isUnanswered) return end.reason === 'answer_out_of_hops'
  if (offeredBy === undefined) return true
  // A node that has said goodbye may be back, without being heard.
  const isUnheard = how === 'expiry' || how === 'departure'
  // The rules for lost nodes report a function whose own node or cluster has gone.
  return isKeptOut(end) || (isUnheard && isHopLost(end) && end.cluster_id !== cluster)
}

function endsAlike({ end: a }: WalkedRoute, { end: b }: WalkedRoute): boolean {
  return a?.reason === b?.reason && a?.node_id === b?.node_id
}

function pauseSecondsAfter({ end, questions, repeats }: Walk): number {
  if (isQuestionRefused(end)) return RECENT_SECONDS
  return Math.max(questions, Math.min(PAUSE_SECONDS_MIN * 2 ** repeats, PAUSE_SECONDS_MAX))
}

function isDue(walk: Walk | undefined, failed: readonly Failure[], now: number): boolean {
  if (walk === undefined) return true
  if (now - walk.at < pauseSecondsAfter(walk)) return false
  const canSeeRepair = walk.end !== undefined && !isCauseUnknown(walk.end)
  return canSeeRepair || failed.some(({ last_at }) => last_at > walk.at)
}
