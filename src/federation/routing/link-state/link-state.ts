/**
 * In link-state routing, every node advertises its links to all other nodes, and each node computes
 * paths over the whole graph.
 *
 *     const linkState = new LinkState({ env, ports },
 *       { nodeId, clusterId, mode: 'prefer', ... })
 *     linkState.start()
 *     // gossip calls receive, link events call linksChanged, the planner calls findPath
 *
 * database.ts stores each node's updates, and topology.ts builds the graph from them.
 * area-policy.ts decides which links are announced in which areas, advertiser.ts advertises this
 * node's own links, and equal-cost-paths.ts selects one of several equally cheap paths.
 *
 * An update is accepted if it is plausible: its sender must be a known node, a cluster's links may
 * be announced only by that cluster's nodes, and the numbers must be valid.
 */
import type { Env, LogScope } from '../../../core/base/index.ts'
import {
  compareCodePoints,
  type LinkStateEntry,
  type LinkStateUpdate,
} from '../../../core/wire/index.ts'
import type { RoutedGraph } from '../graph/graph-monitor.ts'
import type { PathConditions } from '../graph/path-conditions.ts'
import { type Path, PathRouter } from '../graph/path-router.ts'
import type { Neighbor } from '../neighbor.ts'
import { LinkStateAdvertiser } from './advertiser.ts'
import {
  type Area,
  type AreaPolicy,
  type AreaPolicyOptions,
  createAreaPolicy,
} from './area-policy.ts'
import { messageIdSuffix } from './creator.ts'
import { areaOf, LinkStateDatabase, type StoreRefusal } from './database.ts'
import { EqualCostPaths } from './equal-cost-paths.ts'
import { ForeignAreas } from './foreign-areas.ts'
import type { LinkStatePorts } from './ports.ts'
import { Topology } from './topology.ts'

export type LinkStateMode = 'prefer' | 'only'

/** The reason why an update was not applied. */
export type LinkStateRefusal =
  | StoreRefusal
  /** The update belongs to an area that this node is not part of. */
  | 'area'
  /** The update was forwarded by an unknown node. */
  | 'unknown_sender'
  /** The update is one of this node's own that came back. */
  | 'own_echo'
  /**
   * The update's creator does not belong to the cluster that the update describes, or the update
   * describes this node's cluster but came from outside it.
   */
  | 'foreign_creator'

/** Where an update came from. */
export interface UpdateSource {
  /** The node that forwarded the update. */
  readonly senderId: string
  /** The node that created the update. See `creatorOf`. */
  readonly creatorId: string
}

/** The link-state status that is shown to operators. */
export interface LinkStateStatus {
  readonly mode: LinkStateMode
  readonly area: Area
  readonly area_hierarchy: Readonly<Record<string, string>>
  readonly summary_filters: readonly {
    readonly source_area: string
    readonly target_area: string
    readonly allowed_neighbors: readonly string[] | null
    readonly denied_neighbors: readonly string[] | null
  }[]
  readonly allowed_areas: readonly string[] | null
  /** The number of distinct (origin, area) pairs. */
  readonly entries: number
  readonly entry_areas: readonly string[]
  readonly area_mismatch_rejects: number
  readonly stats: {
    readonly updates_received: number
    readonly updates_applied: number
    readonly updates_rejected: number
    /**
     * The number of updates that belonged to other areas. They are not included in
     * `updates_received`.
     */
    readonly updates_filtered: number
    readonly entries_expired: number
  }
}

export interface LinkStateDeps {
  readonly env: Env
  readonly ports: LinkStatePorts
}

export interface LinkStateOptions {
  readonly nodeId: string
  readonly clusterId: string
  readonly mode: LinkStateMode
  readonly ttlSeconds: number
  readonly announceIntervalSeconds: number
  /** The maximum number of equally cheap paths to rotate over. A value of 1 disables rotation. */
  readonly ecmpPaths: number
  readonly area: Area
  readonly areaPolicy: AreaPolicyOptions | null
}

export class LinkState {
  /** The graph of all clusters, built from their updates. */
  readonly map: RoutedGraph

  mode: LinkStateMode
  readonly #options: LinkStateOptions
  readonly #ports: LinkStatePorts
  readonly #log: LogScope
  readonly #areaPolicy: AreaPolicy
  readonly #topology = new Topology()
  readonly #graph = this.#topology.graph
  readonly #database: LinkStateDatabase
  readonly #foreignAreas: ForeignAreas
  readonly #router: PathRouter
  readonly #paths: EqualCostPaths
  readonly #advertiser: LinkStateAdvertiser
  readonly #refusals: Partial<Record<LinkStateRefusal, number>> = {}
  readonly #counters = { received: 0, applied: 0, rejected: 0, filtered: 0, expired: 0 }

  constructor({ env, ports }: LinkStateDeps, options: LinkStateOptions) {
    const { clock, timers } = env
    const { clusterId, ttlSeconds } = options
    this.#options = options
    this.mode = options.mode
    this.#ports = ports
    this.#log = env.log.scope('fabric.link_state')
    this.#areaPolicy = createAreaPolicy(options.areaPolicy, options.area)
    this.#database = new LinkStateDatabase(clock, this.#topology, ttlSeconds)
    this.#foreignAreas = new ForeignAreas(clock, ttlSeconds)
    this.#router = new PathRouter(clock, this.#graph)
    this.map = {
      graph: this.#graph,
      paths: this.#router,
      hasAllLinks: (cluster) => this.#topology.hasAdvertised(cluster),
    }
    this.#paths = new EqualCostPaths(this.#graph, this.#router, clusterId, options.ecmpPaths)
    this.#advertiser = new LinkStateAdvertiser(
      {
        clock,
        timers,
        ports,
        areaPolicy: this.#areaPolicy,
        flood: (update) => this.#flood(update),
      },
      { clusterId, ttlSeconds, intervalSeconds: options.announceIntervalSeconds },
    )
  }

  /** Returns those of the `destinations` to which no path is known. */
  unreachable(destinations: Iterable<string>, hopsMax: number): readonly string[] {
    return [...destinations].filter(
      (destination) => this.findPath(destination, hopsMax, {}, false) === undefined,
    )
  }

  /** A counter that increases whenever a change could make a different path the best one. */
  get version(): number {
    this.#purge()
    return this.#graph.version
  }

  /** Advertises this node's links immediately, and then at every interval. */
  start(): void {
    this.#advertiser.start()
  }

  stop(): void {
    this.#advertiser.stop()
  }

  /** Schedules an advertisement because a link to another node was established or lost. */
  linksChanged(): void {
    this.#advertiser.linksChanged()
  }

  /**
   * Handles an update from gossip. Returns the reason if it was refused, or undefined if it was
   * applied.
   */
  receive(update: LinkStateUpdate, source: UpdateSource): LinkStateRefusal | undefined {
    this.#purge()
    if (!this.#areaPolicy.accepts(areaOf(update))) {
      if (this.#ports.linkMetrics(update.origin) !== undefined)
        this.#foreignAreas.note(update.origin, areaOf(update))
      return this.#refuse('area', update, source)
    }
    this.#counters.received++
    const refusal =
      this.#sourceFault(update.origin, source) ?? this.#database.store(update, source.creatorId)
    if (refusal !== undefined) return this.#refuse(refusal, update, source)
    this.#counters.applied++
    if (this.#log.debugOn)
      this.#log.debug(
        `applied: origin=${update.origin} sequence=${update.sequence} creator=${source.creatorId}`,
      )
    return undefined
  }

  /**
   * Returns the cheapest path from this node's cluster. If several are equally cheap, it returns
   * the next one in the rotation.
   */
  findPath(
    target: string,
    hopsMax: number,
    conditions: PathConditions,
    takesTurn = true,
  ): Path | undefined {
    this.#purge()
    return this.#paths.next(target, hopsMax, conditions, takesTurn)
  }

  /** Returns the other nodes of this cluster that report a link to `clusterId`. */
  siblingsLinkedTo(clusterId: string): readonly string[] {
    return this.#database
      .reportersOf(this.#options.clusterId, clusterId)
      .filter((creator) => creator !== this.#options.nodeId)
  }

  /** Returns the status that is shown to operators. */
  status(): LinkStateStatus {
    return {
      mode: this.mode,
      area: this.#options.area,
      area_hierarchy: this.#options.areaPolicy?.areaHierarchy ?? {},
      summary_filters: (this.#options.areaPolicy?.summaryFilters ?? []).map((filter) => ({
        source_area: filter.sourceArea,
        target_area: filter.targetArea,
        allowed_neighbors: filter.allowedNeighbors && sorted(filter.allowedNeighbors),
        denied_neighbors: filter.deniedNeighbors && sorted(filter.deniedNeighbors),
      })),
      allowed_areas: this.#allowedAreas(),
      entries: this.#database.entries,
      entry_areas: this.#database.areas(),
      area_mismatch_rejects: this.#counters.filtered,
      stats: {
        updates_received: this.#counters.received,
        updates_applied: this.#counters.applied,
        updates_rejected: this.#counters.rejected,
        updates_filtered: this.#counters.filtered,
        entries_expired: this.#counters.expired,
      },
    }
  }

  /** Returns what each node has reported about the links of its cluster. */
  entries(): LinkStateEntry[] {
    this.#purge()
    return Array.from(this.#database.all(), (view) => ({
      origin: view.origin,
      area: view.area,
      creator: view.creator,
      sequence: view.sequence,
      advertised_at: view.advertisedAt,
      neighbors: Array.from(view.adjacencies, ([cluster_id, { metrics }]) => ({
        cluster_id,
        latency_ms: metrics.latencyMs,
      })),
    }))
  }

  /** Returns the linked clusters that share no area with this node. */
  foreignAreas() {
    this.#purge()
    const linked = new Set(Array.from(this.#ports.connectedPeers(), ({ clusterId }) => clusterId))
    return this.#foreignAreas
      .list()
      .filter(
        ({ cluster_id }) => linked.has(cluster_id) && !this.#topology.hasAdvertised(cluster_id),
      )
      .map((one) => ({ ...one, allowed_areas: [...(this.#areaPolicy.accepted ?? [])] }))
  }

  /** Returns the other clusters among these neighbours that no update of this node lists. */
  unadvertised(neighbors: readonly Neighbor[]): string[] {
    const listed = [...this.#areaPolicy.group(neighbors).values()].flat()
    return neighbors
      .filter((one) => one.clusterId !== this.#options.clusterId && !listed.includes(one))
      .map(({ clusterId }) => clusterId)
  }

  /** Returns the link-state information that is included in a trace of path-vector routes. */
  hint(): Pick<LinkStateStatus, 'mode' | 'area' | 'allowed_areas' | 'area_mismatch_rejects'> {
    return {
      mode: this.mode,
      area: this.#options.area,
      allowed_areas: this.#allowedAreas(),
      area_mismatch_rejects: this.#counters.filtered,
    }
  }

  snapshot() {
    return {
      views: this.#database.views,
      announced_total: this.#advertiser.advertisedTotal,
      neighbors_cut: this.#advertiser.neighborsCut,
      refusals: { ...this.#refusals },
      /** The number of nodes and edges refused because the graph was full. */
      graph_refused_total: this.#graph.refusedTotal,
      graph_version: this.#graph.version,
      paths: this.#router.statistics(),
    }
  }

  #allowedAreas(): readonly string[] | null {
    const { accepted } = this.#areaPolicy
    return accepted && sorted(accepted)
  }

  #purge(): void {
    for (const { origin, area, creator } of this.#database.purge()) {
      this.#counters.expired++
      if (this.#log.debugOn)
        this.#log.debug(`expired: origin=${origin} area=${area} creator=${creator}`)
    }
  }

  #flood(update: LinkStateUpdate): void {
    this.#purge()
    if (this.#areaPolicy.accepts(areaOf(update))) this.#database.store(update, this.#options.nodeId)
    try {
      this.#ports.send(update, messageIdSuffix(update))
    } catch (error) {
      this.#log.error(`The update of area ${areaOf(update)} could not be sent`, error)
    }
  }

  #sourceFault(
    origin: string,
    { senderId, creatorId }: UpdateSource,
  ): LinkStateRefusal | undefined {
    if (this.#ports.clusterOf(senderId) === undefined) return 'unknown_sender'
    if (creatorId === this.#options.nodeId) return 'own_echo'
    // Only the sender vouches for the creator's identity. Updates about this node's cluster are
    // therefore accepted only from nodes of this cluster.
    if (
      origin === this.#options.clusterId &&
      this.#ports.clusterOf(senderId) !== this.#options.clusterId
    )
      return 'foreign_creator'
    const creatorCluster = this.#ports.clusterOf(creatorId)
    if (creatorCluster === undefined)
      return origin === this.#options.clusterId ? 'foreign_creator' : undefined
    return creatorCluster === origin ? undefined : 'foreign_creator'
  }

  #refuse(
    refusal: LinkStateRefusal,
    { origin, sequence }: LinkStateUpdate,
    { senderId, creatorId }: UpdateSource,
  ): LinkStateRefusal {
    this.#refusals[refusal] = (this.#refusals[refusal] ?? 0) + 1
    if (refusal === 'area') this.#counters.filtered++
    else this.#counters.rejected++
    if (this.#log.debugOn)
      this.#log.debug(
        `refused: ${refusal} origin=${origin} sequence=${sequence} creator=${creatorId} sender=${senderId}`,
      )
    return refusal
  }
}

function sorted(names: Iterable<string>): string[] {
  return [...names].sort(compareCodePoints)
}
