import type { FindHolder } from '../../http-api/index.ts'
import type { EndpointDetails, NetworkSnapshot } from '../../transport/index.ts'
import type { Explainer } from '../diagnosis/explainer.ts'
import type { NodeFacts } from '../diagnosis/node-facts.ts'
import type { NodeSnapshot } from '../lifecycle/node-snapshot.ts'
import type { Restart } from '../lifecycle/restart.ts'
import type { SettingsInForce } from '../lifecycle/settings-in-force.ts'
import type { WorkerPool } from '../placement/worker-pool.ts'

/** The view of a running node that its monitoring uses. All values are read on demand. */
export interface MonitoredNode {
  /** The software version. */
  readonly version: string
  readonly explain: Explainer
  readonly workers: Pick<WorkerPool, 'hasRoom' | 'queueMax' | 'snapshot'>
  readonly settings: SettingsInForce
  readonly restart: Restart
  isRunning(): boolean
  monitoringUrl(): string | null
  snapshot(): NodeSnapshot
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
