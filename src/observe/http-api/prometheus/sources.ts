/** All data sources for the node's own metrics. Each is read once per scrape. */
import type { Histogram } from '../../../core/base/index.ts'
import type {
  Alert,
  ClusterHealth,
  ConnectionMetrics,
  Readiness,
  TransportHealthSnapshot,
  UnifiedMetrics,
} from '../../../core/wire/index.ts'
import type { NodeFigures } from './figures.ts'

export interface MetricSources {
  readonly figures: NodeFigures
  readonly unified: UnifiedMetrics
  readonly clusters: Readonly<Record<string, ClusterHealth>>
  readonly connections: ConnectionMetrics
  readonly transport: Readonly<Record<string, TransportHealthSnapshot>>
  readonly alerts: readonly Alert[]
  readonly readiness: Readiness
  readonly identity: {
    readonly node_id: string
    readonly cluster_id: string
    readonly version: string
  }
  /** The service's response times in milliseconds, by route pattern. */
  readonly requests: ReadonlyMap<string, Histogram>
}
