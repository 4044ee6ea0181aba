/**
 * Determines the status of each node that a source lists: linked, waiting or refused, and which
 * side's rules refused it.
 */

import type { FabricHost } from '../../cluster/contract/index.ts'
import type { DialExplanation } from '../../cluster/fabric/index.ts'
import type { SourceStatus } from './finder.ts'
import type { FoundCluster } from './source.ts'

export interface FoundFacts {
  readonly nodeId: string
  readonly sources: readonly SourceStatus[]
  readonly dialing: Pick<FabricHost['dialing'], 'explain'>
  resolve(url: string): string
  /** Whether this node's rules allow a cluster. */
  isAllowed(clusterId: string): boolean
}

export type OutcomeCode = 'own_node' | 'linked' | 'not_allowed' | 'refused' | 'waiting'

export interface FoundNode {
  readonly cluster: FoundCluster
  /** The name of the source that lists the node. */
  readonly source: string
  /** The node's cluster, or null if it is unknown. Some sources list only addresses. */
  readonly clusterId: string | null
  readonly code: OutcomeCode
  /** The status as a sentence without a subject, such as "is linked". */
  readonly text: string
  readonly dial: DialExplanation | undefined
}

export function foundNodes({
  dialing,
  isAllowed,
  nodeId,
  resolve,
  sources,
}: FoundFacts): FoundNode[] {
  const dials = new Map(dialing.explain().map((dial) => [dial.candidate, dial]))
  return sources.flatMap(({ clusters, knowsClusters, name }) =>
    clusters.map((cluster): FoundNode => {
      const id = resolve(cluster.server_url)
      const dial = dials.get(id)
      const clusterId = dial?.cluster_id ?? (knowsClusters ? cluster.cluster_id : null)
      return {
        cluster,
        source: name,
        clusterId,
        dial,
        ...outcomeOf(id === nodeId, knowsClusters && !isAllowed(cluster.cluster_id), dial),
      }
    }),
  )
}

function outcomeOf(
  isOwn: boolean,
  isBarred: boolean,
  dial: DialExplanation | undefined,
): Pick<FoundNode, 'code' | 'text'> {
  if (isOwn) return { code: 'own_node', text: 'is this node' }
  if (dial?.reason === 'linked' || dial?.reason === 'linked_by_peer')
    return { code: 'linked', text: 'is linked' }
  if (isBarred)
    return {
      code: 'not_allowed',
      text: 'is not dialled: federation_config of this node does not allow its cluster',
    }
  if (dial?.reason === 'refused')
    return { code: 'refused', text: `was dialled, but no link was established: ${dial.detail}` }
  if (dial === undefined)
    return {
      code: 'waiting',
      text: 'is not dialled: other nodes of its cluster are linked, or it comes next',
    }
  return {
    code: 'waiting',
    text: `is not linked now: ${dial.reason.replaceAll('_', ' ')}${dial.detail === '' ? '' : ` (${dial.detail})`}`,
  }
}
