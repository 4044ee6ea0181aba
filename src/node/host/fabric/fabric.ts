/**
 * The node's share of the fabric: catalog, links, gossip, failure detection, dialing and routes.
 * The constructor creates these components and then connects those that depend on each other. Each
 * component makes its own decisions. The handlers here only determine which of them are told about
 * a link, a departure or a dead node.
 */

import { isCredentialRequired } from '../../../cluster/authorization/index.ts'
import type {
  DialExplanation,
  HiddenPeer,
  LinkView,
  MemberExplanation,
  ReconnectHistory,
} from '../../../cluster/fabric/index.ts'
import {
  Announcer,
  type Catalog,
  type ConnectionEvent,
  createCatalog,
  createConnector,
  type DepartureEvent,
  Dialing,
  type FrameHandlers,
  Gossip,
  type HubRole,
  Membership,
  type MeshLinks,
  type Offers,
  PEER_EXTENSIONS,
  type PeerExtension,
  Peers,
  type RefusalRecord,
  type RoleHandler,
  Sync,
} from '../../../cluster/fabric/index.ts'
import { routeKeyStore } from '../../../cluster/persistence/index.ts'
import {
  type Cancel,
  comparableNodeUrl,
  isDnsPeerUrl,
  isSameNodeUrl,
  type OnDemand,
} from '../../../core/base/index.ts'
import { loadNow } from '../../../core/platform/load-now.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { Connection, Network } from '../../../core/transport/index.ts'
import type { GoodbyeReason, GossipMessage, SyncMessage } from '../../../core/wire/index.ts'
import { BATCH_LIMIT_BYTES, hubFrame } from '../../../core/wire/index.ts'
import type { Hubs } from '../../../federation/hubs/index.ts'
import { noRouteStatistics, noRoutingFigures } from '../../../federation/routing/statistics.ts'
import type { NodeHost } from '../core/node-host.ts'
import type { DialedSessions } from '../sessions/dialed-sessions.ts'
import { createCatalogGuard } from './catalog-guard.ts'
import { LinkDialer } from './link-dialer.ts'
import { logPeers } from './membership-log.ts'
import { ownStatus } from './own-status.ts'
import type { Routing } from './routing.ts'
import { routingOnDemand } from './routing-on-demand.ts'
import { SwimNetwork } from './swim-network.ts'

/**
 * A hub flushes often, because all clusters wait for what it forwards and it has only a few
 * receivers.
 */
const HUB_FLUSH_MS = 20

/** The number of peers that receive a gossip message which is not sent to all of them. */
const GOSSIP_FANOUT = 3
/** Time for the goodbye messages to arrive before the links are closed. */
const GOODBYE_PAUSE_MS = 500
/** How many times per TTL expired entries are pruned. */
const PRUNINGS_PER_TTL = 4

interface PayloadFrame {
  readonly payload?: unknown
}

export interface FabricDeps {
  readonly host: NodeHost
  readonly network: Network
  readonly nodeId: string
  readonly instanceId: string
  readonly offers: Offers
  /** Returns the URL of this node's HTTP monitoring service, or null if it has none. */
  monitoringUrl(): string | null
  /**
   * Returns the number of open file descriptors and their limit. Undefined if dialling uses no
   * descriptors.
   */
  readonly descriptors:
    | (() => { readonly used: number; readonly limit: number } | undefined)
    | undefined
  readonly dialedSessions: Pick<DialedSessions, 'closed'>
}

export type FabricFigures = ReturnType<Fabric['figures']>
export type FabricSnapshot = ReturnType<Fabric['snapshot']>

/**
 * What this node knows about another node. A field is undefined if its component has no
 * information.
 */
export interface PeerExplanation {
  readonly node_id: string
  readonly link: LinkView | undefined
  readonly dialing: DialExplanation | undefined
  readonly membership: MemberExplanation | undefined
  /** The reason why the node is not listed, if it is not. */
  readonly hidden: HiddenPeer | undefined
  readonly reconnects: ReconnectHistory | undefined
}

export class Fabric {
  /** It changes when the node restarts. */
  readonly instanceId: string
  readonly nodeId: string
  readonly catalog: Catalog
  readonly membership: Membership
  readonly peers: Peers
  /** Undefined if no hubs are configured. */
  readonly hubs: Hubs | undefined
  /** Whether the first dial of each configured peer and hub has ended. */
  hasTriedSeeds = false
  readonly gossip: Gossip
  readonly announcer: Announcer
  readonly sync: Sync
  readonly dialing: Dialing
  /** Periodic work reads the routing through this, so that it does not load it. */
  readonly routingOnDemand: OnDemand<Routing>
  /** See {@link detach}. */
  isDetached = false
  /** Cancels a pending detach. Undefined if the node has already detached or is not about to. */
  #cancelDetaching: Cancel | undefined
  readonly #host: NodeHost
  readonly #dialer: LinkDialer
  /** The handlers for frames from linked nodes, keyed by role. */
  readonly #roles = new Map<string, RoleHandler>()
  #refusedCall: FrameHandlers['refusedCall']
  readonly #cancels: (() => void)[] = []

  constructor(deps: FabricDeps) {
    const { host, instanceId, nodeId, offers } = deps
    this.instanceId = instanceId
    const { env, settings } = host
    const { clusterId, fabricCatalogTtlSeconds: ttlSeconds, gossipInterval } = settings
    const seeds = seedsOf(settings, nodeId)
    const { role } = seeds
    this.#host = host
    this.nodeId = nodeId
    this.#dialer = new LinkDialer(host, deps.network, nodeId)
    const guard = createCatalogGuard(
      host,
      (id, instance) =>
        this.peers.departures.isDeparted(id, instance) || this.peers.isOutdated(id, instance),
    )
    this.catalog = createCatalog({ env, nodeId, clusterId, instanceId, ...guard }, { ttlSeconds })
    const { catalog } = this
    const network = new SwimNetwork(catalog)
    this.membership = new Membership({
      env,
      nodeId,
      instanceId,
      links: network,
      directory: network,
      onRoundTrip: (id, ms) => this.peers.noteRoundTrip(id, ms),
      onProbe: (record) => this.routingOnDemand.ifCreated?.probed(record),
    })
    const { membership } = this
    this.peers = this.#createPeers(deps, seeds)
    const { peers } = this
    this.hubs = role && this.#createHubs(role, seeds.hubs)
    const { hubs } = this
    /** The mesh links, over which all state is shared. */
    const ordinary = hubs?.meshLinks ?? peers.sender
    this.gossip = this.#createGossip(role === 'hub' ? ordinary : peers.sender)
    this.announcer = this.#createAnnouncer(offers)
    this.sync = new Sync(
      {
        env,
        nodeId,
        links: ordinary,
        uplinks: hubs && (() => hubs.uplinks()),
        catalog,
        onUnwanted: (peer, owner) => membership.correct(peer, owner),
        onTooLarge: (peer) => this.#onRecordTooLarge(peer),
        commitOwn: () => this.announcer.flush(),
      },
      {
        intervalSeconds: gossipInterval,
        leaseSeconds: ttlSeconds,
        flushIntervalMs: role === 'hub' ? HUB_FLUSH_MS : undefined,
      },
    )
    this.dialing = this.#createDialing(deps, seeds)
    this.routingOnDemand = routingOnDemand({
      host,
      nodeId,
      peers,
      hubs,
      catalog,
      gossip: this.gossip,
      keyStore: routeKeyStore(host.storage.open()),
      isAlive: (id) => this.isAlive(id),
    })
    const { dialing, sync } = this
    network.connect({ peers, sync, ordinary })
    this.#dialer.connect({ peers, hubs, dialing, catalog, seeds: seeds.all })
    this.#observeParts()
  }

  /** Reading this loads the routing, if nothing has needed it before. */
  get routing(): Routing {
    return this.routingOnDemand.get()
  }

  /** Returns false for a node that was declared dead or has left. */
  isAlive(nodeId: string): boolean {
    const state = this.membership.stateOf(nodeId)
    return state !== 'failed' && state !== 'left'
  }

  /**
   * Opens a separate connection to a node, whether or not a link to it exists. The connection does
   * not become a link.
   */
  dialBeside(nodeId: string, timeoutMs: number): Promise<Connection> {
    return this.#dialer.dialOnce(this.#dialer.urlOf(nodeId), timeoutMs)
  }

  /** Registers the handlers for frames from other nodes, keyed by role. Called before the start. */
  serve(
    roles: Readonly<Record<string, RoleHandler>>,
    refusedCall: NonNullable<FrameHandlers['refusedCall']>,
  ): void {
    for (const [role, handler] of Object.entries(roles)) this.#roles.set(role, handler)
    this.#refusedCall = refusedCall
  }

  /**
   * Announces what the node offers and starts dialing. Resolves once the configured peers have been
   * tried.
   */
  async start(): Promise<void> {
    const { catalog, gossip, peers } = this
    const { env, settings } = this.#host
    gossip.start()
    this.sync.start()
    this.membership.start()
    this.announcer.start()
    this.routingOnDemand.whenCreated((routing) => routing.start())
    this.hubs?.start()
    const pruningSeconds = Math.max(1, settings.fabricCatalogTtlSeconds / PRUNINGS_PER_TTL)
    this.#cancels.push(
      env.timers.every(pruningSeconds * 1000, () => catalog.prune(env.clock.wall())),
      env.timers.every(settings.gossipInterval * 1000, () => {
        gossip.sendNodeSnapshots(peers.views.targetHint() - 1, peers.directory.size - 1)
      }),
    )
    await this.dialing.start()
    this.hasTriedSeeds = true
  }

  /**
   * Takes this node out of the fabric while it keeps running.
   * @param afterMs How long the links stay open first. Calling {@link attach} within that time
   *   cancels the detach.
   */
  detach(afterMs: number): void {
    this.isDetached = true
    this.#cancelDetaching = this.#host.env.timers.after(afterMs, () => {
      this.#cancelDetaching = undefined
      this.dialing.pause()
      void this.peers.detach()
    })
  }

  /**
   * Reverses {@link detach}. Other nodes admit this node again once they have forgotten its goodbye
   * (`goodbye_reconnect_grace_seconds`).
   */
  attach(): void {
    this.isDetached = false
    if (this.#cancelDetaching !== undefined) {
      this.#cancelDetaching()
      this.#cancelDetaching = undefined
      return
    }
    this.peers.attach()
    this.dialing.resume()
  }

  /** Sends goodbye messages, withdraws the node's announcements and closes every link. */
  async leave(reason: GoodbyeReason = 'graceful_shutdown'): Promise<void> {
    const { timers } = this.#host.env
    this.dialing.stop()
    this.hubs?.stop()
    // Stop membership first, while the links are still open. No node knows a higher incarnation
    // than this node's own, so its departure notice wins. From now on it neither refutes nor
    // suspects.
    this.membership.stop()
    this.routingOnDemand.ifCreated?.stop(true)
    const goodbye = this.peers.goodbye(reason)
    // This must happen in the same turn, because a peer closes the link when it gets the goodbye.
    this.announcer.depart()
    const { dialed, linked } = await goodbye
    if (linked + dialed > 0)
      await new Promise<void>((resolve) => timers.after(GOODBYE_PAUSE_MS, resolve))
    this.stop()
  }

  /** Stops all components immediately. */
  stop(): void {
    this.hubs?.stop()
    this.#cancelDetaching?.()
    for (const cancel of this.#cancels.splice(0)) cancel()
    this.dialing.stop()
    this.announcer.stop()
    this.membership.stop()
    this.routingOnDemand.whenCreated((routing) => routing.stop(false))
    this.gossip.stop()
    this.sync.stop()
    this.peers.stop()
  }

  explainPeer(id: string): PeerExplanation {
    const { dialing, membership, peers } = this
    return {
      node_id: id,
      link: peers.links().find((link) => link.node_url === id),
      dialing: dialing.explain().find((candidate) => candidate.candidate === id),
      membership: membership.explain(id),
      hidden: peers.views.hiddenPeers().find(({ url }) => url === id),
      reconnects: peers.events.reconnects().find(({ node_url }) => node_url === id),
    }
  }

  snapshot() {
    return { ...this.figures(), routing: this.routing.snapshot() }
  }

  /** Returns the part of the snapshot that metrics need, without loading the routing. */
  figures() {
    return {
      catalog: this.catalog.snapshot(),
      peers: this.peers.snapshot(),
      gossip: this.gossip.snapshot(),
      sync: this.sync.snapshot(),
      membership: this.membership.snapshot(),
      dialing: this.dialing.snapshot(),
      announcer: this.announcer.snapshot(),
      routing: this.routingOnDemand.ifCreated?.figures() ?? noRoutingFigures(),
    }
  }

  #createPeers(
    { dialedSessions, instanceId, monitoringUrl, nodeId, offers }: FabricDeps,
    { all: seeds, role }: Seeds,
  ): Peers {
    const { diagnostics, env, meters, settings } = this.#host
    const { clusterId, federationConfig } = settings
    const { securityPolicy } = federationConfig
    const dialer = this.#dialer
    return new Peers(
      {
        env,
        self: { nodeId, clusterId, instanceId },
        catalog: this.catalog,
        local: ownStatus(this.#host, nodeId, offers, {
          monitoringUrl,
          routes: () => this.routingOnDemand.ifCreated?.status() ?? noRouteStatistics(),
        }),
        handlers: {
          get: (name) => this.#roles.get(name),
          refusedCall: (...refused) => this.#refusedCall?.(...refused),
        },
        membership: this.membership,
        dials: {
          temporary: (url, timeoutMs) => dialer.dialOnce(url, timeoutMs),
          urlOf: (id) => dialer.urlOf(id),
          linkKnown: (id) => dialer.linkKnown(id),
          closed: (connection, info) => dialedSessions.closed(connection, info),
        },
        diagnostics,
      },
      {
        onRefused: (refusal) => this.#onPeerRefused(refusal),
        onCatalogOmitted: (peer) => this.#recordLargeCatalog(peer, nodeId),
        onBreaker: (...changed) => meters?.breakerChanged(...changed),
        gossipIntervalSeconds: settings.gossipInterval,
        goodbyeGraceSeconds: settings.goodbyeReconnectGraceSeconds,
        federation: federationConfig,
        foreignTlsRequired: securityPolicy.requireEncryptedConnections,
        foreignCertificateRequired: securityPolicy.requireMutualAuthentication,
        foreignConnectionsPerMinute: securityPolicy.connectionRateLimitPerCluster ?? undefined,
        configuredPeers: seeds.length,
        configuredUrls: [
          ...seeds,
          ...[...settings.coordinationMembers, ...settings.raftMembers].map(comparableNodeUrl),
        ],
        frameBytesMax: settings.peerMessageBytesMax,
        // A listener writes up to the larger limit, because it also serves clients.
        writtenBytesMax: Math.max(settings.peerMessageBytesMax, settings.clientMessageBytesMax),
        requirePeerIdentity:
          isCredentialRequired(settings) && !settings.anonymousAccess.includes('nodes'),
        // Usually all nodes share one token. Its name proves that the holder is a node, but not
        // which one.
        credentialPerNode: false,
        extensions: extensionsOf(settings, role),
      },
    )
  }

  /** @param seeds The hubs that are dialed like configured peers. */
  #createHubs(role: HubRole, seeds: readonly string[]): Hubs {
    const { membership, nodeId, peers } = this
    const { env, settings } = this.#host
    const { Hubs } = loadHubs()
    return new Hubs(
      {
        env,
        links: peers.sender,
        resolve: (url) => peers.resolve(url),
        sendHeartbeat: (ids) => this.sync.sendHeartbeat(ids),
        sendLinkedHubs(leaves, hubs) {
          const frame = hubFrame({ kind: 'linked', hubs })
          for (const leaf of leaves) peers.sender.send(leaf, frame)
        },
        dial: (url) => void this.dialing.dial(url, 'cluster_get_or_open'),
        giveUp(id, reason) {
          peers.disconnect(id, reason)
          // If the node still answers over another node's link, the report will be refuted.
          membership.reportFailed(id, reason)
        },
        leave: (id, reason) => peers.disconnect(id, reason),
      },
      { role, nodeId, clusterId: settings.clusterId, hubs: settings.fabricHubs, seeds },
    )
  }

  /**
   * @param links On a leaf these are all links, because a leaf forwards to its hubs what the Python
   *   nodes in its cluster offer.
   */
  #createGossip(links: MeshLinks): Gossip {
    const { diagnostics, env, settings } = this.#host
    return new Gossip(
      {
        env,
        nodeId: this.nodeId,
        nodeName: settings.name,
        clusterId: settings.clusterId,
        links,
        catalog: this.catalog,
        diagnostics,
        onSwim: (from, message) => this.membership.receive(from, message),
      },
      {
        intervalSeconds: settings.gossipInterval,
        fanout: GOSSIP_FANOUT,
        maxHops: settings.fabricRoutingMaxHops,
        catalogTtlSeconds: settings.fabricCatalogTtlSeconds,
      },
    )
  }

  #createAnnouncer(offers: Offers): Announcer {
    const { env, settings } = this.#host
    const { catalog, gossip, nodeId, peers } = this
    return new Announcer(
      {
        env,
        catalog,
        offers,
        publish: (delta) => gossip.publishCatalog(delta),
        targetHint: () => peers.views.targetHint(),
        queuedMessages: () => gossip.pendingCatalogUpdates,
      },
      {
        nodeId,
        clusterId: settings.clusterId,
        ttlSeconds: settings.fabricCatalogTtlSeconds,
        gossipIntervalSeconds: settings.gossipInterval,
      },
    )
  }

  #createDialing({ descriptors }: FabricDeps, seeds: Seeds): Dialing {
    const { diagnostics, env, settings } = this.#host
    const { catalog, gossip, nodeId, peers } = this
    const dialer = this.#dialer
    const dialOnce = (url: string, timeoutMs: number, signal: AbortSignal) =>
      dialer.dialLink(url, timeoutMs, signal)
    return new Dialing(
      {
        env,
        diagnostics,
        connect: createConnector({ env, diagnostics, dialOnce, descriptors }),
        peers,
        catalog,
        gossip,
        federationAllows: (cluster, id) => dialer.mayDial(cluster, id),
      },
      {
        nodeId,
        name: settings.name,
        gossipIntervalSeconds: settings.gossipInterval,
        peers: seeds.configured,
        connect: settings.connect ?? undefined,
      },
    )
  }

  /** Passes each component's events to the other components that need them. */
  #observeParts(): void {
    const { catalog, dialing, gossip, hubs, membership, peers, sync } = this
    this.#roles.set('fabric-gossip', (from, frame, text) => {
      if (text === undefined) gossip.receive(from, frame.payload as GossipMessage)
      else gossip.receiveFrame(from, frame as PayloadFrame, text)
    })
    this.#roles.set('fabric-sync', (from, frame, text) => {
      hubs?.heartbeatReceived(from)
      if (text === undefined) sync.receive(from, frame.payload as SyncMessage)
      else sync.receiveFrame(from, frame as PayloadFrame, text)
    })
    peers.events.observe((event) => {
      if (event.type === 'connection_established') this.#onLinked(event)
      else if (event.type === 'connection_lost') this.#onLinkLost(event)
    })
    peers.onDeparture((event) => this.#onGoodbye(event))
    logPeers(membership, this.#host.env.log.scope('fabric.membership'))
    membership.observe(({ event: { node_id: id }, previous, state }) => {
      this.#endRecord(id)
      const cluster = peers.sender.clusterOf(id)
      if (cluster === undefined || !peers.sender.isConnected(id)) return
      if (state === 'failed') this.#routingFor(cluster)?.connectionLost(id, cluster)
      else if (previous === 'failed') this.#routingFor(cluster)?.connected(id, cluster)
    })
    // The catalog takes no entries of a process during the grace period after its goodbye.
    catalog.observe(({ delta, source }) => {
      if (source.kind !== 'gossip') return
      for (const node of delta.nodes) membership.reportAnnounced(node.node_id, node.advertised_at)
    })
    // Stop dialing a node that left gracefully, however its departure became known.
    catalog.observe(({ delta, source }) => {
      if (delta.nodes.length > 0) dialing.learned(delta.nodes.map(({ node_id }) => node_id))
      if (source.kind === 'expiry') return
      for (const { node_id: left } of delta.node_removals) dialing.left(left)
    })
  }

  #onLinked({
    cluster_id: cluster,
    instance_id: instance,
    node_url: peer,
  }: Extract<ConnectionEvent, { type: 'connection_established' }>): void {
    const { gossip, hubs, membership } = this
    this.catalog.welcome(peer)
    hubs?.linked(peer)
    const isLeafLink = hubs?.isLeafLink(peer) === true
    if (!isLeafLink && this.peers.sender.has(peer, 'swim/1')) membership.onConnected(peer, instance)
    else membership.reportAlive(peer, 'linked')
    if (!isLeafLink || hubs?.role === 'leaf') gossip.onConnected(peer)
    if (!isLeafLink) this.sync.onConnected(peer)
    this.#routingFor(cluster)?.connected(peer, cluster)
  }

  /**
   * Handles the loss of the last link to a node. That alone does not mean that the node is dead.
   * Membership probes it through other nodes, or suspects it if it does not speak SWIM. Routes
   * through the link are withdrawn, and a configured peer is dialled again soon.
   *
   * `RemoteCalls` observes the same event and abandons the pending calls that were sent over the
   * link.
   */
  #onLinkLost(event: Extract<ConnectionEvent, { type: 'connection_lost' }>): void {
    const { cluster_id: cluster, node_url: peer, why } = event
    this.hubs?.lost(peer)
    this.membership.onLost(peer, why)
    this.#endRecord(peer)
    this.gossip.onLost(peer)
    this.sync.onLost(peer)
    this.dialing.linkLost(peer)
    this.#routingFor(cluster)?.connectionLost(peer, cluster)
  }

  /**
   * Returns the routing if it must be told about a link to a node of the cluster. Links within the
   * node's own cluster matter only once there are routes to share.
   */
  #routingFor(cluster: string): Routing | undefined {
    return cluster === this.#host.settings.clusterId ? this.routingOnDemand.ifCreated : this.routing
  }

  #onGoodbye({ delta, departure }: DepartureEvent): void {
    const { instance_id: instance, node_url: peer } = departure
    this.membership.onGoodbye(peer, instance)
    this.dialing.left(peer)
    this.gossip.forget(peer)
    if (delta !== undefined) this.gossip.publishCatalog(delta)
  }

  /**
   * Ends the catalog record of a process whose departure is known only through failure detection.
   * All other nodes learn of it in the same way.
   */
  #endRecord(id: string): void {
    const { catalog, membership, peers } = this
    // A linked node announces its departure itself, with all the details.
    if (
      membership.stateOf(id) !== 'left' ||
      peers.sender.isConnected(id) ||
      !catalog.isVersioned(id)
    )
      return
    const evidence = JSON.parse(membership.explain(id)?.reason.event.metadata.text ?? '{}') as {
      readonly instance_id?: unknown
    }
    // The node may have restarted as another process since then.
    if (evidence.instance_id !== catalog.instanceOf(id)) return
    catalog.departNode(id, [], this.#host.env.clock.wall())
    this.gossip.forget(id)
  }

  #onPeerRefused({ cluster_id: cluster, message, node_url: url, reason }: RefusalRecord): void {
    const { meters, refusals } = this.#host
    // A federation refusal applies to all nodes of the cluster, whereas other refusals apply to one
    // node.
    const isOfCluster = reason === 'federation'
    const decision = isOfCluster ? this.peers.federationAllows(cluster, url) : undefined
    const code = decision && this.#federationReason(decision)
    const subject = isOfCluster ? cluster : url
    refusals.record('peer', subject, reason, `${url}: ${message}`, undefined, { node: url, code })
    // If the policy allows the node but it was refused anyway, it connected without TLS or without
    // a certificate.
    meters?.peerRefused(decision?.allowed === true ? 'rejected_insecure' : decision?.verdict)
  }

  #onRecordTooLarge(peer: string): void {
    const node = this.peers.sender.sizeLimit?.(peer)?.node
    if (node !== undefined) this.#recordLargeCatalog(peer, node)
    if (node === peer) this.peers.reportOmittedCatalog(peer)
  }

  /** @param node The end of the link whose limit was exceeded. */
  #recordLargeCatalog(peer: string, node: string): void {
    const detail = 'a record of the catalog does not fit into one frame'
    this.#host.refusals.record('sync', peer, 'catalog_too_large', detail, undefined, { node })
  }

  #federationReason({ allowed, reason }: ReturnType<Peers['federationAllows']>): string {
    if (!allowed) return reason
    const { requireMutualAuthentication } = this.#host.settings.federationConfig.securityPolicy
    return requireMutualAuthentication ? 'certificate_required' : 'tls_required'
  }
}

/** The nodes that this node dials because its settings name them. */
interface Seeds {
  /** Undefined if no hubs are configured. */
  readonly role: HubRole | undefined
  readonly hubs: readonly string[]
  /** All seeds except the one in the `connect` setting. */
  readonly configured: readonly string[]
  readonly all: readonly string[]
}

function loadHubs() {
  return loadNow<typeof import('../../../federation/hubs/index.ts')>(
    '../../../federation/hubs/index.ts',
    import.meta.url,
    () => require('../../../federation/hubs/index.ts'),
  )
}

function seedsOf(settings: Settings, nodeId: string): Seeds {
  const { clusterId, connect, coordinationMembers, fabricHubs, peers, raftMembers } = settings
  const ownUrls = [nodeId, ...settings.advertisedUrls]
  const role = fabricHubs.length === 0 ? undefined : loadHubs().hubRole(fabricHubs, ownUrls)
  const hubs = role === undefined ? [] : loadHubs().hubSeeds(role, clusterId, fabricHubs, ownUrls)
  // Members of a Raft group are dialed directly, because they cannot wait to be discovered.
  const members = [...coordinationMembers, ...raftMembers].filter(
    (url) => !ownUrls.some((own) => isSameNodeUrl(own, url)),
  )
  const configured = [...peers.filter((url) => !isDnsPeerUrl(url)), ...members, ...hubs]
  return { role, hubs, configured, all: connect === null ? configured : [...configured, connect] }
}

/**
 * A node announces support for publication batches only if the largest batch fits into one message.
 */
function extensionsOf(settings: Settings, role: HubRole | undefined): readonly PeerExtension[] {
  const extensions = [...PEER_EXTENSIONS]
  if (settings.peerMessageBytesMax >= BATCH_LIMIT_BYTES) extensions.push('batches/1')
  if (role !== undefined) extensions.push(`${role}/1`)
  return extensions
}
