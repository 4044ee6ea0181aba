/**
 * Decides what this node does for nodes of other clusters, by applying the operator's rules to
 * every incoming request and message.
 */
import { type Clock, KeyedRateLimiter, nameSet } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'

export type AdmissionRefusal =
  'cluster_not_admitted' | 'function_blocked' | 'function_not_allowed' | 'rate_limited'

export type Admission = ReturnType<typeof createAdmission>

/** The maximum number of clusters whose request rate is tracked. */
const CLUSTERS_MAX = 10_000

export function createAdmission(
  clock: Clock,
  { clusterId, federationConfig }: Pick<Settings, 'clusterId' | 'federationConfig'>,
  allowsCluster: (clusterId: string) => boolean,
  /** @param command Empty for a message that is not a request. */
  onRefused: (reason: AdmissionRefusal, cluster: string, command: string) => void = () => {},
) {
  const {
    allowedFunctionsCrossFederation,
    blockedFunctionsCrossFederation,
    maxCrossFederationRequestsPerMinute,
  } = federationConfig.securityPolicy
  const blocked = nameSet(blockedFunctionsCrossFederation)
  const allowed = nameSet(allowedFunctionsCrossFederation)
  const perMinute = maxCrossFederationRequestsPerMinute
  const rates =
    perMinute === null
      ? undefined
      : new KeyedRateLimiter(clock, {
          ratePerSecond: perMinute / 60,
          burst: perMinute,
          keysMax: CLUSTERS_MAX,
        })
  const refused: Record<AdmissionRefusal, number> = {
    cluster_not_admitted: 0,
    function_blocked: 0,
    function_not_allowed: 0,
    rate_limited: 0,
  }

  const isOwn = (cluster: string | null): cluster is null =>
    cluster === null || cluster === clusterId

  function ruleAgainst(cluster: string, command: string): AdmissionRefusal | undefined {
    if (!allowsCluster(cluster)) return 'cluster_not_admitted'
    if (blocked.has(command)) return 'function_blocked'
    if (allowed.size > 0 && !allowed.has(command)) return 'function_not_allowed'
    return undefined
  }

  return {
    /**
     * Returns the reason for refusing a cluster's request, or undefined if it is admitted.
     * `cluster` is null if the request does not state its origin.
     */
    requestRefusal(cluster: string | null, command: string) {
      if (isOwn(cluster)) return undefined
      const refusal =
        ruleAgainst(cluster, command) ??
        (rates?.tryTake(cluster) === false ? 'rate_limited' : undefined)
      if (refusal === undefined) return undefined
      refused[refusal]++
      onRefused(refusal, cluster, command)
      return refusal
    },
    /** Asks only the rules, so it neither counts a refusal nor uses the cluster's rate. */
    allows: (cluster: string, command: string): boolean =>
      cluster === clusterId || ruleAgainst(cluster, command) === undefined,
    /**
     * Returns what {@link requestRefusal} would, but neither counts nor uses the cluster's rate.
     * @param command Without it, only the rules that hold for every function apply.
     */
    preview(cluster: string, command: string | undefined): AdmissionRefusal | undefined {
      if (cluster === clusterId) return undefined
      if (!allowsCluster(cluster)) return 'cluster_not_admitted'
      const refusal = command === undefined ? undefined : ruleAgainst(cluster, command)
      return refusal ?? (rates?.waitMs(cluster) ? 'rate_limited' : undefined)
    },
    admits(cluster: string | null) {
      if (isOwn(cluster) || allowsCluster(cluster)) return true
      refused.cluster_not_admitted++
      onRefused('cluster_not_admitted', cluster, '')
      return false
    },
    snapshot: () => ({ ...refused }),
  }
}
