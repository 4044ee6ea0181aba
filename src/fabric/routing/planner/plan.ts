/**
 * A plan: the next hop of a message for a cluster, and why others were not chosen. The names are
 * those on the wire, since traces and errors contain them.
 */

export type PlanReason =
  /** The next hop is chosen. */
  | 'ok'
  /** No way is known; a neighbour that may know one is chosen. */
  | 'fallback_neighbor'
  | 'no_target_cluster'
  | 'already_local'
  /** The message has been here before, or every way leads through a cluster it has visited. */
  | 'loop_detected'
  /** No hop is left, or every way is too long. */
  | 'hop_budget_exhausted'
  | 'no_fabric_path'
  | 'path_mismatch'
  | 'no_peer_for_next_hop'

/** In the order in which they are asked. */
export type PlanStepName = 'link_state' | 'path_vector' | 'graph' | 'peer' | 'hub' | 'fallback'

/** The result of asking one of them. */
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
  /** No neighbour is left that has not been visited. */
  | 'no_neighbor'
  | 'switched_off'

export interface PlanStep {
  readonly step: PlanStepName
  readonly outcome: PlanStepOutcome
  /** The path it offered; empty when there is none. */
  readonly path: readonly string[]
}

export interface Plan {
  /** Empty when none was given. */
  readonly target_cluster: string
  readonly next_cluster: string | null
  /** The node to send to; null when the message can not be forwarded. */
  readonly next_peer_url: string | null
  /**
   * From the local cluster to the target; for a plan that failed, the path that could not be used,
   * or empty.
   */
  readonly planned_path: readonly string[]
  /** The clusters visited, the local one included if the message goes on. */
  readonly federation_path: readonly string[]
  /** The hops left for the next node. */
  readonly remaining_hops: number
  readonly reason: PlanReason
  readonly steps: readonly PlanStep[]
}

/**
 * A plan without a next hop.
 * @param path the one that could not be used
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

/** The reason of a refused step, for a plan that fails; undefined when it has none. */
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
