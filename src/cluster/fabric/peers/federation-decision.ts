/**
 * Decides which clusters and nodes this node connects to. The same decision, with its reason, is
 * made before a new node becomes a peer and before a foreign node is dialed.
 */

import { coversName, coversNodeUrl } from '../../../core/base/index.ts'
import { CLUSTER_MISMATCH_TEXT } from '../../../core/wire/index.ts'

export type FederationMode = 'strict_isolation' | 'explicit_bridging' | 'permissive_bridging'

/** The operator's federation configuration, in the structure of the federation settings. */
export interface FederationPolicy {
  readonly federationMode: FederationMode
  /**
   * The clusters that `explicit_bridging` admits without a bridge of their own. A `*` matches any
   * characters.
   */
  readonly allowedForeignClusterIds: readonly string[]
  readonly explicitBridges: readonly FederationBridge[]
  /** Whether rejected connections are logged at WARNING level. Defaults to true. */
  readonly logConnectionRejections?: boolean
  /** Whether accepted foreign connections are logged at INFO level. Defaults to true. */
  readonly logCrossFederationAttempts?: boolean
  /**
   * Whether foreign connections accepted under `permissive_bridging` are logged at WARNING level
   * instead of INFO. Defaults to false.
   */
  readonly logCrossFederationWarnings?: boolean
}

export interface FederationBridge {
  readonly remoteClusterId: string
  /** The node ids admitted over the bridge. An empty list admits every node of the cluster. */
  readonly allowedRemoteNodes: readonly string[]
}

export const STRICT_ISOLATION: FederationPolicy = {
  federationMode: 'strict_isolation',
  allowedForeignClusterIds: [],
  explicitBridges: [],
}

export type FederationVerdict =
  'authorized' | 'authorized_with_warning' | 'rejected_cluster_mismatch' | 'rejected_not_allowed'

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
  /** The rule that determined the verdict. */
  readonly reason: FederationReason
  /** The exact text sent to a refused peer, or an empty string if the peer is allowed. */
  readonly message: string
}

/**
 * Decides whether a node of `localCluster` may link to `remoteCluster`.
 * @param remoteNode The peer's node id. If it is omitted, a bridge admits its cluster even if the
 *   bridge lists specific nodes.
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
        `Connection rejected: ${CLUSTER_MISMATCH_TEXT.write({ local: localCluster, remote: remoteCluster })} Cross-federation connections not allowed in current federation mode.`,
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

/**
 * Builds a decision.
 * @param message The refusal text. An empty string means that the link is allowed.
 */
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
