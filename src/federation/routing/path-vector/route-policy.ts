/**
 * Route policies determine which routes are accepted, announced and preferred. A policy is plain
 * data, and the functions in this file apply it.
 */
import type { NameSet } from '../../../core/base/index.ts'

export interface RoutePolicy {
  /** The score added for each millisecond of latency. */
  readonly weightLatency: number
  /** The score added for each cluster hop. */
  readonly weightHops: number
  readonly weightCost: number
  /** The score added for a reliability of 0 instead of 1. */
  readonly weightReliability: number
  /** The score subtracted for each Mbit/s of bandwidth. */
  readonly weightBandwidth: number
  /** The maximum number of cluster hops, or null for no limit. */
  readonly maxHops: number | null
  /** The allowed advertisers. Null allows all, and an empty set allows none. */
  readonly allowedAdvertisers: NameSet | null
  readonly allowedDestinations: NameSet | null
  /** A route must carry at least one of these tags. Null means that no tag is required. */
  readonly allowedTags: NameSet | null
  /** A route must carry none of these tags, regardless of its other tags. */
  readonly denyTags: NameSet | null
  /**
   * The names of the tie-breakers that are applied, in order, when scores are equal. Unknown names
   * are skipped.
   */
  readonly deterministicTiebreakers: readonly string[]
}

export const DEFAULT_ROUTE_POLICY: RoutePolicy = {
  weightLatency: 1,
  weightHops: 10,
  weightCost: 1,
  weightReliability: 50,
  weightBandwidth: 0.05,
  maxHops: null,
  allowedAdvertisers: null,
  allowedDestinations: null,
  allowedTags: null,
  denyTags: null,
  deterministicTiebreakers: ['hop_count', 'latency_ms', 'reliability_score', 'advertiser'],
}

/** Route policies for individual neighbouring clusters. */
export interface PolicyDirectory {
  /** The policy for neighbours that have none of their own, or null if they are not filtered. */
  readonly defaultPolicy: RoutePolicy | null
  readonly neighborPolicies: ReadonlyMap<string, RoutePolicy>
}

/** Returns the policy for a neighbouring cluster, or undefined if its routes are not filtered. */
export function policyFor(
  directory: PolicyDirectory | null,
  clusterId: string,
): RoutePolicy | undefined {
  if (directory === null) return undefined
  return directory.neighborPolicies.get(clusterId) ?? directory.defaultPolicy ?? undefined
}

/** The properties of a route that a policy tests. */
export interface PolicySubject {
  readonly destination: string
  readonly advertiser: string
  readonly tags: readonly string[]
  readonly hops: number
}

export type RoutePolicyRefusal =
  'tag_denied' | 'tag_not_allowed' | 'advertiser_not_allowed' | 'destination_not_allowed'

/**
 * Returns the reason why a policy refuses a route, ignoring the hop limit, or undefined if it
 * accepts the route. Deny rules override allow rules.
 */
export function policyRefusal(
  policy: RoutePolicy,
  route: Omit<PolicySubject, 'hops'>,
): RoutePolicyRefusal | undefined {
  const { denyTags, allowedTags, allowedAdvertisers, allowedDestinations } = policy
  if (denyTags !== null && hasAny(route.tags, denyTags)) return 'tag_denied'
  if (allowedTags !== null && !hasAny(route.tags, allowedTags)) return 'tag_not_allowed'
  if (allowedAdvertisers !== null && !allowedAdvertisers.has(route.advertiser))
    return 'advertiser_not_allowed'
  if (allowedDestinations !== null && !allowedDestinations.has(route.destination))
    return 'destination_not_allowed'
  return undefined
}

export function exceedsHops({ maxHops }: RoutePolicy, hops: number): boolean {
  return maxHops !== null && hops > maxHops
}

/** Like `policyRefusal`, but also checks the hop limit. */
export function fullPolicyRefusal(
  policy: RoutePolicy,
  route: PolicySubject,
): RoutePolicyRefusal | 'too_many_hops' | undefined {
  return (
    policyRefusal(policy, route) ?? (exceedsHops(policy, route.hops) ? 'too_many_hops' : undefined)
  )
}

function hasAny(tags: readonly string[], set: NameSet): boolean {
  return tags.some((tag) => set.has(tag))
}
