/**
 * Builds the views of other nodes that clients request with `list_peers` and `cluster_map`. Every
 * known node that is omitted has a typed reason.
 *
 * Floating-point values are marked, so that they are encoded as floats even when they are whole
 * numbers.
 */
import {
  byClusterAndNode,
  compareCodePoints,
  type FunctionEntry,
  float,
  type NodeEntry,
  type QueryFields,
  queryScope,
  queryText,
  type RawJson,
  type TransportEndpoint,
} from '../../../core/wire/index.ts'
import {
  disconnectedStaleSeconds,
  FULL_MESH_MAX,
  type LoadFacts,
  type LoadObject,
  loadObject,
  loadScore,
  loadStaleSeconds,
  silentStaleSeconds,
  targetHint,
} from './load.ts'
import type { PeerCore } from './peer-core.ts'
import type { NodeIdentity } from './status-frame.ts'
import type { PeerStatus } from './status-table.ts'

export type HiddenReason =
  | 'departed'
  | 'membership_failed'
  | 'membership_left'
  | 'other_cluster'
  /** The node has no link and has been disconnected for too long. */
  | 'disconnected'
  /** The node has no link and has sent no status for too long. */
  | 'silent'

/** Explains why a known node is not listed. */
export interface HiddenPeer {
  readonly url: string
  readonly cluster_id: string
  readonly reason: HiddenReason
  /** The age of the node's last status, and the age at which a node is hidden. */
  readonly age_seconds?: number
  readonly stale_after_seconds?: number
}

/** An item of `list_peers`. */
export interface ListedPeer {
  readonly url: string
  readonly cluster_id: string
  readonly funs: readonly string[]
  readonly locs: readonly string[]
  readonly last_seen: RawJson
  readonly status: string
  readonly status_timestamp: RawJson | null
  readonly scope: 'zone' | 'region' | 'global'
  readonly region?: string
  readonly advertised_urls: readonly string[]
  readonly transport_endpoints: readonly TransportEndpoint[]
  readonly load: LoadObject | null
}

/** A node of `cluster_map`. */
export interface MappedNode {
  readonly node_id: string
  readonly cluster_id: string
  readonly resources: readonly string[]
  readonly capabilities: readonly string[]
  readonly region?: string
  readonly scope: string
  readonly tags?: readonly string[]
  readonly transport_endpoints: readonly TransportEndpoint[]
  readonly advertised_urls: readonly string[]
  readonly advertised_at: RawJson
  readonly load: LoadObject | null
}

export interface ClusterMap {
  readonly cluster_id: string
  readonly generated_at: RawJson
  readonly nodes: readonly MappedNode[]
  readonly next_page_token?: string
}

export class PeerViews {
  readonly #core: PeerCore
  readonly #self: NodeIdentity
  readonly #gossipIntervalSeconds: number
  /** The peers as {@link reportChanges} last saw them; undefined while its channel is off. */
  #reported: ReadonlySet<string> | undefined

  constructor(core: PeerCore) {
    this.#core = core
    this.#self = core.deps.self
    this.#gossipIntervalSeconds = core.options.gossipIntervalSeconds
  }

  /**
   * `scope` says how far to look: `zone` lists the own cluster, `region` adds the other clusters
   * that are not known to be in another region, and `global` lists all.
   * @param isShown which functions the caller may see; default: all
   * @throws QueryError for an unknown scope
   */
  listPeers(
    request: QueryFields = {},
    isShown: (entry: FunctionEntry) => boolean = () => true,
  ): ListedPeer[] {
    const asked = this.#requestedCluster(request)
    if (asked === undefined) return []
    const ownRegion = this.#regionOf(this.ownNode())
    const peers = this.#listed(asked.cluster).map((entry) =>
      this.#toListedPeer(entry, ownRegion, isShown),
    )
    const isRegional = queryScope(request.scope) === 'region'
    return isRegional ? peers.filter((peer) => peer.scope !== 'global') : peers
  }

  /** Node ids that `listPeers` would list. */
  listedIds(): string[] {
    return this.#listed(undefined).map(({ node_id }) => node_id)
  }

  hiddenPeers(request: QueryFields = {}): HiddenPeer[] {
    const { departures, directory } = this.#core
    const asked = this.#requestedCluster(request)
    const hint = this.targetHint()
    const known = new Set<string>()
    const list: HiddenPeer[] = []
    for (const entry of directory.nodes()) {
      if (entry.node_id === this.#self.nodeId) continue
      known.add(entry.node_id)
      const why = this.#whyHidden(entry, asked?.cluster, hint)
      if (why !== undefined) list.push(why)
    }
    for (const { node_url: url, cluster_id } of departures.list()) {
      if (!known.has(url)) list.push({ url, cluster_id, reason: 'departed' })
    }
    return list.sort((a, b) => compareCodePoints(a.url, b.url))
  }

  clusterMap(): ClusterMap {
    const others = [...this.#core.directory.nodes()].filter(
      ({ node_id }) => node_id !== this.#self.nodeId && this.#whyGone(node_id) === undefined,
    )
    const nodes = [this.ownNode(), ...others].sort(byClusterAndNode)
    return {
      cluster_id: this.#self.clusterId,
      generated_at: float(this.#core.env.clock.wall()),
      nodes: nodes.map((entry) => this.#toMappedNode(entry)),
    }
  }

  /** Returns a node as `cluster_map` shows it, or undefined if the node has departed or failed. */
  mapped(entry: NodeEntry): MappedNode | undefined {
    return this.#isGone(entry.node_id) ? undefined : this.#toMappedNode(entry)
  }

  /** Returns the descriptor that this node announces. */
  ownNode(): NodeEntry {
    return this.#core.deps.local.descriptor()
  }

  /** The expected number of nodes. */
  targetHint(): number {
    const { directory, options } = this.#core
    return targetHint(directory.size, options.configuredPeers ?? 0)
  }

  /**
   * Returns the URLs at which a node can be reached, or an empty list if it has departed or failed.
   */
  urlsOf(nodeId: string): readonly string[] {
    return this.#isGone(nodeId) ? [] : this.#announcedUrls(nodeId)
  }

  /** Returns a peer's load score, where lower is better, or undefined if its load is unknown. */
  loadScoreOf(nodeId: string): number | undefined {
    if (nodeId === this.#self.nodeId) {
      const { active_clients, status } = this.#ownLoad()
      return loadScore(active_clients, status, false)
    }
    const status = this.#statusOf(nodeId)
    return status && loadScore(status.active_clients, status.status, this.#isStale(status))
  }

  /**
   * Returns another node's load score without its clients, or undefined if its status is unknown.
   */
  penaltyOf(nodeId: string): number | undefined {
    const status = this.#statusOf(nodeId)
    return status && loadScore(0, status.status, this.#isStale(status))
  }

  /**
   * Writes a `peer_snapshot` line for each peer that has come or gone since the last call. The
   * first call after the channel was switched on names all peers.
   */
  reportChanges(): void {
    const { deps, directory } = this.#core
    if (!deps.diagnostics.enabled('peer_snapshot')) {
      this.#reported = undefined
      return
    }
    const { nodeId } = this.#self
    const before = this.#reported ?? new Set<string>()
    const known = Array.from(directory.nodes(), ({ node_id }) => node_id)
    const now = new Set(known.filter((id) => id !== nodeId && !this.#isGone(id)))
    this.#reported = now
    const report = (action: string, peer: string): void =>
      deps.diagnostics.line(
        'peer_snapshot',
        `[DIAG_PEER_SNAPSHOT] node=${nodeId} action=${action} peer=${peer} peers=${now.size}`,
      )
    for (const id of now) if (!before.has(id)) report('include', id)
    for (const id of before)
      if (!now.has(id)) report(`exclude_${this.#whyGone(id) ?? 'unannounced'}`, id)
  }

  // Which nodes are shown

  /** Returns the nodes that are listed, sorted by id. */
  #listed(cluster: string | undefined): NodeEntry[] {
    const hint = this.targetHint()
    const peers: NodeEntry[] = []
    for (const entry of this.#core.directory.nodes()) {
      const isOther = entry.node_id !== this.#self.nodeId
      if (isOther && this.#whyHidden(entry, cluster, hint) === undefined) peers.push(entry)
    }
    return peers.sort((a, b) => compareCodePoints(a.node_id, b.node_id))
  }

  /**
   * Returns the cluster that a request is restricted to, if any. Returns undefined instead of an
   * object if no node can match the request.
   */
  #requestedCluster(request: QueryFields): { readonly cluster: string | undefined } | undefined {
    const { clusterId } = this.#self
    const scope = queryScope(request.scope)
    const cluster = queryText(request.cluster_id) || undefined
    if (scope === 'local') return undefined
    if (scope !== 'zone') return { cluster }
    return cluster === undefined || cluster === clusterId ? { cluster: clusterId } : undefined
  }

  /** Returns the reason why a node is hidden, or undefined if it is listed. */
  #whyHidden(
    entry: NodeEntry,
    onlyCluster: string | undefined,
    hint: number,
  ): HiddenPeer | undefined {
    const { node_id: url, cluster_id } = entry
    const gone = this.#whyGone(url)
    if (gone !== undefined) return { url, cluster_id, reason: gone }
    if (onlyCluster !== undefined && cluster_id !== onlyCluster)
      return { url, cluster_id, reason: 'other_cluster' }
    const stale = this.#whyStale(entry, hint)
    return stale === undefined ? undefined : { url, cluster_id, ...stale }
  }

  #isGone(nodeId: string): boolean {
    return nodeId !== this.#self.nodeId && this.#whyGone(nodeId) !== undefined
  }

  /** Returns the reason why this node considers another node gone, or undefined if it does not. */
  #whyGone(nodeId: string): 'departed' | 'membership_failed' | 'membership_left' | undefined {
    const { departures, deps } = this.#core
    if (departures.isDeparted(nodeId)) return 'departed'
    const state = deps.membership.stateOf(nodeId)
    if (state === 'failed') return 'membership_failed'
    return state === 'left' ? 'membership_left' : undefined
  }

  /**
   * Returns the reason to hide a peer that has no link and an old status. A linked peer is never
   * hidden because of its status's age.
   */
  #whyStale(
    { node_id: nodeId }: NodeEntry,
    hint: number,
  ): Pick<HiddenPeer, 'reason' | 'age_seconds' | 'stale_after_seconds'> | undefined {
    const { links, statuses } = this.#core
    const status = this.#statusOf(nodeId)
    if (status === undefined || links.isConnected(nodeId)) return undefined
    const age = statuses.ageSeconds(status)
    const isDisconnected = status.status === 'disconnected'
    if (!isDisconnected && hint > FULL_MESH_MAX) return undefined
    const staleSeconds = isDisconnected ? disconnectedStaleSeconds : silentStaleSeconds
    const limit = staleSeconds(this.#gossipIntervalSeconds, hint)
    if (age < limit) return undefined
    this.#reportStale(status, nodeId, `age=${age.toFixed(3)} stale_after=${limit.toFixed(3)}`, hint)
    const reason = isDisconnected ? 'disconnected' : 'silent'
    return { reason, age_seconds: age, stale_after_seconds: limit }
  }

  #reportStale({ status }: PeerStatus, nodeId: string, figures: string, hint: number): void {
    const { diagnostics } = this.#core.deps
    if (!diagnostics.enabled('peer_snapshot')) return
    const head = `[DIAG_PEER_SNAPSHOT] node=${this.#self.nodeId}`
    diagnostics.line(
      'peer_snapshot',
      status === 'disconnected'
        ? `${head} action=exclude_disconnected peer=${nodeId} ${figures}`
        : `${head} action=exclude_stale_status peer=${nodeId} status=${status} ${figures} target_hint=${hint}`,
    )
  }

  // How a node is shown

  #toListedPeer(
    entry: NodeEntry,
    ownRegion: string,
    isShown: (entry: FunctionEntry) => boolean,
  ): ListedPeer {
    const url = entry.node_id
    const status = this.#statusOf(url)
    const funs = new Set<string>()
    const locs = new Set(entry.resources)
    for (const { entry: offered, kind } of this.#core.deps.catalog.entriesOf(url)) {
      if (kind !== 'functions' || !isShown(offered)) continue
      funs.add(offered.identity.name)
      for (const resource of offered.resources) locs.add(resource)
    }
    const region = this.#regionOf(entry)
    return {
      url,
      cluster_id: entry.cluster_id,
      funs: [...funs].sort(compareCodePoints),
      locs: [...locs].sort(compareCodePoints),
      last_seen: float(entry.advertised_at),
      status: status?.status ?? 'unknown',
      status_timestamp: status === undefined ? null : float(status.timestamp),
      scope: this.#scopeOf(entry, region, ownRegion),
      ...(region !== '' && { region }),
      advertised_urls: this.#announcedUrls(url),
      transport_endpoints: entry.transport_endpoints,
      load: this.#loadOf(url),
    }
  }

  #scopeOf(entry: NodeEntry, region: string, ownRegion: string): ListedPeer['scope'] {
    if (entry.cluster_id === this.#self.clusterId) return 'zone'
    return region !== '' && ownRegion !== '' && region !== ownRegion ? 'global' : 'region'
  }

  #toMappedNode(entry: NodeEntry): MappedNode {
    const { node_id, region, tags } = entry
    return {
      node_id,
      cluster_id: entry.cluster_id,
      resources: entry.resources,
      capabilities: entry.capabilities,
      ...(region ? { region } : {}),
      scope: entry.scope,
      ...(tags.length > 0 ? { tags } : {}),
      transport_endpoints: entry.transport_endpoints,
      advertised_urls: this.#announcedUrls(node_id),
      advertised_at: float(entry.advertised_at),
      load: this.#loadOf(node_id),
    }
  }

  #announcedUrls(nodeId: string): readonly string[] {
    const { deps, statuses } = this.#core
    const urls =
      nodeId === this.#self.nodeId
        ? deps.local.advertisedUrls()
        : (statuses.get(nodeId)?.advertised_urls ?? [])
    return urls.length > 0 ? urls : [nodeId]
  }

  #regionOf(entry: NodeEntry): string {
    if (entry.region) return entry.region
    const metrics = this.#core.statuses.get(entry.node_id)?.metrics.cache_metrics as
      | { cache_region?: unknown }
      | null
      | undefined
    return typeof metrics?.cache_region === 'string' ? metrics.cache_region : ''
  }

  #loadOf(nodeId: string): LoadObject | null {
    if (nodeId === this.#self.nodeId) return loadObject(this.#ownLoad(), false)
    const status = this.#statusOf(nodeId)
    return status === undefined ? null : loadObject(status, this.#isStale(status))
  }

  #ownLoad(): LoadFacts {
    const { deps, directory, env, traffic } = this.#core
    return {
      status: deps.local.status?.() ?? 'ok',
      timestamp: env.clock.wall(),
      active_clients: deps.local.activeClients(),
      peer_count: Math.max(1, directory.size),
      metrics: traffic,
    }
  }

  /**
   * Returns a peer's last status. A `disconnected` status is ignored while the failure detector
   * considers the peer alive, because it only means that this node's own link has ended.
   */
  #statusOf(nodeId: string): PeerStatus | undefined {
    const { deps, statuses } = this.#core
    const status = statuses.get(nodeId)
    const isAlive = status?.status === 'disconnected' && deps.membership.stateOf(nodeId) === 'alive'
    return isAlive ? undefined : status
  }

  #isStale(status: PeerStatus): boolean {
    const limit = loadStaleSeconds(this.#gossipIntervalSeconds, status.extensions)
    return this.#core.statuses.ageSeconds(status) > limit
  }
}
