/**
 * Which clusters and nodes this node connects to: one decision with its reason, made before a new
 * node becomes a peer and before a foreign node is dialed.
 */
import { coversName, coversNodeUrl } from '../../base/index.ts'

export type FederationMode = 'strict_isolation' | 'explicit_bridging' | 'permissive_bridging'

/** The operator's configuration; the federation settings have this structure. */
export interface FederationPolicy {
  readonly federationMode: FederationMode
  /**
   * Clusters admitted under `explicit_bridging` without a bridge of their own; `*` stands for any
   * characters.
   */
  readonly allowedForeignClusterIds: readonly string[]
  readonly explicitBridges: readonly FederationBridge[]
  /** Log rejected connections at WARNING; default true. */
  readonly logConnectionRejections?: boolean
  /** Log accepted foreign connections at INFO; default true. */
  readonly logCrossFederationAttempts?: boolean
  /** Under `permissive_bridging`, log them at WARNING instead; default false. */
  readonly logCrossFederationWarnings?: boolean
}

export interface FederationBridge {
  readonly remoteClusterId: string
  /** Node ids admitted over the bridge; empty: every node of the cluster. */
  readonly allowedRemoteNodes: readonly string[]
}

export const STRICT_ISOLATION: FederationPolicy = {
  federationMode: 'strict_isolation',
  allowedForeignClusterIds: [],
  explicitBridges: [],
}

export type FederationVerdict =
  | 'authorized'
  | 'authorized_with_warning'
  | 'rejected_cluster_mismatch'
  | 'rejected_not_allowed'

export type FederationReason =
  | 'same_cluster'
  | 'strict_isolation'
  | 'permissive_mode'
  | 'bridge_admits_cluster'
  | 'bridge_lists_node'
  | 'bridge_lists_other_nodes'
  | 'cluster_listed'
  | 'cluster_not_listed'

export interface FederationDecision {
  readonly verdict: FederationVerdict
  readonly allowed: boolean
  /** The rule that decided. */
  readonly reason: FederationReason
  /** The answer to a refused peer, word for word; empty when it is allowed. */
  readonly message: string
}

/**
 * @param remoteNode node id of the peer; without one a bridge that lists nodes admits the cluster
 */
export function decideFederation(
  policy: FederationPolicy,
  localCluster: string,
  remoteCluster: string,
  remoteNode?: string,
): FederationDecision {
  if (remoteCluster === localCluster) return decision('authorized', 'same_cluster')
  switch (policy.federationMode) {
    case 'strict_isolation':
      return decision(
        'rejected_cluster_mismatch',
        'strict_isolation',
        `Connection rejected: cluster_id mismatch. Local: ${localCluster}, Remote: ${remoteCluster}. Cross-federation connections not allowed in current federation mode.`,
      )
    case 'permissive_bridging':
      return decision('authorized_with_warning', 'permissive_mode')
    case 'explicit_bridging': {
      const bridge = policy.explicitBridges.find((each) => each.remoteClusterId === remoteCluster)
      if (bridge === undefined) {
        return coversName(policy.allowedForeignClusterIds, remoteCluster)
          ? decision('authorized', 'cluster_listed')
          : notAllowed(remoteCluster, 'cluster_not_listed')
      }
      if (bridge.allowedRemoteNodes.length === 0 || remoteNode === undefined)
        return decision('authorized', 'bridge_admits_cluster')
      return bridge.allowedRemoteNodes.some((entry) => coversNodeUrl(entry, remoteNode))
        ? decision('authorized', 'bridge_lists_node')
        : notAllowed(remoteCluster, 'bridge_lists_other_nodes')
    }
  }
}

/** @param message why not; empty: it is allowed */
function decision(
  verdict: FederationVerdict,
  reason: FederationReason,
  message = '',
): FederationDecision {
  return { verdict, allowed: message === '', reason, message }
}

function notAllowed(remoteCluster: string, reason: FederationReason): FederationDecision {
  const message = `Connection rejected: cluster '${remoteCluster}' not in allowed foreign clusters list.`
  return decision('rejected_not_allowed', reason, message)
}
