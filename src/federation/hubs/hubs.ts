/**
 * Hubs let hundreds of clusters reach each other without every cluster having to know about all the
 * others.
 *
 * The hubs are ordinary nodes of a small mesh: they are linked to each other and hold the whole
 * catalog. A node of any other cluster is a *leaf*. A leaf links to two hubs and sends them its own
 * record. Each hub sends back only its own record, not the rest of its catalog. A leaf forwards to
 * a hub whatever it cannot serve within its own cluster.
 *
 *     const hubs = new Hubs({ env, links, ... }, {
 *       role: 'leaf', nodeId, clusterId, hubs, seeds: hubSeeds('leaf', clusterId, hubs, []),
 *     })
 *     // linked nodes that share the whole catalog, membership events and routes
 *     hubs.meshLinks.connected()
 *     hubs.uplinks()  // on a leaf: the linked hubs, with the preferred one first
 *
 * Both ends of a hub link send a heartbeat every second and close the link if the other end goes
 * silent, because a frozen hub would otherwise keep its links open for minutes. A link that is
 * transferring a large message does not count as silent, even though the heartbeats are queued
 * behind the message.
 */

import type {
  HubCluster,
  HubRole,
  HubsSnapshot,
  HubView,
  MeshLinks,
  PeerSender,
} from '../../cluster/fabric/index.ts'
import { type Cancel, type Env, isSameNodeUrl, type LogScope } from '../../core/base/index.ts'
import {
  BUSY_BYTES,
  FAILBACK_INTERVALS,
  HEARTBEAT_INTERVAL_MS,
  HUBS_LINKED,
  MISSED_HEARTBEATS_MAX,
  REPLACEMENT_INTERVALS,
} from './constants.ts'
import {
  healthAfterAnswer,
  healthAfterFailure,
  isAnswering,
  NEW_HUB_HEALTH,
  type RegisteredHealth,
} from './formulas/registry-rules.ts'
import { hubsInOrder } from './hub-role.ts'

export interface HubsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly links: PeerSender
  /** Returns the node id behind a configured URL, or the URL itself while the id is unknown. */
  resolve(url: string): string
  /** Sends the given peers the stamp of this node's record, which serves as the heartbeat. */
  sendHeartbeat(peers: readonly string[]): void
  /** Sends the given leaves the list of hubs that this hub is linked to. */
  sendLinkedHubs(leaves: readonly string[], hubs: readonly string[]): void
  /** Opens a link to a URL. Does nothing if a dial is already in progress. */
  dial(url: string): void
  /** Closes the links to a node that has stopped sending heartbeats. */
  giveUp(nodeId: string, reason: string): void
  /** Closes the links to a hub that is no longer needed. */
  leave(nodeId: string, reason: string): void
}

export interface HubsOptions {
  readonly role: HubRole
  readonly nodeId: string
  readonly clusterId: string
  /** The hub URLs, as configured. */
  readonly hubs: readonly string[]
  /** The hubs that this node links to at startup. See {@link hubSeeds}. */
  readonly seeds: readonly string[]
}

interface Registered {
  health: RegisteredHealth
  isLinked: boolean
  since: number
}

export class Hubs {
  /** This node's links, excluding those between a leaf and a hub. */
  readonly meshLinks: MeshLinks

  readonly #deps: HubsDeps
  readonly #options: HubsOptions
  readonly #log: LogScope
  readonly #registryLog: LogScope
  /** All hubs, in the order in which this cluster uses them. */
  readonly #order: readonly string[]
  readonly #registry = new Map<string, Registered>()
  /** The number of consecutive missed heartbeats of each linked node. */
  readonly #missedHeartbeats = new Map<string, number>()
  /** The byte counts of each link with missed heartbeats, as of the last check. */
  readonly #traffic = new Map<string, { readonly received: number; readonly waiting: number }>()
  #uplinks: readonly string[] = []
  #publicationHubs: readonly string[] = []
  /** On a leaf, the other hubs that each of its hubs is linked to. */
  readonly #hubsLinkedTo = new Map<string, readonly string[]>()
  #isOwnNameReported = false
  #intervalsWithoutHub = 0
  #intervalsComplete = 0
  #cancel: Cancel | undefined
  readonly #counts = {
    hubs_registered: 0,
    hubs_deregistered: 0,
    leaves_registered: 0,
    leaves_deregistered: 0,
    links_given_up: 0,
    takeovers: 0,
  }
  /**
   * Caches the results of `#withoutLeafLinks` by their input array. The links return the same array
   * until its content changes.
   */
  #meshLists = new WeakMap<readonly string[], readonly string[]>()

  constructor(deps: HubsDeps, options: HubsOptions) {
    this.#deps = deps
    this.#options = options
    this.#log = deps.env.log.scope('fabric.hubs')
    this.#registryLog = deps.env.log.scope('fabric.hub_registry')
    this.#order = hubsInOrder(options.clusterId, options.hubs)
    const { links } = deps
    this.meshLinks = {
      connected: () => this.#withoutLeafLinks(links.connected()),
      connectedWith: (extension) => this.#withoutLeafLinks(links.connectedWith(extension)),
      isConnected: (id) => links.isConnected(id),
      send: (id, frame) => links.send(id, frame),
      has: (id, extension) => links.has(id, extension),
      frameBytesMax: (id) => links.frameBytesMax(id),
      clusterOf: (id) => links.clusterOf(id),
    }
  }

  get role(): HubRole {
    return this.#options.role
  }

  /** Returns true if the link to this node connects a leaf and a hub. */
  isLeafLink(id: string): boolean {
    return (
      this.#deps.links.clusterOf(id) !== this.#options.clusterId &&
      this.#deps.links.has(id, this.#options.role === 'hub' ? 'leaf/1' : 'hub/1')
    )
  }

  isHub(id: string): boolean {
    return this.#deps.links.has(id, 'hub/1')
  }

  /**
   * Returns true if a linked node of this cluster is a hub. In that case, all nodes of the cluster
   * hold the whole catalog and use no other hub.
   */
  hasOwnHub(): boolean {
    return this.#deps.links
      .connectedWith('hub/1')
      .some((id) => this.#deps.links.clusterOf(id) === this.#options.clusterId)
  }

  /**
   * Returns the hubs that this leaf can currently use, with the preferred one first. The list is
   * empty on a hub and in a hub's cluster, where all nodes hold the whole catalog.
   */
  uplinks(): readonly string[] {
    return this.#uplinks
  }

  /**
   * Returns the preferred hub for a message that has passed through the `visited` nodes. Returns
   * undefined if there is no uplink or the message has already been through a hub, because a leaf
   * never relays between hubs.
   */
  uplinkFor(visited: readonly string[]): string | undefined {
    return visited.some((id) => this.isHub(id)) ? undefined : this.#uplinks[0]
  }

  /**
   * Returns the hubs that are sent a publication. That is normally only the preferred hub, but all
   * uplinks while the hubs are partitioned from each other.
   */
  publicationHubs(): readonly string[] {
    return this.#publicationHubs
  }

  /** Records which other hubs a hub reports being linked to. */
  linkedHubsReceived(hub: string, others: readonly string[]): void {
    if (!this.isHub(hub)) return
    this.#hubsLinkedTo.set(hub, others)
    this.#chooseUplinks()
  }

  /** Returns true if this node may dial the given node of another cluster on its own initiative. */
  mayDial(id: string): boolean {
    return (
      this.#isConfigured(id) &&
      (this.#options.role === 'hub' || this.#isUsual(id) || this.#uplinks.length < HUBS_LINKED)
    )
  }

  heartbeatReceived(id: string): void {
    if (this.#missedHeartbeats.has(id)) this.#missedHeartbeats.set(id, 0)
  }

  linked(id: string): void {
    this.#meshLists = new WeakMap()
    this.#register(id)
    if (this.#missedHeartbeats.has(id)) this.#announceLinkedHubs(id, this.isHub(id))
    this.#chooseUplinks()
  }

  lost(id: string): void {
    this.#meshLists = new WeakMap()
    if (!this.#missedHeartbeats.delete(id)) return
    this.#traffic.delete(id)
    this.#hubsLinkedTo.delete(id)
    const hub = this.#registry.get(id)
    if (hub === undefined) {
      this.#counts.leaves_deregistered++
      if (this.#registryLog.debugOn) this.#registryLog.debug(`leaf deregistered node=${id}`)
    } else {
      this.#counts.hubs_deregistered++
      this.#registry.set(id, {
        health: healthAfterFailure(hub.health),
        isLinked: false,
        since: this.#deps.env.clock.wall(),
      })
      this.#log.info(`hub lost hub=${id} role=${this.#options.role}`)
      this.#announceLinkedHubs(id, true)
    }
    this.#chooseUplinks()
  }

  start(): void {
    this.#cancel ??= this.#deps.env.timers.every(HEARTBEAT_INTERVAL_MS, () => this.#checkLinks())
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  /** Describes the hubs, in the order in which this node uses them. */
  explain(): readonly HubView[] {
    return (this.#options.role === 'hub' ? this.#options.seeds : this.#order).map((url) => {
      const id = this.#deps.resolve(url)
      const hub = this.#registry.get(id)
      const { failures, score } = hub?.health ?? NEW_HUB_HEALTH
      return {
        url,
        node_id: id,
        linked: hub?.isLinked === true,
        health_score: score,
        failures,
        since: hub?.since ?? null,
      }
    })
  }

  /** Returns the other clusters that use this hub. */
  clusters(): readonly HubCluster[] {
    return [...Map.groupBy(this.#linkedLeaves(), (id) => this.#deps.links.clusterOf(id) ?? '')].map(
      ([cluster, nodes]) => {
        const wanted = hubsInOrder(cluster, this.#options.hubs)
        // A hub's seeds are all the other hubs, so the one that is not a seed is this hub.
        const place = wanted.findIndex((hub) => !this.#options.seeds.includes(hub))
        return {
          cluster_id: cluster,
          nodes: nodes.length,
          usual: wanted.slice(0, HUBS_LINKED),
          place,
        }
      },
    )
  }

  snapshot(): HubsSnapshot {
    return {
      role: this.#options.role,
      hubs_configured: this.#order.length,
      hubs_linked: [...this.#missedHeartbeats.keys()].filter((id) => this.isHub(id)).length,
      leaves_linked: this.#linkedLeaves().length,
      ...this.#counts,
    }
  }

  #isConfigured(id: string): boolean {
    return this.#indexOf(id, this.#order) !== -1
  }

  #isUsual(id: string): boolean {
    return this.#indexOf(id, this.#options.seeds) !== -1
  }

  /** Returns the index of a node in a list of URLs, or -1 if it is not in the list. */
  #indexOf(id: string, hubs: readonly string[]): number {
    return hubs.findIndex((hub) => this.#deps.resolve(hub) === id || isSameNodeUrl(hub, id))
  }

  #withoutLeafLinks(list: readonly string[]): readonly string[] {
    let rest = this.#meshLists.get(list)
    if (rest === undefined) {
      rest = list.filter((id) => !this.isLeafLink(id))
      this.#meshLists.set(list, rest)
    }
    return rest
  }

  #linkedHubs(): string[] {
    return this.#deps.links
      .connectedWith('hub/1')
      .filter(
        (id) =>
          this.#deps.links.clusterOf(id) !== this.#options.clusterId && this.#isConfigured(id),
      )
  }

  /**
   * Recomputes the uplinks. Healthy hubs come first, and ties follow the cluster's order of
   * preference.
   */
  #chooseUplinks(): void {
    const [before] = this.#uplinks
    const needsNone = this.#options.role === 'hub' || this.hasOwnHub()
    const place = (id: string) => this.#indexOf(id, this.#order)
    const isFailing = (id: string) =>
      Number(!isAnswering(this.#registry.get(id)?.health ?? NEW_HUB_HEALTH))
    this.#uplinks = needsNone
      ? []
      : this.#linkedHubs().sort((a, b) => isFailing(a) - isFailing(b) || place(a) - place(b))
    const [now] = this.#uplinks
    const isSplit = this.#uplinks.some((hub) =>
      this.#uplinks.some(
        (other) => other !== hub && this.#hubsLinkedTo.get(hub)?.includes(other) === false,
      ),
    )
    this.#publicationHubs = isSplit ? this.#uplinks : this.#uplinks.slice(0, 1)
    const isStopped = this.#cancel === undefined
    if (before === now || before === undefined || needsNone || isStopped) return
    this.#counts.takeovers++
    if (now === undefined)
      this.#log.warn(`no hub is linked: other clusters cannot be reached last=${before}`)
    else
      this.#log.info(
        `another hub is used hub=${now} before=${before} linked=${this.#uplinks.length}`,
      )
  }

  /**
   * Returns true if heartbeats are exchanged with this node. Both ends must reach the same answer,
   * because each expects heartbeats from the other.
   */
  #exchangesHeartbeats(id: string): boolean {
    return this.isLeafLink(id) || (this.#options.role === 'hub' && this.isHub(id))
  }

  #register(id: string): void {
    if (!this.#exchangesHeartbeats(id)) return
    this.#missedHeartbeats.set(id, 0)
    // The heartbeat carries this node's stamp, so the peer can immediately request whatever it
    // lacks.
    this.#deps.sendHeartbeat([id])
    if (this.isHub(id)) {
      this.#counts.hubs_registered++
      this.#registry.set(id, {
        health: NEW_HUB_HEALTH,
        isLinked: true,
        since: this.#deps.env.clock.wall(),
      })
      this.#log.info(`hub linked hub=${id} role=${this.#options.role}`)
    } else {
      this.#counts.leaves_registered++
      if (this.#registryLog.debugOn)
        this.#registryLog.debug(
          `leaf registered node=${id} cluster=${this.#deps.links.clusterOf(id)}`,
        )
    }
  }

  #linkedLeaves(): string[] {
    return [...this.#missedHeartbeats.keys()].filter((id) => !this.isHub(id))
  }

  /**
   * Tells leaves which other hubs this hub is linked to.
   * @param changed The node that was just linked or lost.
   */
  #announceLinkedHubs(changed: string, isHubChange: boolean): void {
    if (this.#options.role !== 'hub') return
    const leaves = isHubChange ? this.#linkedLeaves() : [changed]
    if (leaves.length > 0)
      this.#deps.sendLinkedHubs(
        leaves,
        [...this.#missedHeartbeats.keys()].filter((id) => this.isHub(id)),
      )
  }

  /**
   * Returns true if bytes have arrived from a node since the last check, or a large send backlog to
   * it has shrunk.
   */
  #isBusy(id: string): boolean {
    const before = this.#traffic.get(id)
    const now = {
      received: this.#deps.links.receivedBytes(id),
      waiting: this.#deps.links.bufferedBytes(id) ?? 0,
    }
    this.#traffic.set(id, now)
    return (
      before !== undefined &&
      (now.received !== before.received ||
        (before.waiting > BUSY_BYTES && now.waiting < before.waiting))
    )
  }

  #checkLinks(): void {
    const watched = [...this.#missedHeartbeats.keys()]
    this.#deps.sendHeartbeat(watched)
    if (this.#log.debugOn)
      this.#log.debug(
        `links checked role=${this.#options.role} links=${watched.length} uplinks=${this.#uplinks.join(',') || '-'} silent=${watched.filter((id) => this.#missedHeartbeats.get(id) !== 0).join(',') || '-'}`,
      )
    for (const id of watched) {
      const missed = this.#missedHeartbeats.get(id) as number
      this.#missedHeartbeats.set(id, missed + 1)
      const hub = this.#registry.get(id)
      if (hub !== undefined)
        hub.health = missed === 0 ? healthAfterAnswer(hub.health) : healthAfterFailure(hub.health)
      const isSilent = missed > 0 && !this.#isBusy(id)
      if (isSilent && missed >= MISSED_HEARTBEATS_MAX) {
        this.#counts.links_given_up++
        this.#log.warn(
          `link closed, the other end is silent node=${id} seconds=${(missed * HEARTBEAT_INTERVAL_MS) / 1000}`,
        )
        this.#deps.giveUp(id, 'no sign of life')
      }
    }
    if (this.#options.role === 'hub') return
    this.#chooseUplinks()
    this.#dialMissingHubs()
    this.#checkOwnName()
  }

  #checkOwnName(): void {
    const own = this.#isOwnNameReported
      ? undefined
      : this.#order.find((hub) => this.#deps.resolve(hub) === this.#options.nodeId)
    if (own === undefined) return
    this.#isOwnNameReported = true
    this.#log.error(
      `fabric_hubs lists this node as ${own}, which is not one of its addresses: add it to advertised_urls to make the node a hub`,
    )
  }

  /** Keeps a leaf linked to two hubs, preferring its usual ones whenever they are reachable. */
  #dialMissingHubs(): void {
    const linked = this.#linkedHubs()
    const lacking = this.hasOwnHub() ? 0 : HUBS_LINKED - linked.length
    this.#intervalsWithoutHub = lacking > 0 ? this.#intervalsWithoutHub + 1 : 0
    if (this.#intervalsWithoutHub > REPLACEMENT_INTERVALS) {
      const spare = this.#order.filter(
        (hub) => !this.#isUsual(hub) && !linked.includes(this.#deps.resolve(hub)),
      )
      // Rotate through the spare hubs, because the first ones may be down too.
      const first = (this.#intervalsWithoutHub - REPLACEMENT_INTERVALS - 1) * lacking
      for (let i = 0; i < Math.min(lacking, spare.length); i++)
        this.#deps.dial(spare[(first + i) % spare.length] as string)
    }
    const extra = linked.filter((id) => !this.#isUsual(id))
    this.#intervalsComplete =
      extra.length > 0 && linked.length - extra.length >= this.#options.seeds.length
        ? this.#intervalsComplete + 1
        : 0
    if (this.#intervalsComplete > FAILBACK_INTERVALS)
      for (const id of extra) this.#deps.leave(id, 'the usual hubs are back')
  }
}
