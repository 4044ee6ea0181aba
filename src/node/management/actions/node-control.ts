/** The parts of a node that node actions can access. */

import type { ClusterEdge } from '../../../core/wire/index.ts'
import type { Restart } from '../../host/index.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import type { SettingsControl } from './settings-actions.ts'

export interface NodeControl extends SettingsControl {
  readonly restart: Restart
  readonly nodes: Pick<NodeTable, 'row' | 'rows'>
  /** Links between clusters, as this node knows them. */
  edges(): readonly ClusterEdge[]
  /** Returns the URL of the node's monitoring service, or null if it has none. */
  monitoringUrl(): string | null
}
