/**
 * The data that all routes use: the node's views, the service's own statistics, and briefly cached
 * results.
 */
import type { Clock, Histogram } from '../../core/base/index.ts'
import type { MonitoringEndpoint } from '../../core/wire/index.ts'
import type { SeriesBook } from './prometheus/series-book.ts'
import { type MeasuredGraph, measured } from './topology.ts'
import type { MonitorViews } from './views.ts'

export interface MonitorContext {
  readonly views: MonitorViews
  readonly clock: Clock
  /** Returns the port that was actually bound. */
  port(): number
  /** Returns all routes, in the order in which the index lists them. */
  index(): readonly MonitoringEndpoint[]
  graph(): MeasuredGraph
  /** Response times in milliseconds, with one histogram per route pattern. */
  readonly requests: ReadonlyMap<string, Histogram>
  /** Tracks which time series have been exposed to Prometheus. */
  readonly series: SeriesBook
  /** Returns the OpenAPI document as JSON text. */
  openapi(): Promise<string>
}

/** How long the graph metrics are cached. Dashboards request four topology paths at once. */
const GRAPH_CACHE_MS = 1_000

/**
 * Returns a function that measures the graph at most once per second, however often it is called.
 */
export function graphOf(views: MonitorViews, clock: Clock): () => MeasuredGraph {
  let standing: MeasuredGraph | undefined
  let untilMs = 0
  return () => {
    const nowMs = clock.monotonic()
    if (standing === undefined || nowMs >= untilMs) {
      standing = measured(views.graph(), clock.wall(), views.federation?.())
      untilMs = nowMs + GRAPH_CACHE_MS
    }
    return standing
  }
}
