/**
 * Areas determine which links are announced to which nodes.
 *
 * A node belongs to some areas and accepts only their updates. Each neighbour belongs to one or
 * more areas and is announced in those. The links of an area may be summarised into its parent
 * area, or into any area for which it has a filter. Only the links that a filter explicitly allows
 * are exported, so without a filter nothing is.
 */
import { coversName, type NameSet, nameSet } from '../../../core/base/index.ts'
import { compareCodePoints } from '../../../core/wire/index.ts'
import type { Neighbor } from '../neighbor.ts'

export interface SummaryFilter {
  readonly sourceArea: string
  readonly targetArea: string
  /** The neighbours that may be exported, or null to allow all. */
  readonly allowedNeighbors: readonly string[] | null
  /**
   * The neighbours that must not be exported, or null to deny none. It takes precedence over
   * `allowedNeighbors`.
   */
  readonly deniedNeighbors: readonly string[] | null
}

/** The area configuration, as the operator wrote it. */
export interface AreaPolicyOptions {
  readonly localAreas: readonly string[]
  /**
   * The area of neighbours that have none assigned. If it is null, the node's own area is used, if
   * it has one.
   */
  readonly defaultArea: string | null
  readonly allowUnmappedNeighbors: boolean
  readonly neighborAreas: Readonly<Record<string, readonly string[]>>
  readonly areaNeighborFilters: Readonly<Record<string, readonly string[]>>
  /** Maps each area to its parent area. */
  readonly areaHierarchy: Readonly<Record<string, string>>
  readonly summaryFilters: readonly SummaryFilter[]
}

/** The name of an area, or null for no area. */
export type Area = string | null

export interface AreaPolicy {
  /**
   * The areas whose updates are accepted. If it is null, all updates are accepted, including those
   * without an area.
   */
  readonly accepted: ReadonlySet<string> | null
  accepts(area: Area): boolean
  /**
   * Groups peers by the areas in which they are announced, including summaries. The areas that this
   * node belongs to are present even if they have no peers.
   */
  group(peers: Iterable<Neighbor>): Map<Area, Neighbor[]>
}

/**
 * Creates the area policy.
 * @param area The area of a node that has only one. If `options` is null, all neighbours are
 *   announced in it.
 */
export function createAreaPolicy(options: AreaPolicyOptions | null, area: Area): AreaPolicy {
  return options === null ? singleArea(area) : new SeveralAreas(options, area)
}

function singleArea(area: Area): AreaPolicy {
  const accepted = area === null ? null : new Set([area])
  return {
    accepted,
    accepts: (given) => isAccepted(accepted, given),
    group: (peers) => new Map([[area, [...peers]]]),
  }
}

class SeveralAreas implements AreaPolicy {
  readonly accepted: ReadonlySet<string> | null

  readonly #options: AreaPolicyOptions
  /** The areas that this node belongs to according to its configuration. */
  readonly #localAreas: ReadonlySet<string>
  readonly #defaultArea: Area
  readonly #neighborAreas: ReadonlyMap<string, readonly string[]>
  readonly #neighborFilters: ReadonlyMap<string, NameSet>
  readonly #parents: ReadonlyMap<string, string>

  constructor(options: AreaPolicyOptions, area: Area) {
    this.#options = options
    this.#defaultArea = options.defaultArea ?? area
    const own = this.#defaultArea === null ? [] : [this.#defaultArea]
    this.#localAreas = new Set(options.localAreas.length > 0 ? options.localAreas : own)
    this.accepted = this.#localAreas.size > 0 ? this.#localAreas : null
    this.#neighborAreas = new Map(Object.entries(options.neighborAreas))
    this.#neighborFilters = new Map(
      Object.entries(options.areaNeighborFilters).map(([name, clusters]) => [
        name,
        nameSet(clusters),
      ]),
    )
    this.#parents = new Map(Object.entries(options.areaHierarchy))
  }

  accepts(area: Area): boolean {
    return isAccepted(this.accepted, area)
  }

  group(peers: Iterable<Neighbor>): Map<Area, Neighbor[]> {
    const groups = new Map<Area, Neighbor[]>()
    for (const area of this.#localAreas) groups.set(area, [])
    if (this.#defaultArea !== null && !groups.has(this.#defaultArea))
      groups.set(this.#defaultArea, [])
    const isRestricted = this.#options.localAreas.length > 0
    for (const peer of peers) {
      for (const area of this.#areasOf(peer.clusterId)) {
        if (area !== null && isRestricted && !this.#localAreas.has(area)) continue
        if (this.#isAdvertisedIn(area, peer)) add(groups, area, peer)
      }
    }
    this.#addSummaries(groups)
    return groups
  }

  /**
   * Exports the links of each area into the areas that summarise it. Only an area's own links are
   * exported, so a summary is never summarised again.
   */
  #addSummaries(groups: Map<Area, Neighbor[]>): void {
    const unsummarised = [...groups].map(([area, peers]) => [area, [...peers]] as const)
    for (const [source, peers] of unsummarised) {
      for (const target of this.#summaryTargets(source)) {
        const filter = this.#options.summaryFilters.findLast(
          ({ sourceArea, targetArea }) => sourceArea === source && targetArea === target,
        )
        if (filter === undefined || target === source || !this.#localAreas.has(target)) continue
        for (const peer of peers)
          if (this.#isAdvertisedIn(target, peer) && passesSummary(filter, peer.clusterId))
            add(groups, target, peer)
      }
    }
  }

  #areasOf(clusterId: string): readonly Area[] {
    const mapped = this.#neighborAreas.get(clusterId)
    if (mapped !== undefined && mapped.length > 0) return mapped
    return this.#options.allowUnmappedNeighbors ? [this.#defaultArea] : []
  }

  #isAdvertisedIn(area: Area, { clusterId }: Neighbor): boolean {
    return area === null || (this.#neighborFilters.get(area)?.has(clusterId) ?? true)
  }

  #summaryTargets(source: Area): Set<string> {
    const targets = new Set<string>()
    if (source === null) return targets
    const parent = this.#parents.get(source)
    if (parent !== undefined) targets.add(parent)
    for (const { sourceArea, targetArea } of this.#options.summaryFilters)
      if (sourceArea === source) targets.add(targetArea)
    return targets
  }
}

function passesSummary(
  { allowedNeighbors, deniedNeighbors }: SummaryFilter,
  clusterId: string,
): boolean {
  return (
    (allowedNeighbors === null || coversName(allowedNeighbors, clusterId)) &&
    !coversName(deniedNeighbors ?? [], clusterId)
  )
}

function isAccepted(accepted: ReadonlySet<string> | null, area: Area): boolean {
  return accepted === null || (area !== null && accepted.has(area))
}

function add(groups: Map<Area, Neighbor[]>, area: Area, peer: Neighbor): void {
  const members = groups.get(area)
  if (members === undefined) groups.set(area, [peer])
  else members.push(peer)
}

/** Orders areas by name, with null (no area) first. */
export function compareAreas(a: Area, b: Area): number {
  if (a === null || b === null) return Number(a !== null) - Number(b !== null)
  return compareCodePoints(a, b)
}
