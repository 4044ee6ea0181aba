/** Checks for routing settings whose values are valid individually but inconsistent together. */
import { nearestName } from '../telemetry/index.ts'
import { keyIn, type Place, quote } from './report.ts'
import type { Settings } from './schema.ts'

type AreaPolicySetting = NonNullable<Settings['fabricLinkStateAreaPolicy']>
type KeyRegistrySetting = NonNullable<Settings['fabricRouteKeyRegistry']>

/**
 * Checks that the area hierarchy has no cycles, and that filters refer only to areas that are
 * defined elsewhere.
 * @param linkStateArea The node's own area.
 */
export function checkAreaPolicy(
  policy: AreaPolicySetting | null,
  linkStateArea: string | null,
  place: Place,
): void {
  if (policy === null) return
  const cycles = new Set<string>()
  for (const area of Object.keys(policy.areaHierarchy)) {
    const cycle = cycleFrom(area, policy.areaHierarchy)
    if (cycle === undefined || cycles.has(cycle.toSorted().join('\0'))) continue
    cycles.add(cycle.toSorted().join('\0'))
    place
      .setting('areaHierarchy')
      .field(area)
      .badValue(
        `is its own ancestor: ${[...cycle, area].join(' < ')} (remove one of these parents)`,
      )
  }

  const known = namedAreas(policy, linkStateArea)
  const checkArea = (area: string, at: Place): void => {
    if (!known.includes(area)) at.badValue(unknownArea(area, known))
  }
  for (const area of Object.keys(policy.areaNeighborFilters))
    checkArea(area, place.setting('areaNeighborFilters').field(area))
  const pairs = new Set<string>()
  policy.summaryFilters.forEach(({ sourceArea, targetArea }, index) => {
    const at = place.setting('summaryFilters').item(index)
    checkArea(sourceArea, at.setting('sourceArea'))
    checkArea(targetArea, at.setting('targetArea'))
    if (sourceArea === targetArea)
      at.badValue(`an area cannot be summarised into itself: ${quote(sourceArea)}`)
    const pair = JSON.stringify([sourceArea, targetArea])
    if (pairs.has(pair))
      at.badValue(
        `there is already a filter from ${quote(sourceArea)} to ${quote(targetArea)}: merge the two`,
      )
    pairs.add(pair)
  })
}

/**
 * Follows the parents of `area` and returns the cycle if they lead back to it. Returns undefined if
 * there is no cycle, or if the cycle does not include `area`.
 */
function cycleFrom(area: string, parents: Readonly<Record<string, string>>): string[] | undefined {
  const path = [area]
  for (
    let parent = parentOf(area, parents);
    parent !== undefined;
    parent = parentOf(parent, parents)
  ) {
    if (parent === area) return path
    if (path.includes(parent)) return undefined
    path.push(parent)
  }
  return undefined
}

function parentOf(area: string, parents: Readonly<Record<string, string>>): string | undefined {
  return Object.hasOwn(parents, area) ? parents[area] : undefined
}

/** Returns all defined areas. Appearing only in a filter does not define an area. */
function namedAreas(policy: AreaPolicySetting, linkStateArea: string | null): string[] {
  const named = [
    ...policy.localAreas,
    ...Object.values(policy.neighborAreas).flat(),
    ...Object.entries(policy.areaHierarchy).flat(),
    ...[policy.defaultArea, linkStateArea].filter((area) => area !== null),
  ]
  return [...new Set(named)].sort()
}

function unknownArea(area: string, known: readonly string[]): string {
  if (known.length === 0)
    return `there is no area ${quote(area)}, because no areas are defined: name it in local_areas, neighbor_areas or area_hierarchy`
  const nearest = nearestName(area, known)
  return `there is no area ${quote(area)}${nearest === undefined ? '' : `, did you mean ${quote(nearest)}?`} (areas: ${known.join(', ')})`
}

/**
 * Checks that key ids are unique, that the primary id is one of them, and that every key expires
 * after it was added.
 */
export function checkKeyRegistry(registry: KeyRegistrySetting | null, place: Place): void {
  for (const [clusterId, { keys, primary_key_id: primary }] of Object.entries(
    registry?.clusters ?? {},
  )) {
    const cluster = place.field('clusters').field(clusterId)
    const ids = new Set<string>()
    keys.forEach(({ key_id: id, added_at, expires_at }, index) => {
      const at = cluster.field('keys').item(index)
      if (id !== null && ids.has(id))
        at.field('key_id').badValue(`${quote(id)} is the id of another key of the cluster`)
      if (id !== null) ids.add(id)
      if (expires_at !== null && expires_at <= added_at)
        at.field('expires_at').badValue(`is not after added_at, ${added_at}`)
    })
    // A key without an explicit id gets one derived from the key, which only the registry can
    // compute.
    const mayBeDerived =
      keys.some(({ key_id }) => key_id === null) && DERIVED_ID.test(primary ?? '')
    if (primary !== null && !ids.has(primary) && !mayBeDerived) {
      const advice = ids.size === 0 ? '' : ` (keys: ${[...ids].join(', ')})`
      cluster
        .field('primary_key_id')
        .badValue(`no key of the cluster has the id ${quote(primary)}${advice}`)
    }
  }
}

const DERIVED_ID = /^route_key_[0-9a-f]{16}$/

interface SecurityWarning {
  readonly key: keyof Settings
  readonly warning: string
}

/**
 * Returns warnings for route security settings that do not have the effect that they seem to have.
 * @param nameOf Returns a setting's name in the style that the user writes.
 */
export function securityWarnings(
  settings: Settings,
  nameOf: (key: keyof Settings) => string,
): SecurityWarning[] {
  const { fabricRouteSecurityConfig, fabricRouteSigner } = settings
  const warnings: SecurityWarning[] = []
  if (fabricRouteSecurityConfig?.requireSignatures === true && fabricRouteSigner === null) {
    const warning = `signatures are required, but without ${nameOf('fabricRouteSigner')} this node cannot sign its announcements`
    warnings.push({ key: 'fabricRouteSecurityConfig', warning })
  }
  if (
    fabricRouteSecurityConfig?.requireSignatures === true &&
    settings.fabricLinkStateMode !== 'disabled'
  ) {
    const warning = `${nameOf('fabricLinkStateMode')} is on, but link-state updates are not signed: signatures are required only for path-vector routes`
    warnings.push({ key: 'fabricRouteSecurityConfig', warning })
  }
  return warnings
}

/**
 * Refuses settings that need the public keys of other clusters, if there is no registry for them.
 */
export function checkKeySources(settings: Settings, place: Place): void {
  const { fabricRouteKeyFile, fabricRouteKeyProvider, fabricRouteSecurityConfig } = settings
  if (fabricRouteKeyFile !== null && fabricRouteKeyProvider !== null) {
    place
      .setting('fabricRouteKeyFile')
      .badValue(`cannot be given together with ${keyIn(place, 'fabricRouteKeyProvider')}`)
  }
  if (settings.fabricRouteKeyRegistry !== null || fabricRouteKeyFile !== null) return
  const registry = keyIn(place, 'fabricRouteKeyRegistry')
  if (fabricRouteSecurityConfig?.allowEmbeddedKeys === false) {
    place
      .setting('fabricRouteSecurityConfig')
      .badValue(
        `would refuse every announcement, because no key is known: list the keys of other clusters in ${registry}, or turn on ${keyIn(place, 'allowEmbeddedKeys')} to accept any key`,
      )
  }
  if (fabricRouteKeyProvider !== null)
    place.setting('fabricRouteKeyProvider').badValue(`is never called without ${registry}`)
}
