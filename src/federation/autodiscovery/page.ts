/** The dashboard page for the registries that nodes use to discover each other. */
import type { SystemPage, SystemTableRow } from '../../cluster/contract/index.ts'
import type { SourceStatus } from './finder.ts'
import { type FoundFacts, foundNodes, type OutcomeCode } from './outcome.ts'
import type { RegistrationStatus } from './registrar.ts'

export const sourcesPage: SystemPage = {
  path: 'sources',
  title: 'Sources',
  about:
    'Registries in which nodes look for their own cluster and for others, and what became of those that they found.',
  tables: [
    {
      type: 'discovery_sources',
      title: 'Sources',
      row: 'source',
      columns: {
        name: 'What is asked, and where',
        state: 'Whether it answers, and why not',
        listed: 'Nodes that it lists, or listed last',
        node: 'The node that asks',
        answered_at: 'When its last good answer came',
        errors: 'Failed lookups',
        registered: 'The node that is listed as the entry point of this cluster',
      },
      none: 'No node looks for others in a registry.',
    },
    {
      type: 'found_nodes',
      title: 'Found there',
      row: 'node',
      columns: {
        name: 'The cluster that it is listed for',
        state: 'Whether it is linked, and why not',
        address: 'Where it is',
        source: 'Who lists it',
      },
      none: 'The sources list no node.',
      explain: {
        kind: 'cluster',
        question: 'Where was a cluster found, and what became of it?',
        example: 'beta',
      },
      isOfCluster: true,
    },
  ],
}

const FOUND_MAX = 500
const MARKS: Readonly<Record<OutcomeCode, SystemTableRow['mark']>> = {
  own_node: 'ok',
  linked: 'ok',
  waiting: 'info',
  // This is only informational, because the node was deliberately configured to exclude the
  // cluster.
  not_allowed: 'info',
  refused: 'warning',
}

export function sourceRows(
  sources: readonly SourceStatus[],
  registrations: readonly RegistrationStatus[],
): SystemTableRow[] {
  return sources.map(({ answeredAt, clusters, counts, name, trouble }) => {
    const registration = registrations.find((one) => one.name === name)
    const troubles = [trouble, registration?.trouble].flatMap((one) => one?.reason ?? [])
    return {
      ...stateOf(troubles, answeredAt),
      name,
      listed: clusters.length,
      answered_at: answeredAt ?? null,
      errors: counts.errors,
      registered: registration?.holder ?? null,
    }
  })
}

function stateOf(
  troubles: readonly string[],
  answeredAt: number | undefined,
): Pick<SystemTableRow, 'mark' | 'state'> {
  if (troubles.length > 0) return { mark: 'warning', state: troubles.join('; ') }
  if (answeredAt === undefined) return { mark: 'info', state: 'has not answered yet' }
  return { mark: 'ok', state: 'answers' }
}

/**
 * Builds the table rows for discovered nodes.
 * @param ownCluster This node's cluster id. Row ids use it because all nodes of a cluster discover
 *   the same nodes.
 */
export function foundRows(facts: FoundFacts, ownCluster: string): SystemTableRow[] {
  return foundNodes(facts)
    .slice(0, FOUND_MAX)
    .map(({ cluster: { cluster_id, server_url: address }, clusterId, code, source, text }) => ({
      id: `${ownCluster} ${source} ${address}`,
      ...(MARKS[code] !== undefined && { mark: MARKS[code] }),
      name: clusterId ?? cluster_id,
      state: code === 'own_node' ? `is ${facts.nodeId}` : text,
      address,
      source,
    }))
}
