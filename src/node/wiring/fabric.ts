/**
 * The node's part in the fabric: catalog, links, gossip, failure detection, dialing and routes. The
 * constructor makes them, and then connects those that need each other. What each of them decides
 * is its own business; the handlers here say which of them learn of a link, a departure, or a dead
 * node.
 */

import { type Cancel, comparableNodeUrl, isDnsPeerUrl, isSameNodeUrl } from '../../base/index.ts'
import type {
  DialExplanation,
  HiddenPeer,
  LinkView,
  MemberExplanation,
  ReconnectHistory,
} from '../../fabric/index.ts'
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
  Hubs,
  hubRole,
  hubSeeds,
  Membership,
  type MeshLinks,
  type Offers,
  PEER_EXTENSIONS,
  type PeerExtension,
  Peers,
  type RefusalRecord,
  type RoleHandler,
  Sync,
} from '../../fabric/index.ts'
import type { Settings } from '../../settings/index.ts'
import type { Connection, Network } from '../../transport/index.ts'
import type { GoodbyeReason, GossipMessage, SyncMessage } from '../../wire/index.ts'
import { BATCH_LIMIT_BYTES, hubFrame } from '../../wire/index.ts'
import { routeKeyStore } from '../persistence/running-persistence.ts'
import { isCredentialRequired } from '../sessions/admitted-peers.ts'
import type { DialedSessions } from '../sessions/dialed-sessions.ts'
import { createCatalogGuard } from './catalog-guard.ts'
import { LinkDialer } from './link-dialer.ts'
import { logPeers } from './membership-log.ts'
import type { NodeHost } from './node-host.ts'
import { ownStatus } from './own-status.ts'
import { Routing } from './routing.ts'
import { SwimNetwork } from './swim-network.ts'

/** All clusters wait for what a hub passes on, and it passes it on to few. */
const HUB_FLUSH_MS = 20

/** Peers that get a gossip message which is not for all of them. */
const GOSSIP_FANOUT = 3
/** After the goodbyes, time for them to arrive before the links close, ms. */
const GOODBYE_PAUSE_MS = 500
/** Expired entries are removed this often in an entry's life. */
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
  /** Where this node can be asked about itself over HTTP; null: nowhere. */
  monitoringUrl(): string | null
  /** How many file descriptors are open; undefined where dialling uses none. */
  readonly descriptors:
    | (() => { readonly used: number; readonly limit: number } | undefined)
    | undefined
  readonly dialedSessions: Pick<DialedSessions, 'closed'>
}

export type FabricSnapshot = ReturnType<Fabric['snapshot']>

/** What this node can say of another. Parts that know nothing of it are undefined. */
export interface PeerExplanation {
  readonly node_id: string
  readonly link: LinkView | undefined
  readonly dialing: DialExplanation | undefined
  readonly membership: MemberExplanation | undefined
  /** Why it is not listed. */
  readonly hidden: HiddenPeer | undefined
  readonly reconnects: ReconnectHistory | undefined
}

export class Fabric {
  readonly nodeId: string
  readonly catalog: Catalog
  readonly membership: Membership
  readonly peers: Peers
  /** Undefined: the settings name none. */
  readonly hubs: Hubs | undefined
  readonly gossip: Gossip
  readonly announcer: Announcer
  readonly sync: Sync
  readonly dialing: Dialing
  readonly routing: Routing
  /** See {@link detach}. */
  isDetached = false
  /** Undefined: it has left, or is to stay. */
  #cancelDetaching: Cancel | undefined
  readonly #host: NodeHost
  readonly #dialer: LinkDialer
  /** What handles the frames of linked nodes, by their role. */
  readonly #roles = new Map<string, RoleHandler>()
  #refusedCall: FrameHandlers['refusedCall']
  readonly #cancels: (() => void)[] = []

  constructor(deps: FabricDeps) {
    const { host, instanceId, nodeId, offers } = deps
    const { env, settings } = host
    const { clusterId, fabricCatalogTtlSeconds: ttlSeconds, gossipInterval } = settings
    const seeds = seedsOf(settings, nodeId)
    const { role } = seeds
    this.#host = host
    this.nodeId = nodeId
    this.#dialer = new LinkDialer(host, deps.network, nodeId)
    const guard = createCatalogGuard(host, (id, instance) =>
      this.peers.departures.isDeparted(id, instance),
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
      onProbe: (record) => this.routing.probed(record),
    })
    const { membership } = this
    this.peers = this.#createPeers(deps, seeds)
    const { peers } = this
    this.hubs = role && this.#createHubs(role, seeds.hubs)
    const { hubs } = this
    /** Links over which everything is shared. */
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
        commitOwn: () => this.announcer.flush(),
      },
      {
        intervalSeconds: gossipInterval,
        leaseSeconds: ttlSeconds,
        flushIntervalMs: role === 'hub' ? HUB_FLUSH_MS : undefined,
      },
    )
    this.dialing = this.#createDialing(deps, seeds)
    this.routing = new Routing({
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

  /** False for a node that was found dead or has left. */
  isAlive(nodeId: string): boolean {
    const state = this.membership.stateOf(nodeId)
    return state !== 'failed' && state !== 'left'
  }

  /** Opens a connection to a node that is no link, whether there is a link or not. */
  dialBeside(nodeId: string, timeoutMs: number): Promise<Connection> {
    return this.#dialer.dialOnce(this.#dialer.urlOf(nodeId), timeoutMs)
  }

  /** Hands over what other nodes send, by the role of the frame. Called before the start. */
  serve(
    roles: Readonly<Record<string, RoleHandler>>,
    refusedCall: NonNullable<FrameHandlers['refusedCall']>,
  ): void {
    for (const [role, handler] of Object.entries(roles)) this.#roles.set(role, handler)
    this.#refusedCall = refusedCall
  }

  /**
   * Announces what the node offers and begins to dial. Resolves when the configured peers have been
   * tried.
   */
  async start(): Promise<void> {
    const { catalog, gossip, peers } = this
    const { env, settings } = this.#host
    gossip.start()
    this.sync.start()
    this.membership.start()
    this.announcer.start()
    this.routing.start()
    this.hubs?.start()
    const pruningSeconds = Math.max(1, settings.fabricCatalogTtlSeconds / PRUNINGS_PER_TTL)
    this.#cancels.push(
      env.timers.every(pruningSeconds * 1000, () => void catalog.prune(env.clock.wall())),
      env.timers.every(settings.gossipInterval * 1000, () => {
        gossip.sendNodeSnapshots(peers.views.targetHint() - 1, peers.directory.size - 1)
      }),
    )
    await this.dialing.start()
  }

  /**
   * Takes this node out of the fabric while it runs.
   * @param afterMs links stay open for so long, unless {@link attach} comes first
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
   * Ends {@link detach}: other nodes admit it again once they have forgotten its goodbye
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

  /** Says goodbye, takes back what was announced, and closes every link. */
  async leave(reason: GoodbyeReason = 'graceful_shutdown'): Promise<void> {
    const { timers } = this.#host.env
    this.dialing.stop()
    this.hubs?.stop()
    // First, over links still open: the own incarnation is the highest there is, and from now on
    // this node neither refutes nor suspects.
    this.membership.stop()
    this.routing.stop(true)
    const goodbye = this.peers.goodbye(reason)
    // In the same turn: a peer that gets the goodbye closes the link.
    this.announcer.depart()
    const { dialed, linked } = await goodbye
    if (linked + dialed > 0)
      await new Promise<void>((resolve) => timers.after(GOODBYE_PAUSE_MS, resolve))
    this.stop()
  }

  /** Ends everything at once. */
  stop(): void {
    this.hubs?.stop()
    this.#cancelDetaching?.()
    for (const cancel of this.#cancels.splice(0)) cancel()
    this.dialing.stop()
    this.announcer.stop()
    this.membership.stop()
    this.routing.stop(false)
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
    return {
      catalog: this.catalog.snapshot(),
      peers: this.peers.snapshot(),
      gossip: this.gossip.snapshot(),
      sync: this.sync.snapshot(),
      membership: this.membership.snapshot(),
      dialing: this.dialing.snapshot(),
      announcer: this.announcer.snapshot(),
      routing: this.routing.snapshot(),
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
          routes: () => this.routing.status(),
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
        requirePeerIdentity: isCredentialRequired(settings),
        // One token shared by all nodes is the usual case: its name says that a node is one of
        // them, not which.
        credentialPerNode: false,
        extensions: extensionsOf(settings, role),
      },
    )
  }

  /** @param seeds hubs that are dialed like configured peers */
  #createHubs(role: HubRole, seeds: readonly string[]): Hubs {
    const { membership, nodeId, peers } = this
    const { env, settings } = this.#host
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
          // Others may have a link over which it answers: then they contradict.
          membership.reportFailed(id, reason)
        },
        leave: (id, reason) => peers.disconnect(id, reason),
      },
      { role, nodeId, clusterId: settings.clusterId, hubs: settings.fabricHubs, seeds },
    )
  }

  /**
   * @param links on a leaf all of them: what nodes of older releases in its cluster offer, it
   *   passes on to its hubs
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

  /** Passes on what one part learns to the others that need it. */
  #observeParts(): void {
    const { catalog, dialing, gossip, hubs, membership, peers, routing, sync } = this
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
      if (state === 'failed') routing.connectionLost(id, cluster)
      else if (previous === 'failed') routing.connected(id, cluster)
    })
    // The catalog takes no entries of a process during the grace period after its goodbye.
    catalog.observe(({ delta, source }) => {
      if (source.kind !== 'gossip') return
      for (const node of delta.nodes) membership.reportAnnounced(node.node_id, node.advertised_at)
    })
    // A node that left in good order is not looked for, however that became known.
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
    this.routing.connected(peer, cluster)
  }

  /**
   * The last link to a node has ended. That alone does not make the node dead: membership probes it
   * through others, or suspects it if it does not speak SWIM. Routes through the link are
   * withdrawn, and a configured peer is dialled again soon.
   *
   * `RemoteCalls` observes the same event, and gives up the open calls that were sent over the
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
    this.routing.connectionLost(peer, cluster)
  }

  #onGoodbye({ delta, departure }: DepartureEvent): void {
    const { instance_id: instance, node_url: peer } = departure
    this.membership.onGoodbye(peer, instance)
    this.dialing.left(peer)
    this.gossip.forget(peer)
    if (delta !== undefined) this.gossip.publishCatalog(delta)
  }

  /**
   * Ends the record of a process whose goodbye was heard through failure detection alone. All
   * others hear it the same way.
   */
  #endRecord(id: string): void {
    const { catalog, membership, peers } = this
    // A linked node says it itself, with all that belongs to it.
    if (
      membership.stateOf(id) !== 'left' ||
      peers.sender.isConnected(id) ||
      !catalog.isVersioned(id)
    )
      return
    const evidence = JSON.parse(membership.explain(id)?.reason.event.metadata.text ?? '{}') as {
      readonly instance_id?: unknown
    }
    // Another process may have come since.
    if (evidence.instance_id !== catalog.instanceOf(id)) return
    catalog.departNode(id, [], this.#host.env.clock.wall())
    this.gossip.forget(id)
  }

  #onPeerRefused({ cluster_id: cluster, message, node_url: url, reason }: RefusalRecord): void {
    const { meters, refusals } = this.#host
    // Rules about clusters concern all their nodes; the others one node.
    const isOfCluster = reason === 'federation'
    refusals.record('peer', isOfCluster ? cluster : url, reason, `${url}: ${message}`)
    const decision = isOfCluster ? this.peers.federationAllows(cluster, url) : undefined
    // A node that is allowed in and was refused all the same came without TLS or a certificate.
    meters?.peerRefused(decision?.allowed === true ? 'rejected_insecure' : decision?.verdict)
  }
}

/** The nodes that this one dials by its settings. */
interface Seeds {
  /** Undefined: the settings name no hubs. */
  readonly role: HubRole | undefined
  readonly hubs: readonly string[]
  /** All but the one that `connect` names. */
  readonly configured: readonly string[]
  readonly all: readonly string[]
}

function seedsOf(settings: Settings, nodeId: string): Seeds {
  const { clusterId, connect, coordinationMembers, fabricHubs, peers, raftMembers } = settings
  const ownUrls = [nodeId, ...settings.advertisedUrls]
  const role = hubRole(fabricHubs, ownUrls)
  const hubs = role === undefined ? [] : hubSeeds(role, clusterId, fabricHubs, ownUrls)
  // Members of a group can not wait until somebody introduces them.
  const members = [...coordinationMembers, ...raftMembers].filter(
    (url) => !ownUrls.some((own) => isSameNodeUrl(own, url)),
  )
  const configured = [...peers.filter((url) => !isDnsPeerUrl(url)), ...members, ...hubs]
  return { role, hubs, configured, all: connect === null ? configured : [...configured, connect] }
}

/** A node announces batches of publications only if the largest one fits into a message. */
function extensionsOf(settings: Settings, role: HubRole | undefined): readonly PeerExtension[] {
  const extensions = [...PEER_EXTENSIONS]
  if (settings.peerMessageBytesMax >= BATCH_LIMIT_BYTES) extensions.push('batches/1')
  if (role !== undefined) extensions.push(`${role}/1`)
  return extensions
}
