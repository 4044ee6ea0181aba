/** Decides which of this node's routes are announced to a neighbouring cluster. */
import {
  fullPolicyRefusal,
  type PolicyDirectory,
  type PolicySubject,
  policyFor,
  type RoutePolicy,
} from './route-policy.ts'

export interface ExportRules {
  /** The export policy for all neighbours, or null to export all routes. */
  readonly policy: RoutePolicy | null
  /** The export policies for individual neighbours, or null if there are none. */
  readonly neighborPolicies: PolicyDirectory | null
}

/**
 * The reason why a route is not exported. `on_path` is the split-horizon rule: the neighbour
 * announced the route itself or the route leads through it, so exporting the route would create a
 * loop.
 */
export type ExportRefusal = 'on_path' | 'export_policy' | 'export_neighbor_policy'

/** Applies the export policy that is the same for all neighbours. */
export function exportPolicyRefusal(
  { policy }: ExportRules,
  subject: PolicySubject,
): 'export_policy' | undefined {
  return policy !== null && fullPolicyRefusal(policy, subject) !== undefined
    ? 'export_policy'
    : undefined
}

/**
 * Applies the export rules that are specific to one neighbour.
 * @param path The route's path, starting with the local cluster.
 */
export function exportRefusal(
  rules: ExportRules,
  subject: PolicySubject,
  path: readonly string[],
  neighbor: string,
): ExportRefusal | undefined {
  if (path.includes(neighbor)) return 'on_path'
  const policy = policyFor(rules.neighborPolicies, neighbor)
  return policy !== undefined && fullPolicyRefusal(policy, subject) !== undefined
    ? 'export_neighbor_policy'
    : undefined
}
