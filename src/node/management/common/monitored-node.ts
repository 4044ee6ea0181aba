import type { EndpointDetails, NetworkSnapshot } from '../../../core/transport/index.ts'
import type { FindHolder } from '../../../observe/http-api/index.ts'
import type { Explainer, NodeFacts } from '../../diagnosis/index.ts'
import type { MeasuredSnapshot, Restart, SettingsInForce, WorkerPool } from '../../host/index.ts'

/** The view of a running node that its monitoring uses. All values are read on demand. */
export interface MonitoredNode {
  /** The software version. */
  readonly version: string
  /** When the node began to measure, in Unix seconds. */
  readonly startedAt: number
  readonly explain: Explainer
  readonly workers: Pick<WorkerPool, 'hasRoom' | 'queueMax' | 'snapshot'>
  readonly settings: SettingsInForce
  readonly restart: Restart
  isRunning(): boolean
  monitoringUrl(): string | null
  snapshot(): MeasuredSnapshot
  diagnosis(): NodeFacts
  network(): NetworkSnapshot | undefined
  /**
   * Looks up the holder of a personal token for the monitoring service. Undefined if no such tokens
   * are accepted.
   */
  readonly findHolder: FindHolder | undefined
  /** Returns the endpoints of the node's listeners. */
  endpoints(): EndpointDetails
}
