/**
 * A plan holds the next hop of a message for another cluster, and the reasons why other hops were
 * not chosen. It uses the names of the wire format, because traces and errors contain plans.
 */

export type PlanReason =
  /** A next hop was chosen. */
  | 'ok'
  /** No path is known, so a neighbour that may know one was chosen. */
  | 'fallback_neighbor'
  | 'no_target_cluster'
  | 'already_local'
  /**
   * The message has already been through this cluster, or every path leads through a cluster that
   * it has visited.
   */
  | 'loop_detected'
  /** The message has no hops left, or every path is too long. */
  | 'hop_budget_exhausted'
  | 'no_fabric_path'
  | 'path_mismatch'
  | 'no_peer_for_next_hop'

/** The sources of paths, in the order in which they are consulted. */
export type PlanStepName = 'link_state' | 'path_vector' | 'graph' | 'peer' | 'hub' | 'fallback'

/** The outcome of consulting one source of paths. */
export type PlanStepOutcome =
  | 'chosen'
  | 'no_path'
  /** The path leads through a cluster the message has visited. */
  | 'visited'
  /** No usable link leads to the path's next cluster. */
  | 'no_peer'
  /** The path takes more hops than are left. */
  | 'over_budget'
  /** The path does not begin in the local cluster. */
  | 'path_mismatch'
  /** The path ends where it begins. */
  | 'already_local'
  /** No usable link leads to the target itself. */
  | 'not_linked'
  /** Every neighbour has already been visited. */
  | 'no_neighbor'
  | 'switched_off'

export interface PlanStep {
  readonly step: PlanStepName
  readonly outcome: PlanStepOutcome
  /** The path that the source offered, or an empty list if it had none. */
  readonly path: readonly string[]
}

export interface Plan {
  /** The target cluster, or an empty string if none was given. */
  readonly target_cluster: string
  readonly next_cluster: string | null
  /** The node to send the message to, or null if it cannot be forwarded. */
  readonly next_peer_url: string | null
  /**
   * The path from the local cluster to the target. In a failed plan, it is the path that could not
   * be used, or empty.
   */
  readonly planned_path: readonly string[]
  /**
   * The clusters that the message has visited. The local cluster is included if the message is
   * forwarded.
   */
  readonly federation_path: readonly string[]
  /** The hops left for the next node. */
  readonly remaining_hops: number
  readonly reason: PlanReason
  readonly steps: readonly PlanStep[]
}

/**
 * Creates a plan without a next hop.
 * @param path The path that could not be used, if any.
 */
export function failedPlan(
  reason: PlanReason,
  target: string,
  visited: readonly string[],
  hopsLeft: number,
  path: readonly string[] = [],
  steps: readonly PlanStep[] = [],
): Plan {
  return {
    target_cluster: target,
    next_cluster: path[1] ?? null,
    next_peer_url: null,
    planned_path: path,
    federation_path: visited,
    remaining_hops: Math.max(0, hopsLeft),
    reason,
    steps,
  }
}

/**
 * Returns the reason that a failed plan reports for a step's outcome, or undefined if the outcome
 * has no such reason.
 */
export function reasonOf(outcome: PlanStepOutcome): PlanReason | undefined {
  switch (outcome) {
    case 'visited':
      return 'loop_detected'
    case 'no_peer':
      return 'no_peer_for_next_hop'
    case 'over_budget':
      return 'hop_budget_exhausted'
    case 'path_mismatch':
    case 'already_local':
      return outcome
    default:
      return undefined
  }
}

export interface PlanRequest {
  /** The target cluster. Null or an empty string means that there is none. */
  readonly targetCluster: string | null
  /**
   * The clusters that the message has passed through, in order. The last one may be the local
   * cluster.
   */
  readonly visited?: readonly string[]
  /** The number of hops that the message has left. Null selects the default. */
  readonly remainingHops?: number | null
  /** The nodes that have already had the message. It is not sent to them again. */
  readonly visitedNodes?: readonly string[]
  /** The function, if the message is a call. */
  readonly fun?: string
}

/** Returns true if the plan has a node to forward the message to. */
export function canForward(plan: Plan): plan is Plan & { readonly next_peer_url: string } {
  return plan.next_peer_url !== null
}
