/**
 * Manages routes to other clusters. It combines the routes that neighbours announce (path-vector),
 * the keys that verify them, the routes from the link map (link-state), and the planner that
 * chooses among them.
 */

import type { Catalog, Gossip, Peers, ProbeRecord } from '../../../cluster/fabric/index.ts'
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import type { Plan, PlanRequest } from '../../../core/rpc/index.ts'
import {
  type RoutingSettings,
  readRouteKeys,
  type Settings,
  watchedFile,
} from '../../../core/settings/index.ts'
import type { Refusal } from '../../../core/telemetry/index.ts'
import {
  createEd25519,
  type LinkStateUpdate,
  NODE_QUESTIONS,
  type RouteKeyAnnouncement,
} from '../../../core/wire/index.ts'
import type { Hubs } from '../../../federation/hubs/index.ts'
import {
  createFileKeyProvider,
  creatorOf,
  type DampenedRoute,
  isWithdrawal,
  type KeyExplanation,
  type KeyProvider,
  type KeySnapshotStore,
  LinkState,
  type LinkStateStatus,
  LostRoutes,
  Planner,
  RouteControl,
  type RouteExplanation,
  type RouteRefusalRecord,
  type RouteStatistics,
  RouteTrust,
} from '../../../federation/routing/index.ts'
import type { RoutingFigures } from '../../../federation/routing/statistics.ts'
import type { NodeHost } from '../core/node-host.ts'
import { NeighborGraph } from './neighbor-graph.ts'
import { type Neighbor, NeighborLinks } from './neighbor-links.ts'
import { routePolicies } from './route-settings.ts'

export interface RoutingDeps {
  readonly host: NodeHost
  readonly nodeId: string
  readonly peers: Peers
  /** Undefined if no hubs are configured. */
  readonly hubs: Hubs | undefined
  readonly catalog: Catalog
  readonly gossip: Gossip
  /** The store for route keys, or null if they are not persisted. */
  readonly keyStore: KeySnapshotStore | null
  /** Returns false for a node that was declared dead or has left. */
  isAlive(nodeId: string): boolean
}

/**
 * The routes to a cluster, the reasons against each, and the forwarding plan for a message to that
 * cluster.
 */
export interface RouteTrace extends RouteExplanation {
  readonly link_state_hint?: Pick<
    LinkStateStatus,
    'mode' | 'area' | 'allowed_areas' | 'area_mismatch_rejects'
  >
  /** Routes that are kept out of the table because they were lost a moment ago, or too often. */
  readonly dampened: readonly DampenedRoute[]
  readonly forwarding_plan: Plan
}

type PoliciesInForce = Pick<RoutingSettings, 'fabricRouteExportPolicy' | 'fabricRoutePolicy'>

const KEYS_SAVED_MS = 60_000

export class Routing {
  readonly routes: RouteControl
  readonly lostRoutes: LostRoutes
  readonly #deps: RoutingDeps
  readonly #settings: Settings
  readonly #log: LogScope
  readonly #neighbors: NeighborLinks
  readonly #trust: RouteTrust
  /** True if a provider can add route keys while the node runs, even if the settings list none. */
  readonly #hasKeyProvider: boolean
  /** Undefined if link-state routing is disabled. */
  #linkState: LinkState | undefined
  #areaPolicy: Settings['fabricLinkStateAreaPolicy']
  /** The policies that are in effect, in the form of their settings. */
  #policies: PoliciesInForce
  readonly #neighborGraph: NeighborGraph
  readonly #planner: Planner
  #cancelSaves: Cancel | undefined
  #isStarted = false

  constructor(deps: RoutingDeps) {
    const { catalog, host, isAlive, nodeId, peers } = deps
    const { env, settings } = host
    this.#deps = deps
    this.#settings = settings
    this.#log = env.log.scope('fabric.federation')
    const neighbors = new NeighborLinks({ nodeId, settings, catalog, peers, isAlive })
    this.#neighbors = neighbors
    const provider = keyProviderOf(env, settings)
    this.#hasKeyProvider = provider !== null
    this.#trust = this.#createTrust(provider)
    this.routes = this.#createRoutes()
    this.lostRoutes = new LostRoutes(env.clock)
    this.routes.observe((change) => this.lostRoutes.routeChanged(change))
    const { fabricRouteExportPolicy, fabricRoutePolicy } = settings
    this.#policies = { fabricRouteExportPolicy, fabricRoutePolicy }
    this.#areaPolicy = settings.fabricLinkStateAreaPolicy
    this.#linkState = this.#createLinkState(settings.fabricLinkStateMode)
    this.#neighborGraph = new NeighborGraph({
      env,
      settings,
      nodeId,
      catalog,
      peers,
      neighbors,
      ownClients: () => host.sessions.size,
      map: () => this.#linkState?.map,
    })
    this.#planner = this.#createPlanner()
  }

  get linkState(): LinkState | undefined {
    return this.#linkState
  }

  /** Plans the next hop of a message for another cluster. */
  plan(request: PlanRequest): Plan {
    const plan = this.#planner.plan(request)
    if (this.#log.debugOn) this.#log.debug(planLine(plan))
    const { next_peer_url: next, planned_path: path, reason, remaining_hops: left } = plan
    if (next === null && reason !== 'no_target_cluster' && reason !== 'already_local') {
      const way = path.length > 0 ? `the way is ${path.join(' > ')}, ` : ''
      this.#deps.host.refusals.record(
        NODE_QUESTIONS.has(request.fun ?? '') ? 'own_route' : 'route',
        plan.target_cluster,
        reason,
        `${way}hops left: ${left}`,
      )
    }
    return plan
  }

  /** Returns the plan that a message would get now. This has no side effects. */
  preview(request: PlanRequest): Plan {
    return this.#planner.preview(request)
  }

  /** Returns the linked nodes that are alive. */
  neighbors(): Neighbor[] {
    return [...this.#neighbors.connectedPeers()]
  }

  /** Explains where a message for a cluster would go, and why. This has no side effects. */
  explain(destination: string, avoid: readonly string[] = []): RouteTrace {
    return {
      ...this.routes.table.explainSelection(destination, avoid),
      ...(this.#linkState && { link_state_hint: this.#linkState.hint() }),
      dampened: this.routes.table.dampened(destination),
      forwarding_plan: this.#planner.preview({ targetCluster: destination, visited: avoid }),
    }
  }

  /**
   * The refused announcements that may explain why a route is missing, the latest first. A wrong
   * signature is recorded for its advertiser and not for each destination, so those of all
   * advertisers are included while there is no route.
   */
  refusedAnnouncements(destination: string): readonly Refusal[] {
    const isMissing = this.routes.table.select(destination) === undefined
    return this.#deps.host.refusals
      .list()
      .filter(
        ({ kind, reason, subject }) =>
          kind === 'announcement' &&
          (subject === destination || (isMissing && reason === 'signature')),
      )
  }

  /**
   * Returns the keys that verify the routes of other clusters, or undefined if there is no key
   * registry.
   */
  keys(): readonly KeyExplanation[] | undefined {
    return this.#trust.keys()
  }

  /** Returns the linked clusters that share no link-state area with this node. */
  foreignAreas(): ReturnType<LinkState['foreignAreas']> {
    return this.#linkState?.foreignAreas() ?? []
  }

  /** Returns the route statistics for a STATUS message. */
  status(): RouteStatistics {
    const statistics = this.routes.table.statistics()
    // A hub omits the per-destination counts, because it has hundreds of destinations and sends its
    // STATUS to hundreds of nodes.
    return this.#deps.hubs?.role === 'hub'
      ? { ...statistics, routes_per_destination: {} }
      : statistics
  }

  /** Records the result of a probe of a linked node. */
  probed(record: ProbeRecord): void {
    this.#neighborGraph.probed(record)
  }

  receiveKeys(announcement: RouteKeyAnnouncement, senderId: string): void {
    this.#trust.receiveKeys(announcement, senderId)
  }

  /** Returns true if gossip should pass the update on to other nodes. */
  receiveLinkState(
    message: Parameters<typeof creatorOf>[0],
    update: LinkStateUpdate,
    senderId: string,
  ): boolean {
    if (this.#linkState === undefined) return false
    const creatorId = creatorOf(message, update)
    const refusal = this.#linkState.receive(update, { senderId, creatorId })
    return refusal === undefined || refusal === 'area'
  }

  connected(id: string, cluster: string): void {
    this.#neighborGraph.connected(cluster)
    // Send the keys before the routes that are signed with them.
    this.#trust.connected(id)
    this.routes.connected(id)
    this.#linkState?.linksChanged()
  }

  connectionLost(id: string, cluster: string): void {
    this.#neighborGraph.connectionLost(id, cluster)
    this.routes.connectionLost(id, cluster)
    this.lostRoutes.connectionLost(id, cluster)
    this.#linkState?.linksChanged()
  }

  /**
   * Applies new settings while the node runs. Omitted settings keep their values, and known routes
   * stay until they expire.
   */
  reconfigure(changes: RoutingSettings): void {
    const { fabricRouteKeyRegistry: keys, fabricRouteSigner: signer } = changes
    this.#neighbors.costs = changes.fabricRouteLinkCosts ?? this.#neighbors.costs
    this.#trust.reconfigure({
      config: changes.fabricRouteSecurityConfig,
      seed: signer === undefined ? undefined : (signer?.privateKey ?? null),
      keys: keys === undefined ? undefined : this.#keyRegistry(keys),
      pinning: changes.fabricRouteKeysPinned,
    })
    this.routes.reconfigure(routePolicies(changes))
    const { fabricRouteExportPolicy = this.#policies.fabricRouteExportPolicy } = changes
    const { fabricRoutePolicy = this.#policies.fabricRoutePolicy } = changes
    this.#policies = { fabricRouteExportPolicy, fabricRoutePolicy }
    if (changes.fabricLinkStateAreaPolicy === undefined) return
    this.#areaPolicy = changes.fabricLinkStateAreaPolicy
    if (this.#linkState !== undefined) this.#replaceLinkState(this.#linkState.mode)
  }

  get policies(): PoliciesInForce {
    return this.#policies
  }

  get linkStateMode(): Settings['fabricLinkStateMode'] {
    return this.#linkState?.mode ?? 'disabled'
  }

  setLinkStateMode(mode: Settings['fabricLinkStateMode']): void {
    if (mode !== 'disabled' && this.#linkState !== undefined) this.#linkState.mode = mode
    else if (mode !== this.linkStateMode) this.#replaceLinkState(mode)
  }

  /**
   * The new instance starts with an empty map. It fills within one interval, as the other nodes
   * announce their links again.
   */
  #replaceLinkState(mode: Settings['fabricLinkStateMode']): void {
    this.#linkState?.stop()
    this.#linkState = this.#createLinkState(mode)
    if (this.#isStarted) this.#linkState?.start()
  }

  /**
   * Loads the route keys that earlier runs stored. Returns undefined if the node has no key store.
   */
  restore(): Promise<unknown> | undefined {
    return this.#deps.keyStore === null ? undefined : this.#trust.restore()
  }

  start(): void {
    this.#isStarted = true
    this.#trust.start()
    if (this.#deps.keyStore !== null) {
      const { timers } = this.#deps.host.env
      this.#cancelSaves = timers.every(KEYS_SAVED_MS, () => this.#trust.save())
    }
    this.routes.start()
    this.#linkState?.start()
    this.#neighborGraph.monitor.start()
  }

  /**
   * @param inGoodOrder True for a graceful stop, with the links still open. If this is the last
   *   node of its cluster, the routes to the cluster are then withdrawn.
   */
  stop(inGoodOrder: boolean): void {
    const { catalog, nodeId } = this.#deps
    const { clusterId } = this.#settings
    this.routes.stop(
      inGoodOrder && catalog.nodes({ clusterId }).every(({ node_id: id }) => id === nodeId),
    )
    this.#linkState?.stop()
    this.#neighborGraph.monitor.stop()
    this.#trust.stop()
    this.#cancelSaves?.()
    if (this.#isStarted) void this.#trust.save()
    this.#isStarted = false
  }

  figures(): RoutingFigures {
    const statistics = this.routes.table.statistics()
    return { routes: { statistics }, planner: this.#planner.snapshot() }
  }

  snapshot() {
    return {
      routes: this.routes.snapshot(),
      planner: this.#planner.snapshot(),
      link_state: this.#linkState?.snapshot(),
      trust: this.#trust.snapshot(),
      graph: this.#neighborGraph.paths.statistics(),
      monitor: this.#neighborGraph.monitor.snapshot(),
    }
  }

  #createTrust(provider: KeyProvider | null): RouteTrust {
    const { gossip, host, keyStore, peers } = this.#deps
    const settings = this.#settings
    return new RouteTrust(
      {
        env: host.env,
        crypto: createEd25519(),
        provider,
        store: keyStore,
        links: {
          clusterOf: (id) => this.#neighbors.clusterOf(id),
          connected: () => peers.sender.connected(),
          sendTo: (announcement, ids) => gossip.sendTo('route_key_announcement', announcement, ids),
        },
      },
      {
        clusterId: settings.clusterId,
        config: settings.fabricRouteSecurityConfig,
        seed: settings.fabricRouteSigner?.privateKey ?? null,
        keys: this.#keyRegistry(settings.fabricRouteKeyRegistry),
        pinning: settings.fabricRouteKeysPinned,
        keyTtlSeconds: settings.fabricRouteKeyTtlSeconds,
        keyAnnounceIntervalSeconds: settings.fabricRouteKeyAnnounceIntervalSeconds,
        keyRefreshIntervalSeconds: settings.fabricRouteKeyRefreshIntervalSeconds,
      },
    )
  }

  /** A key provider needs a registry to fill, so an empty one is created if none is configured. */
  #keyRegistry(configured: Settings['fabricRouteKeyRegistry']): Settings['fabricRouteKeyRegistry'] {
    return configured ?? (this.#hasKeyProvider ? { clusters: {} } : null)
  }

  #createRoutes(): RouteControl {
    const { gossip, host, hubs, nodeId, peers } = this.#deps
    const neighbors = this.#neighbors
    const settings = this.#settings
    return new RouteControl(
      {
        env: host.env,
        security: this.#trust.signatures,
        onRefused: (refusal) => this.#recordRefusal(refusal),
        neighbors: {
          clusterOf: (id) => neighbors.clusterOf(id),
          connectedPeers: () => [...neighbors.connectedPeers()],
          linkMetrics: (cluster) => neighbors.linkMetrics(cluster),
          has: (id, extension) => peers.sender.has(id, extension),
          ...(hubs?.role === 'hub' && { isAdvertisedTo: (id: string) => !hubs.isLeafLink(id) }),
        },
        transmitter: {
          send(message, targets) {
            if (isWithdrawal(message)) gossip.sendTo('route_withdrawal', message, targets)
            else gossip.sendTo('route_advertisement', message, targets)
          },
        },
      },
      {
        clusterId: settings.clusterId,
        nodeId,
        routeTtlSeconds: settings.fabricRouteTtlSeconds,
        announceIntervalSeconds: settings.fabricRouteAnnounceIntervalSeconds,
        ...routePolicies(settings),
      },
    )
  }

  #createLinkState(mode: Settings['fabricLinkStateMode']): LinkState | undefined {
    const { gossip, host, nodeId } = this.#deps
    const neighbors = this.#neighbors
    const settings = this.#settings
    if (mode === 'disabled') return undefined
    return new LinkState(
      {
        env: host.env,
        ports: {
          clusterOf: (id) => neighbors.clusterOf(id),
          connectedPeers: () => neighbors.connectedPeers(),
          linkMetrics: (cluster) => neighbors.linkMetrics(cluster),
          send: (update, suffix) =>
            gossip.publish('link_state_update', update, { id: `${nodeId}:${suffix}` }),
        },
      },
      {
        nodeId,
        clusterId: settings.clusterId,
        mode,
        ttlSeconds: settings.fabricLinkStateTtlSeconds,
        announceIntervalSeconds: settings.fabricLinkStateAnnounceIntervalSeconds,
        ecmpPaths: settings.fabricLinkStateEcmpPaths,
        area: settings.fabricLinkStateArea,
        areaPolicy: this.#areaPolicy,
      },
    )
  }

  #createPlanner(): Planner {
    const { catalog, hubs, peers } = this.#deps
    const { clusterId, fabricRouteFallbackNeighbor, fabricRoutingMaxHops } = this.#settings
    const neighbors = this.#neighbors
    const { table } = this.routes
    const linkState = () => this.#linkState
    return new Planner(
      {
        get linkState() {
          return linkState()
        },
        graph: this.#neighborGraph.paths,
        /**
         * Links between hubs and leaves are not used as a fallback. A hub does not guess that a
         * leaf knows a route, and a leaf reaches its hubs through a separate planning step.
         */
        *neighbors() {
          for (const neighbor of neighbors.connectedPeers())
            if (hubs?.isLeafLink(neighbor.nodeId) !== true) yield neighbor
        },
        ...(hubs?.role === 'leaf' && {
          hub(visitedNodes: readonly string[]) {
            const id = hubs.uplinkFor(visitedNodes)
            const cluster = id && neighbors.clusterOf(id)
            return id && cluster ? { nodeId: id, clusterId: cluster } : undefined
          },
        }),
        *connectedPeers(cluster) {
          for (const { nodeId } of neighbors.connectedPeers(cluster)) {
            const loadScore = peers.views.loadScoreOf(nodeId)
            yield { nodeId, loadScore, rttMs: peers.sender.roundTripMs(nodeId) }
          }
        },
        hasUnlinkedSiblings() {
          const linked = [...neighbors.connectedPeers(clusterId)].length
          return catalog.nodes({ clusterId }).length - 1 > linked
        },
        selectRoute: (destination, avoid, avoidNodes) =>
          table.select(destination, avoid, avoidNodes),
      },
      {
        clusterId,
        hopsMax: fabricRoutingMaxHops,
        fallbackNeighbor: fabricRouteFallbackNeighbor,
      },
    )
  }

  #recordRefusal(refusal: RouteRefusalRecord): void {
    const { advertiser, destination, detail, reason, sender } = refusal
    if (ORDINARY_REFUSALS.has(reason)) return
    this.#deps.host.refusals.record(
      'announcement',
      // A bad signature is attributed to the advertiser, whichever destination the route is for.
      reason === 'signature' ? advertiser : destination,
      reason,
      `${detail === '' ? reason : detail}, announced by ${sender} of cluster ${advertiser}`,
      undefined,
      { node: sender, code: reason === 'signature' ? detail : undefined },
    )
  }
}

/** Returns the provider of route keys other than those in the settings. */
function keyProviderOf(
  env: Env,
  { fabricRouteKeyFile: path, fabricRouteKeyProvider: given }: Settings,
): KeyProvider | null {
  if (given !== null || path === null) return given
  return createFileKeyProvider({
    file: watchedFile(path),
    log: env.log.scope('fabric.route_control'),
    parse: (text) => readRouteKeys(text, path),
  })
}

/**
 * Formats a plan for the log: the route sources that were consulted, the outcome of each, and where
 * the message goes.
 */
function planLine({
  next_peer_url: next,
  planned_path: path,
  reason,
  remaining_hops: left,
  steps,
  target_cluster: target,
}: Plan): string {
  const asked = steps.map(({ outcome, step }) => `${step}:${outcome}`).join(',') || 'nobody'
  return `plan target=${target} reason=${reason} next=${next ?? '-'} path=${path.join('>') || '-'} hops_left=${left} asked=${asked}`
}

/**
 * The reasons for refusing a route that are part of normal operation, such as cutting a loop or
 * preferring a better route.
 */
const ORDINARY_REFUSALS: ReadonlySet<RouteRefusalRecord['reason']> = new Set([
  'self',
  'loop',
  'stale',
  'crowded_out',
  'hold_down',
])
