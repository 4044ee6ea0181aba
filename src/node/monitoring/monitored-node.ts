import type { FindHolder } from '../../http-api/index.ts'
import type { EndpointDetails, NetworkSnapshot } from '../../transport/index.ts'
import type { Explainer } from '../diagnosis/explainer.ts'
import type { NodeFacts } from '../diagnosis/node-facts.ts'
import type { NodeSnapshot } from '../lifecycle/node-snapshot.ts'
import type { Restart } from '../lifecycle/restart.ts'
import type { SettingsInForce } from '../lifecycle/settings-in-force.ts'
import type { WorkerPool } from '../placement/worker-pool.ts'

/** A running node as its monitoring asks it. Everything is read when somebody wants to know. */
export interface MonitoredNode {
  /** Of the software. */
  readonly version: string
  readonly explain: Explainer
  readonly workers: Pick<WorkerPool, 'hasRoom' | 'snapshot'>
  readonly settings: SettingsInForce
  readonly restart: Restart
  isRunning(): boolean
  monitoringUrl(): string | null
  snapshot(): NodeSnapshot
  diagnosis(): NodeFacts
  network(): NetworkSnapshot | undefined
  /** Who may use the monitoring service by a token of his own; undefined: nobody. */
  readonly findHolder: FindHolder | undefined
  /** Of its listeners. */
  endpoints(): EndpointDetails
}
