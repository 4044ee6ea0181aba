/**
 * The rules of a hub registry, as pure functions of what is known about each hub. They decide
 * whether a hub is healthy, which hubs to propose, and which hub a cluster is assigned to. Scores
 * and loads range from 0 to 1.
 */
import { type Coordinates, greatCircleKm } from './geography.ts'

export type HubTier = 'local' | 'regional' | 'global'

export interface RegisteredHealth {
  readonly score: number
  /** The number of consecutive failures. */
  readonly failures: number
}

/** A hub's registration. Times are in Unix seconds. */
export interface HubRegistration {
  readonly id: string
  readonly tier: HubTier
  readonly region: string
  readonly coordinates: Coordinates
  readonly lastHeartbeatAt: number
  /** The registration expires after this long without a heartbeat. */
  readonly ttlSeconds: number
  readonly load: number
  readonly health: RegisteredHealth
}

export const NEW_HUB_HEALTH: RegisteredHealth = { score: 1, failures: 0 }

const HEALTH_SCORE_MIN = 0.5
const FAILURES_MAX = 3
const LOAD_MAX = 0.9

export function healthAfterAnswer({ score }: RegisteredHealth): RegisteredHealth {
  return { score: Math.min(1, 1.1 * score), failures: 0 }
}

export function healthAfterFailure({ failures, score }: RegisteredHealth): RegisteredHealth {
  return { score: Math.max(0.1, 0.8 * score), failures: failures + 1 }
}

export function isAnswering({ failures, score }: RegisteredHealth): boolean {
  return score > HEALTH_SCORE_MIN && failures < FAILURES_MAX
}

export function isHubExpired(
  { lastHeartbeatAt, ttlSeconds }: HubRegistration,
  now: number,
): boolean {
  return now > lastHeartbeatAt + ttlSeconds
}

export function isHubHealthy(hub: HubRegistration, now: number): boolean {
  return !isHubExpired(hub, now) && isAnswering(hub.health) && hub.load < LOAD_MAX
}

export interface HubQuery {
  readonly tier?: HubTier | undefined
  readonly region?: string | undefined
  /** Restricts the results to hubs near this location. */
  readonly coordinates?: Coordinates | undefined
  /** The maximum distance from `coordinates`. Defaults to 1000. */
  readonly distanceKmMax?: number | undefined
  /** The maximum number of hubs returned. Defaults to 10. */
  readonly resultsMax?: number | undefined
}

/**
 * Returns the healthy hubs that match a query, best first. They are sorted by health, then load,
 * then distance.
 */
export function discoverHubs(
  hubs: readonly HubRegistration[],
  { coordinates, distanceKmMax = 1000, region, resultsMax = 10, tier }: HubQuery,
  now: number,
): readonly HubRegistration[] {
  const distanceOf = (hub: HubRegistration): number =>
    coordinates === undefined ? 0 : greatCircleKm(coordinates, hub.coordinates)
  return hubs
    .filter(
      (hub) =>
        isHubHealthy(hub, now) &&
        (tier ?? hub.tier) === hub.tier &&
        (region ?? hub.region) === hub.region,
    )
    .map((hub) => ({ hub, km: distanceOf(hub) }))
    .filter(({ km }) => km <= distanceKmMax)
    .sort(
      (a, b) => b.hub.health.score - a.hub.health.score || a.hub.load - b.hub.load || a.km - b.km,
    )
    .slice(0, resultsMax)
    .map(({ hub }) => hub)
}

export type AssignmentStrategy = 'optimal' | 'proximity' | 'load_balanced' | 'health'

/** For each strategy, the weights of health, proximity, spare load and spare capacity. */
const ASSIGNMENT_WEIGHTS: Readonly<
  Record<AssignmentStrategy, readonly [number, number, number, number]>
> = {
  optimal: [0.3, 0.4, 0.2, 0.1],
  proximity: [0.2, 0.7, 0, 0.1],
  load_balanced: [0.2, 0.1, 0.5, 0.2],
  health: [1, 0, 0, 0],
}

/** Scores a hub for a cluster that is `km` kilometres away. A higher score is better. */
export function assignmentScore(
  { health, load }: HubRegistration,
  km: number,
  strategy: AssignmentStrategy,
): number {
  const [ofHealth, ofDistance, ofLoad, ofCapacity] = ASSIGNMENT_WEIGHTS[strategy]
  return ofHealth * health.score + ofDistance / (1 + km / 1000) + (ofLoad + ofCapacity) * (1 - load)
}

/** The searches for a cluster's hub, which are tried in order. */
const SEARCHES: readonly HubQuery[] = [
  { tier: 'local', distanceKmMax: 2000, resultsMax: 5 },
  { tier: 'regional', distanceKmMax: 5000, resultsMax: 3 },
]

/** Returns the hub to assign to a cluster, or undefined if no healthy hub is near enough. */
export function assignHub(
  hubs: readonly HubRegistration[],
  coordinates: Coordinates,
  strategy: AssignmentStrategy,
  now: number,
): HubRegistration | undefined {
  for (const search of SEARCHES) {
    const [best] = discoverHubs(hubs, { ...search, coordinates }, now)
      .map((hub) => ({
        hub,
        score: assignmentScore(hub, greatCircleKm(coordinates, hub.coordinates), strategy),
      }))
      .sort((a, b) => b.score - a.score)
    if (best !== undefined) return best.hub
  }
  return undefined
}

/** The assignment of a cluster to a hub. */
export interface HubAssignment {
  readonly expiresAt: number
  readonly quality: number
  /** The fraction of the messages sent through the hub that were delivered. */
  readonly successRate: number
}

/**
 * Returns true if an assignment is healthy. A cluster keeps a healthy assignment unless it is
 * forced to change.
 */
export function isAssignmentHealthy(
  { expiresAt, quality, successRate }: HubAssignment,
  now: number,
): boolean {
  return now <= expiresAt && quality > 0.5 && successRate > 0.7
}

/**
 * The result of a periodic health check of a hub. After three consecutive bad checks, the hub's
 * clusters move to other hubs.
 */
export interface HubCheck {
  readonly score: number
  readonly badChecks: number
  readonly movesClusters: boolean
}

export function checkHub(hub: HubRegistration, badChecks: number, now: number): HubCheck {
  const { health, load } = hub
  const lost = load + Math.min(0.5, 0.1 * health.failures) + (isHubExpired(hub, now) ? 0.5 : 0)
  const score = Math.min(1, Math.max(0, health.score - lost))
  const bad = score < HEALTH_SCORE_MIN ? badChecks + 1 : 0
  return bad >= FAILURES_MAX
    ? { score, badChecks: 0, movesClusters: true }
    : { score, badChecks: bad, movesClusters: false }
}
