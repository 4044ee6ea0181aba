/**
 * Hubs: how hundreds of clusters reach each other without each of them hearing of all others.
 *
 * Hubs are linked to each other and know everything: they are ordinary nodes of a mesh, only a
 * small one. A node of any other cluster is a *leaf*. It links to two hubs and sends them its own
 * record. Of what they know they send it nothing but their own. What a leaf cannot find in its
 * cluster it hands to a hub.
 *
 *     const hubs = new Hubs({ env, links, ... },
 *       { role: 'leaf', nodeId, clusterId, hubs, seeds: hubSeeds('leaf', clusterId, hubs, []) })
 *     // linked nodes that share the whole catalog, news of members, and routes
 *     hubs.meshLinks.connected()
 *     hubs.uplinks()                // on a leaf: the linked hubs, the one to use first
 *
 * Both ends of a link with a hub send a heartbeat every second, and close the link if the other end
 * is silent: a frozen hub would keep its links open for minutes. A link over which a large message
 * passes is not silent, though the heartbeats wait behind it.
 */
import { type Cancel, type Env, isSameNodeUrl, type LogScope } from '../../base/index.ts'
import type { MeshLinks, PeerSender } from '../peers/links.ts'
import {
  BUSY_BYTES,
  FAILBACK_INTERVALS,
  HEARTBEAT_INTERVAL_MS,
  HUBS_LINKED,
  MISSED_HEARTBEATS_MAX,
  REPLACEMENT_INTERVALS,
} from './constants.ts'
import { type HubRole, hubsInOrder } from './hub-role.ts'
import {
  healthAfterAnswer,
  healthAfterFailure,
  isAnswering,
  NEW_HUB_HEALTH,
  type RegisteredHealth,
} from './registry-rules.ts'

export interface HubsDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly links: PeerSender
  /** The node id behind a configured URL; the URL itself while that is not known. */
  resolve(url: string): string
  /** Sends these nodes the stamp of the own record, which is the heartbeat. */
  sendHeartbeat(peers: readonly string[]): void
  /** Sends these leaves the list of hubs that this one is linked to. */
  sendLinkedHubs(leaves: readonly string[], hubs: readonly string[]): void
  /** Makes a link; does nothing while one is being made. */
  dial(url: string): void
  /** Closes the links to a node that is silent. */
  giveUp(nodeId: string, reason: string): void
  /** Closes the links to a hub that is no longer needed. */
  leave(nodeId: string, reason: string): void
}

export interface HubsOptions {
  readonly role: HubRole
  readonly nodeId: string
  readonly clusterId: string
  /** As configured. */
  readonly hubs: readonly string[]
  /** See {@link hubSeeds}. */
  readonly seeds: readonly string[]
}

/** A hub from the view of this node. */
export interface HubView {
  readonly url: string
  readonly node_id: string
  readonly linked: boolean
  readonly health_score: number
  /** Heartbeats that were missing in a row. */
  readonly failures: number
  /** Unix seconds; null: neither was it linked nor lost yet. */
  readonly since: number | null
}

/** A cluster that uses a hub. */
export interface HubCluster {
  readonly cluster_id: string
  /** That are linked. */
  readonly nodes: number
  /** The hubs that it uses as long as it can, in its order. */
  readonly usual: readonly string[]
  /**
   * Of the hub that was asked in that order, from 0: beyond the usual ones it stands in for one of
   * them.
   */
  readonly place: number
}

export interface HubsSnapshot {
  readonly role: HubRole
  readonly hubs_configured: number
  readonly hubs_linked: number
  /** Nodes of other clusters that use this hub. */
  readonly leaves_linked: number
  readonly hubs_registered: number
  readonly hubs_deregistered: number
  readonly leaves_registered: number
  readonly leaves_deregistered: number
  /** Links that were closed because the other end was silent. */
  readonly links_given_up: number
  /** Times the first choice of a leaf became another hub. */
  readonly takeovers: number
}

interface Registered {
  health: RegisteredHealth
  isLinked: boolean
  since: number
}

export class Hubs {
  /** The links of this node without those between a leaf and a hub. */
  readonly meshLinks: MeshLinks

  readonly #deps: HubsDeps
  readonly #options: HubsOptions
  readonly #log: LogScope
  readonly #registryLog: LogScope
  /** All hubs, in the order in which this cluster uses them. */
  readonly #order: readonly string[]
  readonly #registry = new Map<string, Registered>()
  /** Heartbeats that were missing in a row, by linked node. */
  readonly #missedHeartbeats = new Map<string, number>()
  /** What had passed over a silent link at the last look. */
  readonly #traffic = new Map<string, { readonly received: number; readonly waiting: number }>()
  #uplinks: readonly string[] = []
  #publicationHubs: readonly string[] = []
  /** On a leaf: the hubs that each of its hubs is linked to. */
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
  /** By the list they were made of, which the links keep until it changes. */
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

  /** Whether a link is one between a leaf and a hub. */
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
   * Whether a linked node of the own cluster is a hub: then all its nodes know everything, and use
   * no other hub.
   */
  hasOwnHub(): boolean {
    return this.#deps.links
      .connectedWith('hub/1')
      .some((id) => this.#deps.links.clusterOf(id) === this.#options.clusterId)
  }

  /**
   * The hubs that this leaf can use now, the first one first. Empty on a hub, and in the cluster of
   * one, where all nodes know everything.
   */
  uplinks(): readonly string[] {
    return this.#uplinks
  }

  /**
   * The first of them, for a message that has passed these nodes; undefined also if it comes from a
   * hub: no leaf passes on between hubs.
   */
  uplinkFor(visited: readonly string[]): string | undefined {
    return visited.some((id) => this.isHub(id)) ? undefined : this.#uplinks[0]
  }

  /** Those that get a publication: the first one, and all while they are split from each other. */
  publicationHubs(): readonly string[] {
    return this.#publicationHubs
  }

  /** A hub is linked to these others. */
  linkedHubsReceived(hub: string, others: readonly string[]): void {
    if (!this.isHub(hub)) return
    this.#hubsLinkedTo.set(hub, others)
    this.#chooseUplinks()
  }

  /** Whether this node links to another cluster's node by itself. */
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

  /** The hubs in the order in which this node uses them. */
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

  /** Other clusters that use this hub. */
  clusters(): readonly HubCluster[] {
    return [...Map.groupBy(this.#linkedLeaves(), (id) => this.#deps.links.clusterOf(id) ?? '')].map(
      ([cluster, nodes]) => {
        const wanted = hubsInOrder(cluster, this.#options.hubs)
        // All but this one are seeds of a hub.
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
    return this.#placeOf(id, this.#order) !== -1
  }

  #isUsual(id: string): boolean {
    return this.#placeOf(id, this.#options.seeds) !== -1
  }

  /** Of a node in a list of URLs; -1: it is not there. */
  #placeOf(id: string, hubs: readonly string[]): number {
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

  /** Healthy hubs come first, then the order of the cluster decides. */
  #chooseUplinks(): void {
    const [before] = this.#uplinks
    const needsNone = this.#options.role === 'hub' || this.hasOwnHub()
    const place = (id: string) => this.#placeOf(id, this.#order)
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
      this.#log.warn(`no hub is linked: other clusters can not be reached last=${before}`)
    else
      this.#log.info(
        `another hub is used hub=${now} before=${before} linked=${this.#uplinks.length}`,
      )
  }

  /** Both ends have to agree on this: each expects heartbeats of the other. */
  #isPartner(id: string): boolean {
    return this.isLeafLink(id) || (this.#options.role === 'hub' && this.isHub(id))
  }

  #register(id: string): void {
    if (!this.#isPartner(id)) return
    this.#missedHeartbeats.set(id, 0)
    // What it lacks it asks for at once.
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
   * Sends leaves how far this hub reaches.
   * @param changed who came or went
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

  /** Whether something arrives from a node, or a large backlog for it shrinks. */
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
      `fabric_hubs has this node as ${own}, and it does not know that name: add it to advertised_urls, and the node becomes a hub`,
    )
  }

  /** Keeps a leaf linked to two hubs, its usual ones if they can be reached. */
  #dialMissingHubs(): void {
    const linked = this.#linkedHubs()
    const lacking = this.hasOwnHub() ? 0 : HUBS_LINKED - linked.length
    this.#intervalsWithoutHub = lacking > 0 ? this.#intervalsWithoutHub + 1 : 0
    if (this.#intervalsWithoutHub > REPLACEMENT_INTERVALS) {
      const spare = this.#order.filter(
        (hub) => !this.#isUsual(hub) && !linked.includes(this.#deps.resolve(hub)),
      )
      // In turn: those that come first may be dead, too.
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
