/**
 * The rules of a three-tier hub hierarchy, as pure functions. They determine which hubs a message
 * passes through between two locations, and how good that route is.
 *
 *     const route = hubRoute(hubs, { region: 'eu', coordinates: oslo },
 *       { region: 'us', coordinates: boston })
 *     route?.hubs.map(({ id }) => id)      // local, regional, global, regional, local
 */
import { type Coordinates, greatCircleKm } from './geography.ts'
import type { HubTier } from './registry-rules.ts'

export type HubStrategy = 'optimal' | 'fastest' | 'balanced' | 'geographic'

export interface HubPlace {
  readonly region: string
  readonly coordinates: Coordinates
}

export interface HierarchyHub extends HubPlace {
  readonly id: string
  readonly tier: HubTier
  readonly isHealthy: boolean
  /** The hub's utilization, from 0 to 1. See {@link hubUtilization}. */
  readonly utilization: number
  /**
   * The number of clusters attached to a local hub, or the number of child hubs of a regional or
   * global hub.
   */
  readonly members: number
  readonly membersMax: number
  readonly latencyMs: number
  readonly bandwidthMbps: number
  /** The fraction of messages that the hub forwards successfully, from 0 to 1. */
  readonly reliability: number
}

export interface HierarchyPolicy {
  readonly strategy: HubStrategy
  readonly hopsMax: number
  readonly latencyMsMax: number
  readonly loadMax: number
}

const HIERARCHY_POLICY: HierarchyPolicy = {
  strategy: 'optimal',
  hopsMax: 10,
  latencyMsMax: 1000,
  loadMax: 0.8,
}

export interface HubLoad {
  readonly cpuPercent: number
  readonly memoryGb: number
  readonly inMbps: number
  readonly outMbps: number
}

/** Returns the utilization of a hub's most heavily used resource, from 0 to 1. */
export function hubUtilization({ cpuPercent, inMbps, memoryGb, outMbps }: HubLoad): number {
  return Math.min(1, Math.max(cpuPercent / 100, memoryGb / 32, Math.max(inMbps, outMbps) / 10_000))
}

/**
 * Returns true if two region names are equal or one contains the other, such as `eu` and `eu-west`.
 */
function areRegionsRelated(a: string, b: string): boolean {
  return a.includes(b) || b.includes(a)
}

interface ScoreFactors {
  readonly near: number
  readonly idle: number
  readonly free: number
}

const LOCAL_SCORES: Readonly<Record<HubStrategy, (merits: ScoreFactors) => number>> = {
  optimal: ({ free, idle, near }) => 0.4 * near + 0.3 * idle + 0.3 * free,
  fastest: ({ free, near }) => 0.7 * near + 0.3 * free,
  balanced: ({ free, idle, near }) => 0.3 * near + 0.4 * idle + 0.3 * free,
  geographic: ({ idle, near }) => 0.8 * near + 0.2 * idle,
}

const UPPER_SCORES: Readonly<Record<HubStrategy, (merits: ScoreFactors) => number>> = {
  optimal: ({ free, idle }) => 0.5 * idle + 0.5 * free,
  fastest: ({ free }) => free,
  balanced: ({ idle }) => idle,
  geographic: () => 1,
}

/**
 * Selects the best hub of a tier for a location. Hubs in related regions are preferred. If there
 * are none, all hubs of the tier are considered.
 * @returns The hub, or undefined if no hub is both healthy and below the load limit.
 */
export function selectHub(
  hubs: readonly HierarchyHub[],
  tier: HubTier,
  { coordinates, region }: HubPlace,
  { loadMax, strategy }: HierarchyPolicy = HIERARCHY_POLICY,
): HierarchyHub | undefined {
  const available = hubs.filter(
    (hub) => hub.tier === tier && hub.isHealthy && hub.utilization < loadMax,
  )
  const related =
    tier === 'global' ? [] : available.filter((hub) => areRegionsRelated(hub.region, region))
  let best: HierarchyHub | undefined
  let highest = 0
  for (const hub of related.length > 0 ? related : available) {
    const merits = {
      near: 1 / (1 + greatCircleKm(coordinates, hub.coordinates) / 1000),
      idle: 1 - hub.utilization,
      free: Math.min(1, Math.max(0, hub.membersMax - hub.members) / Math.max(1, hub.membersMax)),
    }
    const score = (tier === 'local' ? LOCAL_SCORES : UPPER_SCORES)[strategy](merits)
    if (score <= highest) continue
    best = hub
    highest = score
  }
  return best
}

export interface HubRoute {
  readonly hubs: readonly HierarchyHub[]
  readonly latencyMs: number
  readonly bandwidthMbps: number
  readonly reliability: number
  readonly load: number
  readonly distanceKm: number
  readonly crossesRegions: boolean
  readonly crossesContinents: boolean
  /** The hub with the highest tier on the route. */
  readonly bottleneck: HierarchyHub
}

/**
 * Two regions that are farther apart than this, in kilometres, count as being on different
 * continents.
 */
const CONTINENT_KM = 5000
const TIER_RANK: Readonly<Record<HubTier, number>> = { local: 0, regional: 1, global: 2 }

/**
 * Computes the route through the hubs between two locations.
 * @returns The route, or undefined if a required tier has no hub or the route exceeds the policy's
 *   hop or latency limit.
 */
export function hubRoute(
  hubs: readonly HierarchyHub[],
  source: HubPlace,
  target: HubPlace,
  policy: HierarchyPolicy = HIERARCHY_POLICY,
): HubRoute | undefined {
  const first = selectHub(hubs, 'local', source, policy)
  const last = selectHub(hubs, 'local', target, policy)
  const crossesRegions = source.region !== target.region
  const way = [first]
  if (crossesRegions)
    way.push(
      selectHub(hubs, 'regional', source, policy),
      selectHub(hubs, 'global', source, policy),
      selectHub(hubs, 'regional', target, policy),
      last,
    )
  else if (first !== last) way.push(selectHub(hubs, 'regional', source, policy), last)
  const found = way.filter((hub) => hub !== undefined)
  const latencyMs = found.reduce((sum, hub) => sum + hub.latencyMs, 0)
  if (found.length < way.length || found.length > policy.hopsMax || latencyMs > policy.latencyMsMax)
    return undefined
  const distanceKm = greatCircleKm(source.coordinates, target.coordinates)
  return {
    hubs: found,
    latencyMs,
    bandwidthMbps: Math.min(...found.map(({ bandwidthMbps }) => bandwidthMbps)),
    reliability: Math.min(...found.map(({ reliability }) => reliability)),
    load: Math.max(...found.map(({ utilization }) => utilization)),
    distanceKm,
    crossesRegions,
    crossesContinents: crossesRegions && distanceKm > CONTINENT_KM,
    bottleneck: found.reduce((highest, hub) =>
      TIER_RANK[hub.tier] > TIER_RANK[highest.tier] ? hub : highest,
    ),
  }
}

/** Scores a route. A higher score is better. */
export function hubRouteScore({
  crossesContinents,
  crossesRegions,
  hubs,
  latencyMs,
  load,
  reliability,
}: HubRoute): number {
  const withinContinent = crossesRegions ? 0.85 : 1
  const ofDistance = crossesContinents ? 0.7 : withinContinent
  return (
    ((reliability * 1000) / Math.max(1, latencyMs)) *
    (1 - load / 2) *
    (1 - 0.1 * hubs.length) *
    ofDistance
  )
}
