/**
 * What the systems of this node answer about themselves: to its own dashboard, and to those of
 * other nodes.
 */
import type { SystemRow } from '../../wire/index.ts'
import type { ListedTable, Systems } from '../wiring/systems.ts'
import type { DetailSources } from './nodes/node-detail.ts'
import { resolutionOf } from './resolutions.ts'

export function ownSystemAnswers(details: DetailSources, systems: Systems) {
  return {
    /** Undefined: the system is switched off here, or this version does not have it. */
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
      // Whoever reads it may look at the page of another node.
      const reason = explanation.reason.replace(/^this node\b/, details.nodeId)
      return resolutionOf(kind, { ...explanation, reason }, [], [], details.nameOf)
    },
  }
}

/** @param isOfFabric whether rows about other nodes are wanted too */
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
