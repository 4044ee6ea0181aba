/** Remembers where lost routes led, so that the search for the cause knows where to look. */
import type { Clock } from '../../../core/base/index.ts'
import type { Neighbor } from '../neighbor.ts'
import type { RouteChange } from './ports.ts'
import type { Route } from './route.ts'

/** If there are more, the cluster that was lost first is dropped. */
const CLUSTERS_MAX = 1_000
/** Routes that are lost within this time of each other are taken to have one cause. */
const TOGETHER_MS = 30_000

export class LostRoutes {
  readonly #clock: Clock
  readonly #routes = new Map<string, { readonly route: Route; readonly atMs: number }>()
  /** The node of each cluster whose link has ended last. */
  readonly #links = new Map<string, string>()
  readonly #expiredMs = new Map<string, number>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  routeChanged({ destination, kind, previous, reason }: RouteChange): void {
    const isOutranked = kind === 'changed' && (reason === 'announcement' || reason === 'policy')
    if (previous === undefined || isOutranked) return
    const atMs = this.#clock.monotonic()
    if (kind === 'lost' && reason === 'expired') keep(this.#expiredMs, destination, atMs)
    // Two border nodes that lose the same neighbour briefly route through each other. That route
    // would hide the neighbour.
    const known = this.#routes.get(destination)
    const wasBorder = known && known.route.via === undefined && atMs - known.atMs < TOGETHER_MS
    if (previous.via === undefined || !wasBorder)
      keep(this.#routes, destination, { route: previous, atMs })
  }

  connectionLost(nodeId: string, clusterId: string): void {
    keep(this.#links, clusterId, nodeId)
  }

  /** Returns the next hop of the current route, or else that of the route that was lost last. */
  lastHop(destination: string, current: Route | undefined): Neighbor | undefined {
    const route = current ?? this.#routes.get(destination)?.route
    if (route === undefined) return undefined
    // A route forgets its source if that node is lost before others of its cluster.
    const nodeId = route.via ?? (route.source || this.#links.get(route.nextHop))
    return nodeId === undefined ? undefined : { nodeId, clusterId: route.learnedFrom }
  }

  expiredSecondsAgo(destination: string): number | undefined {
    const atMs = this.#expiredMs.get(destination)
    return atMs === undefined ? undefined : (this.#clock.monotonic() - atMs) / 1000
  }
}

function keep<T>(map: Map<string, T>, cluster: string, value: T): void {
  map.delete(cluster)
  map.set(cluster, value)
  if (map.size > CLUSTERS_MAX) map.delete(map.keys().next().value as string)
}
