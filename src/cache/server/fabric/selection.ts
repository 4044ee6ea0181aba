/**
 * Selects the nodes that receive a copy of an entry, and those that are asked for it first. Nodes
 * are ranked by distance, latency, reliability and free space, weighted according to the entry's
 * replication policy.
 */

import { type CacheProfileEntry, compareCodePoints } from '../../../core/wire/index.ts'
import type { CacheMetadata, ReplicationPolicy } from '../../wire/index.ts'

type Coordinates = CacheProfileEntry['coordinates']
export type CacheProfile = Pick<
  CacheProfileEntry,
  'region' | 'coordinates' | 'utilization_percent' | 'avg_latency_ms' | 'reliability_score'
>

export interface Candidate {
  readonly nodeId: string
  /** The node's profile, or undefined if none is known. */
  readonly profile: CacheProfile | undefined
}

interface Weights {
  readonly near: number
  readonly quick: number
  readonly reliable: number
  readonly roomy: number
}

const WEIGHTS: Readonly<Record<Exclude<ReplicationPolicy, 'none'>, Weights>> = {
  geographic: { near: 0.6, quick: 0.2, reliable: 0.1, roomy: 0.1 },
  proximity: { near: 0.5, quick: 0.3, reliable: 0.1, roomy: 0.1 },
  load_based: { near: 0.1, quick: 0.1, reliable: 0.2, roomy: 0.6 },
  hybrid: { near: 0.4, quick: 0.2, reliable: 0.2, roomy: 0.2 },
}

const RELIABILITY_MIN = 0.5
const UTILIZATION_MAX = 95
const UNKNOWN: CacheProfile = {
  region: '',
  coordinates: { latitude: 0, longitude: 0 },
  utilization_percent: 0,
  avg_latency_ms: 0,
  reliability_score: 1,
}

/**
 * Returns the best `max` candidates, best first.
 * @param place The coordinates of this node.
 */
export function selectNodes<C extends Candidate>(
  candidates: readonly C[],
  {
    geographic_hints: hints,
    replication_policy: policy,
  }: Pick<CacheMetadata, 'geographic_hints' | 'replication_policy'>,
  place: Coordinates,
  max: number,
): C[] {
  if (policy === 'none' || max <= 0) return []
  const eligible = candidates.filter(
    ({ profile = UNKNOWN }) =>
      profile.reliability_score >= RELIABILITY_MIN &&
      profile.utilization_percent <= UTILIZATION_MAX,
  )
  return (eligible.length === 0 ? candidates : eligible)
    .map((candidate) => ({
      candidate,
      score: scoreOf(candidate.profile ?? UNKNOWN, WEIGHTS[policy], hints, place),
    }))
    .sort((a, b) => b.score - a.score || compareCodePoints(a.candidate.nodeId, b.candidate.nodeId))
    .slice(0, max)
    .map(({ candidate }) => candidate)
}

function scoreOf(
  profile: CacheProfile,
  weights: Weights,
  hints: readonly string[],
  place: Coordinates,
): number {
  const hinted = hints.includes(profile.region) ? 1 : 0.2
  const near = hints.length > 0 ? hinted : nearness(place, profile.coordinates)
  const quick = 1 / (1 + profile.avg_latency_ms / 50)
  const roomy = Math.max(0, 1 - profile.utilization_percent / 100)
  return (
    weights.near * near +
    weights.quick * quick +
    weights.reliable * Math.min(1, Math.max(0, profile.reliability_score)) +
    weights.roomy * roomy
  )
}

function nearness(a: Coordinates, b: Coordinates): number {
  const isKnown = ({ latitude, longitude }: Coordinates) => latitude !== 0 || longitude !== 0
  return isKnown(a) && isKnown(b) ? 1 / (1 + kilometersBetween(a, b) / 1_000) : 0.5
}

const EARTH_RADIUS_KM = 6371

/** Returns the great-circle distance, using the haversine formula. */
function kilometersBetween(a: Coordinates, b: Coordinates): number {
  const radians = (degrees: number) => (degrees * Math.PI) / 180
  const h =
    Math.sin(radians(b.latitude - a.latitude) / 2) ** 2 +
    Math.cos(radians(a.latitude)) *
      Math.cos(radians(b.latitude)) *
      Math.sin(radians(b.longitude - a.longitude) / 2) ** 2
  return 2 * EARTH_RADIUS_KM * Math.asin(Math.min(1, Math.sqrt(h)))
}
