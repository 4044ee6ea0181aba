/** Zones of a hierarchy of hubs: areas on the map, each with a parent except the topmost. */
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

/** The zone around a place, by the nearest centre; without any, the nearest one. */
export function zoneOf(zones: Zones, place: Coordinates): HubZone | undefined {
  const near = [...zones.values()]
    .map((zone) => ({ zone, km: greatCircleKm(place, zone.center) }))
    .sort((a, b) => a.km - b.km)
  return (near.find(({ km, zone }) => km <= zone.radiusKm) ?? near[0])?.zone
}

/** The zone and those above it. A loop of parents ends where it begins. */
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

/** Up to the lowest common ancestor and down; undefined without one. */
export function zonePath(zones: Zones, from: string, to: string): readonly string[] | undefined {
  const up = ancestry(zones, from)
  const down = ancestry(zones, to)
  const top = up.findIndex((id) => down.includes(id))
  if (top === -1) return undefined
  return [...up.slice(0, top + 1), ...down.slice(0, down.indexOf(up[top] as string)).reverse()]
}

/** Levels of the hierarchy; a zone without a parent is one. */
export function zoneDepth(zones: Zones): number {
  return Math.max(0, ...Array.from(zones.keys(), (id) => ancestry(zones, id).length))
}

/**
 * Between related zones the mean of what it takes to leave each; else by the distance. Two zones
 * without a parent are siblings.
 */
export function zoneLatencyMs(a: HubZone, b: HubZone): number {
  if (a.id === b.id) return a.internalLatencyMs
  if (a.parent === b.id || b.parent === a.id || a.parent === b.parent)
    return (a.externalLatencyMs + b.externalLatencyMs) / 2
  return Math.max(a.externalLatencyMs, 0.01 * greatCircleKm(a.center, b.center))
}
