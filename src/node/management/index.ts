/**
 * The management module answers the questions of operators, and carries out their actions, for the
 * whole fabric. It implements the views that `http-api` serves. Only a node with monitoring loads
 * it.
 *
 * Start reading at monitoring/monitoring-loader.ts, and then monitoring/node-monitoring.ts.
 */

export {
  type AcknowledgementAnswers,
  /** @internal */
  createSharedAcknowledgements,
} from './common/shared-acknowledgements.ts'
export type { MonitoringServer } from './monitoring/monitoring.ts'
export type { MonitoringLoader, MonitoringLoaderDeps } from './monitoring/monitoring-loader.ts'
export type { NodeMonitoring } from './monitoring/node-monitoring.ts'
