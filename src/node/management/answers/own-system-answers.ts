/**
 * The answers of this node's systems about themselves, for its own dashboard and for those of other
 * nodes.
 */

import { withNodeNamed } from '../../../cluster/contract/index.ts'
import type { SystemRow } from '../../../core/wire/index.ts'
import type { ListedTable, Systems } from '../../host/index.ts'
import type { DetailSources } from '../nodes/node-detail.ts'
import { resolutionOf } from './resolutions.ts'

export function ownSystemAnswers(details: DetailSources, systems: Systems) {
  return {
    /**
     * Returns the rows of a table, or undefined if its system is disabled here or does not exist in
     * this version.
     */
    rows(type: string) {
      const listed = systems.tables.find((table) => table.type === type)
      return rowsHere(details, listed, false)
    },
    /** The explanation as `/explain/KIND` returns it. */
    explanation: ({ kind, name }: { readonly kind: string; readonly name: string }) =>
      systems.views
        .find(({ explains }) => explains.some((one) => one.kind === kind))
        ?.explain(kind, name),
    async explained({ kind, name: subject }: { readonly kind: string; readonly name: string }) {
      const system = systems.views.find(({ explains }) => explains.some((one) => one.kind === kind))
      if (system?.isEnabled() !== true) return undefined
      const explanation = await details.explain.ask(kind, subject)
      const reason = withNodeNamed(explanation.reason, details.nodeId)
      return resolutionOf(kind, { ...explanation, reason }, [], [], details.nameOf)
    },
  }
}

/** @param isOfFabric Whether to include rows about other nodes. */
export function rowsHere(
  { clusterId, name, nameOf, nodeId }: DetailSources,
  table: ListedTable | undefined,
  isOfFabric: boolean,
): readonly SystemRow[] | undefined {
  return table?.rows(isOfFabric)?.map((row) => {
    const { node_id: id = nodeId } = row
    return { cluster_id: clusterId, name: id === nodeId ? name : nameOf(id), ...row, node_id: id }
  })
}
