/**
 * Decides which entries this node accepts into its catalog.
 *
 * Clusters are the trust boundary. An entry of a cluster that is not allowed is never accepted, and
 * removals of that cluster's keys are ignored. The lists of allowed and blocked functions apply
 * only to foreign clusters, because a federation policy does not restrict the node's own cluster.
 */
import type { NameSet } from '../../../core/base/index.ts'
import type { FunctionEntry } from '../../../core/wire/index.ts'
import type { CatalogEntry, CatalogKind } from './kinds.ts'

export type PolicyRefusal =
  | 'cluster_not_allowed'
  | 'node_not_allowed'
  | 'function_blocked'
  | 'function_not_allowed'
  /** The cluster may not announce in that namespace. */
  | 'namespace_denied'

export interface CatalogPolicyOptions {
  readonly clusterId: string
  /** The clusters that are allowed in addition to this node's own. */
  readonly allowedClusters: NameSet | 'any'
  /** The names of the foreign functions that are allowed. An empty set allows all of them. */
  readonly allowedFunctions?: NameSet
  readonly blockedFunctions?: NameSet
  /**
   * Returns false if a foreign cluster's entry is in a namespace that belongs to other clusters.
   * Call `Catalog.reviewPolicy` when the result changes.
   */
  readonly allowsNamespace?: (kind: CatalogKind, entry: CatalogEntry) => boolean
  /**
   * Returns false for a node that is recorded as departed, unless `instanceId` is known and
   * identifies a different process of that node.
   */
  readonly allowsNode?: (
    nodeId: string,
    clusterId: string,
    instanceId: string | undefined,
  ) => boolean
}

export type CatalogPolicy = ReturnType<typeof createCatalogPolicy>

export function createCatalogPolicy(options: CatalogPolicyOptions) {
  const {
    clusterId: own,
    allowedClusters,
    allowedFunctions,
    allowsNamespace,
    blockedFunctions,
    allowsNode,
  } = options

  const allowsCluster = (clusterId: string): boolean =>
    clusterId === own || allowedClusters === 'any' || allowedClusters.has(clusterId)

  /**
   * Returns the reason for refusing all entries of a node, or undefined if the node is accepted.
   */
  function nodeRefusal(
    nodeId: string,
    clusterId: string,
    instanceId?: string,
  ): PolicyRefusal | undefined {
    if (!allowsCluster(clusterId)) return 'cluster_not_allowed'
    if (allowsNode !== undefined && !allowsNode(nodeId, clusterId, instanceId))
      return 'node_not_allowed'
    return undefined
  }

  return {
    allowsCluster,
    nodeRefusal,
    /** Returns the reason for refusing an entry, or undefined if the entry is accepted. */
    refusal(kind: CatalogKind, entry: CatalogEntry): PolicyRefusal | undefined {
      const refused = nodeRefusal(entry.node_id, entry.cluster_id)
      if (refused !== undefined || entry.cluster_id === own) return refused
      if (allowsNamespace?.(kind, entry) === false) return 'namespace_denied'
      if (kind !== 'functions') return undefined
      const { name } = (entry as FunctionEntry).identity
      if (blockedFunctions?.has(name) === true) return 'function_blocked'
      if (
        allowedFunctions !== undefined &&
        allowedFunctions.size > 0 &&
        !allowedFunctions.has(name)
      )
        return 'function_not_allowed'
      return undefined
    },
  }
}
