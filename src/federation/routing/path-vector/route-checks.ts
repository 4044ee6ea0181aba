/** Validates route messages with the checks that do not need the route table. */
import type { RouteAnnouncement, RouteWithdrawal } from '../../../core/wire/index.ts'
import {
  CLOCK_SKEW_MAX_SECONDS,
  PATH_HOPS_MAX,
  ROUTE_TAGS_MAX,
  ROUTE_TEXT_MAX,
} from './constants.ts'

export type RouteRefusal =
  | 'expired'
  | 'future_timestamp'
  | 'self'
  | 'policy'
  | 'empty_path'
  | 'advertiser_mismatch'
  | 'destination_mismatch'
  | 'loop'
  /** A cluster name on the path is empty. */
  | 'malformed'
  /** The route has too many hops, tags or characters. */
  | 'oversized'
  | 'hold_down'
  | 'suppressed'
  | 'invalid_metrics'
  | 'policy_metrics'
  | 'stale'
  /** Other advertisers offer better routes, and this advertiser has no reserved slot. */
  | 'crowded_out'
  /** The destination is new, and its advertiser has used up its quota of destinations. */
  | 'table_full'
  | 'unauthorized'
  | 'signature'
  | 'neighbor_policy'

/**
 * Checks the timestamp of an announcement. The sender's clock matters little, because a route's
 * lifetime starts when it is received. Only timestamps that clock skew cannot explain are refused.
 * @param now The current time in Unix seconds.
 */
export function timeRefusal(
  { advertised_at, ttl_seconds }: RouteAnnouncement,
  now: number,
): RouteRefusal | undefined {
  if (!(ttl_seconds > 0) || now > advertised_at + ttl_seconds + CLOCK_SKEW_MAX_SECONDS)
    return 'expired'
  return advertised_at > now + CLOCK_SKEW_MAX_SECONDS ? 'future_timestamp' : undefined
}

/**
 * Checks the path of an announcement from another cluster.
 * @param local This node's cluster, which must not be on the path yet.
 */
export function pathRefusal(
  announcement: RouteAnnouncement,
  local: string,
): RouteRefusal | undefined {
  const isLoop = announcement.path.hops.includes(local)
  return pathEndsRefusal(announcement) ?? (isLoop ? 'loop' : contentRefusal(announcement))
}

/**
 * Checks a route shared by another node of this cluster. Its path must start at this cluster and
 * continue to another one.
 */
export function sharedPathRefusal(
  announcement: RouteAnnouncement,
  local: string,
): RouteRefusal | undefined {
  const { hops } = announcement.path
  const ends = pathEndsRefusal(announcement)
  if (ends !== undefined) return ends
  if (hops[0] !== local) return 'advertiser_mismatch'
  return hops.length < 2 ? 'loop' : contentRefusal(announcement)
}

/** Returns true if a withdrawal comes from its advertiser and names a valid path. */
export function isValidWithdrawal(withdrawal: RouteWithdrawal, senderCluster: string): boolean {
  return withdrawal.advertiser === senderCluster && pathEndsRefusal(withdrawal) === undefined
}

function pathEndsRefusal(route: RouteAnnouncement | RouteWithdrawal): RouteRefusal | undefined {
  const { hops } = route.path
  if (hops.length === 0) return 'empty_path'
  if (hops[0] !== route.advertiser) return 'advertiser_mismatch'
  return hops[hops.length - 1] === route.destination.cluster_id ? undefined : 'destination_mismatch'
}

function contentRefusal({
  path: { hops },
  route_tags: tags,
}: RouteAnnouncement): RouteRefusal | undefined {
  if (hops.length > PATH_HOPS_MAX || tags.length > ROUTE_TAGS_MAX) return 'oversized'
  let characters = 0
  for (const text of [...hops, ...tags]) characters += text.length
  if (hops.includes('')) return 'malformed'
  if (characters > ROUTE_TEXT_MAX) return 'oversized'
  return new Set(hops).size < hops.length ? 'loop' : undefined
}
