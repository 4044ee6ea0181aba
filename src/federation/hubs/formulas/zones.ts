/**
 * The zones of a hub hierarchy. A zone is a geographic area, and every zone except the topmost has
 * a parent.
 */
import { type Coordinates, greatCircleKm } from './geography.ts'

export interface HubZone {
  readonly id: string
  readonly center: Coordinates
  readonly radiusKm: number
  readonly parent: string | undefined
  readonly internalLatencyMs: number
  readonly externalLatencyMs: number
}

export const ZONE_DEFAULTS = {
  radiusKm: 1000,
  internalLatencyMs: 10,
  externalLatencyMs: 100,
} as const

type Zones = ReadonlyMap<string, HubZone>

/**
 * Returns the zone with the nearest centre among those that contain a location. If no zone contains
 * it, returns the nearest zone.
 */
export function zoneOf(zones: Zones, place: Coordinates): HubZone | undefined {
  const near = [...zones.values()]
    .map((zone) => ({ zone, km: greatCircleKm(place, zone.center) }))
    .sort((a, b) => a.km - b.km)
  return (near.find(({ km, zone }) => km <= zone.radiusKm) ?? near[0])?.zone
}

/**
 * Returns the ids of a zone and its ancestors. If the parents form a cycle, the list ends before
 * the first repetition.
 */
function ancestry(zones: Zones, id: string): string[] {
  const path: string[] = []
  for (
    let zone = zones.get(id);
    zone !== undefined && !path.includes(zone.id);
    zone = zones.get(zone.parent ?? '')
  )
    path.push(zone.id)
  return path
}

/**
 * Returns the path from one zone up to the lowest common ancestor and down to the other zone, or
 * undefined if they have no common ancestor.
 */
export function zonePath(zones: Zones, from: string, to: string): readonly string[] | undefined {
  const up = ancestry(zones, from)
  const down = ancestry(zones, to)
  const top = up.findIndex((id) => down.includes(id))
  if (top === -1) return undefined
  return [...up.slice(0, top + 1), ...down.slice(0, down.indexOf(up[top] as string)).reverse()]
}

/** Returns the number of levels in the hierarchy. A zone without a parent is at level 1. */
export function zoneDepth(zones: Zones): number {
  return Math.max(0, ...Array.from(zones.keys(), (id) => ancestry(zones, id).length))
}

/**
 * Estimates the latency between two zones. For a parent and its child, or for siblings, it is the
 * mean of their external latencies. Otherwise it is derived from their distance. Two zones without
 * a parent count as siblings.
 */
export function zoneLatencyMs(a: HubZone, b: HubZone): number {
  if (a.id === b.id) return a.internalLatencyMs
  if (a.parent === b.id || b.parent === a.id || a.parent === b.parent)
    return (a.externalLatencyMs + b.externalLatencyMs) / 2
  return Math.max(a.externalLatencyMs, 0.01 * greatCircleKm(a.center, b.center))
}
