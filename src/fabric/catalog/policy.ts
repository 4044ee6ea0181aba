/**
 * Which entries this node accepts into its catalog.
 *
 * Clusters are the trust boundary: an entry of a cluster that is not allowed is never accepted, and
 * removals of its keys are ignored. Function lists concern foreign clusters only; a federation
 * policy does not restrict the own cluster.
 */
import type { NameSet } from '../../base/index.ts'
import type { FunctionEntry } from '../../wire/index.ts'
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
  /** Besides the own cluster. */
  readonly allowedClusters: NameSet | 'any'
  /** Names of foreign functions; empty = all. */
  readonly allowedFunctions?: NameSet
  readonly blockedFunctions?: NameSet
  /**
   * False for an entry of a foreign cluster in a namespace that belongs to others. Call
   * `Catalog.reviewPolicy` when this changes.
   */
  readonly allowsNamespace?: (kind: CatalogKind, entry: CatalogEntry) => boolean
  /**
   * False for a node that is recorded as departed, but not for another process of it, if that is
   * known.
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

  /** Why all entries of a node are refused; undefined when it is accepted. */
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
    /** Why an entry is refused; undefined when it is accepted. */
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
