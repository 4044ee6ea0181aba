import type { NodeRow } from '../../../core/wire/index.ts'
import type { NodeProblems } from '../../diagnosis/index.ts'
import type { Asking, Systems } from '../../host/index.ts'
import type { DetailSources } from '../nodes/node-detail.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import type { SelfAnswers } from './own-answers.ts'

/** The data sources for answers about the whole fabric. */
export interface FabricSources {
  readonly details: DetailSources
  readonly table: NodeTable
  /** The answers that this node can give without asking others. */
  readonly self: SelfAnswers
  readonly asking: Asking<SelfAnswers>
  /** Returns the other nodes that are up and can be queried. */
  others(isWanted?: (row: NodeRow) => boolean): readonly NodeRow[]
  readonly problems: Pick<NodeProblems, 'present'>
  readonly systems: Pick<Systems, 'tables' | 'views'>
  /** When this node started, in Unix seconds. */
  readonly startedAt: number
}

export function idsOf(rows: readonly NodeRow[]): string[] {
  return rows.map(({ node_id }) => node_id)
}
