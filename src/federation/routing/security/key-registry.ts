/**
 * The registry of the public keys that verify the messages of clusters.
 *
 * Keys come from the configuration, from a key provider and from gossip, and this node's own
 * signing key is added to them. The first two sources are controlled by the operator. With pinning,
 * a cluster whose keys the operator has set accepts no keys from gossip, and any that it had from
 * gossip are dropped.
 *
 * A cluster whose keys have all expired is remembered as lapsed. Because it used to sign with known
 * keys, a key embedded in its messages proves nothing. To make a node forget a cluster, the
 * operator removes it from the list. To distrust a cluster, the operator lists it without keys.
 *
 * The registry's size is limited. When it has too many clusters, new clusters from gossip are
 * refused, while the operator's clusters evict those learned from gossip. Within a cluster, the
 * gossip key that was announced longest ago is evicted.
 */
import type { Clock } from '../../../core/base/index.ts'
import { compareCodePoints, type RouteKey } from '../../../core/wire/index.ts'
import {
  CLUSTERS_MAX,
  KEYS_PER_CLUSTER_MAX,
  LAPSED_CLUSTERS_MAX,
  NAME_LENGTH_MAX,
  ROTATION_OVERLAP_SECONDS,
} from './constants.ts'
import { isPublicKey, routeKeyId } from './key-id.ts'
import type { RouteCrypto } from './ports.ts'

/** The sources of keys, from lowest to highest precedence. */
const SOURCES = ['gossip', 'own', 'provider', 'configured'] as const
export type KeySource = (typeof SOURCES)[number]

/**
 * A key as it is configured. By default, its id is derived from the key, it is added at the current
 * time, and it never expires.
 */
export interface KeyDraft {
  readonly key_id?: string | null
  /** The 32-byte public key, in hex. */
  readonly public_key: string
  /** When the key was added, in Unix seconds. */
  readonly added_at?: number
  /** When the key expires, in Unix seconds, or null if it never does. */
  readonly expires_at?: number | null
}

export interface ClusterKeys {
  readonly primary_key_id: string | null
  readonly keys: readonly KeyDraft[]
}

/** The JSON form of a registry. */
export interface KeyDocument {
  readonly clusters: Readonly<Record<string, ClusterKeys>>
}

export type KeyRefusal =
  /** The operator has set keys for this cluster, so gossip cannot change them. */
  | 'pinned'
  /** The cluster name is blank, or the key is not 32 bytes in hex. */
  | 'malformed'
  /** A name or id is too long, or too many keys were sent at once. */
  | 'oversized'
  | 'cluster_full'
  | 'registry_full'

export interface RefusedKey {
  readonly cluster_id: string
  /** The id of the refused key, or null if no id is available. */
  readonly key_id: string | null
  readonly reason: KeyRefusal | 'unknown_primary'
}

/** The operations through which a key provider changes the keys. */
export interface KeyWriter {
  /**
   * Adds a key, or replaces the key with the same id.
   * @param primary Whether the key becomes the primary key, which is tried first. Defaults to true.
   */
  register(clusterId: string, key: KeyDraft, primary?: boolean): 'registered' | KeyRefusal
  /** Adds a key as the new primary key. The old primary key expires after `overlapSeconds`. */
  rotate(clusterId: string, key: KeyDraft, overlapSeconds?: number): 'registered' | KeyRefusal
  /**
   * Replaces all keys from this source with those in the document. Clusters that are no longer
   * listed and have no keys left are forgotten.
   */
  replace(document: KeyDocument): RefusedKey[]
  activeKeys(clusterId: string): readonly RouteKey[]
}

/**
 * The state of a cluster's keys. `active` means that it has valid keys, and `lapsed` means that it
 * had keys but all of them have expired or been removed.
 */
export type KeyStanding = 'active' | 'lapsed' | 'unknown'

export type KeyExplanation = ReturnType<KeyRegistry['explain']>

export interface KeyRegistryDeps {
  readonly clock: Clock
  readonly crypto: Pick<RouteCrypto, 'sha256Hex'>
}

export interface KeyRegistryOptions {
  /** If true, gossip cannot change the keys of clusters for which the operator has set keys. */
  readonly pinning: boolean
  readonly clustersMax?: number
  readonly keysPerClusterMax?: number
  readonly lapsedMax?: number
}

interface HeldKey {
  readonly key: RouteKey
  readonly source: KeySource
}

interface Cluster {
  primary: string | null
  /** The source with the highest precedence that has set keys for the cluster. */
  source: KeySource
  /** The keys by id, with the least recently announced first. */
  readonly keys: Map<string, HeldKey>
  /**
   * The cached list of all keys in the order in which they are tried, or undefined if it must be
   * recomputed.
   */
  order: readonly RouteKey[] | undefined
}

export class KeyRegistry {
  readonly #clock: Clock
  readonly #crypto: Pick<RouteCrypto, 'sha256Hex'>
  /** If true, gossip cannot change the keys of clusters for which the operator has set keys. */
  #isPinning: boolean
  readonly #clustersMax: number
  readonly #keysPerClusterMax: number
  readonly #lapsedMax: number
  readonly #clusters = new Map<string, Cluster>()
  /**
   * The clusters that once had keys but have none now, with the source of those keys, oldest first.
   */
  readonly #lapsed = new Map<string, KeySource>()
  readonly #refused: Record<string, number> = {}
  #evicted = 0

  constructor({ clock, crypto }: KeyRegistryDeps, options: KeyRegistryOptions) {
    this.#clock = clock
    this.#crypto = crypto
    this.#isPinning = options.pinning
    this.#clustersMax = options.clustersMax ?? CLUSTERS_MAX
    this.#keysPerClusterMax = options.keysPerClusterMax ?? KEYS_PER_CLUSTER_MAX
    this.#lapsedMax = options.lapsedMax ?? LAPSED_CLUSTERS_MAX
  }

  /** Returns a writer whose changes are attributed to the given source. */
  as(source: KeySource): KeyWriter {
    return {
      register: (clusterId, key, primary) => this.#register(source, clusterId, key, primary),
      rotate: (clusterId, key, overlapSeconds = ROTATION_OVERLAP_SECONDS) =>
        this.#rotate(source, clusterId, key, overlapSeconds),
      replace: (document) => this.#replace(source, document),
      activeKeys: (clusterId) => this.activeKeys(clusterId),
    }
  }

  /** Returns a cluster's unexpired keys, with the primary key first and the rest sorted by id. */
  activeKeys(clusterId: string): readonly RouteKey[] {
    const cluster = this.#clusters.get(clusterId)
    if (cluster === undefined) return []
    const order = this.#ordered(cluster)
    return order.every((key) => this.#isActive(key))
      ? order
      : order.filter((key) => this.#isActive(key))
  }

  standing(clusterId: string): KeyStanding {
    if (this.activeKeys(clusterId).length > 0) return 'active'
    return this.#clusters.has(clusterId) || this.#lapsed.has(clusterId) ? 'lapsed' : 'unknown'
  }

  isPinned(clusterId: string): boolean {
    const source = this.#clusters.get(clusterId)?.source ?? this.#lapsed.get(clusterId)
    return this.#isPinning && source !== undefined && isOperatorSource(source)
  }

  /**
   * Returns a cluster's active keys and the id of its primary key, or undefined if it has no active
   * keys.
   */
  keysOf(
    clusterId: string,
  ): { readonly keys: readonly RouteKey[]; readonly primary_key_id: string | null } | undefined {
    const keys = this.activeKeys(clusterId)
    if (keys.length === 0) return undefined
    const primary = this.#clusters.get(clusterId)?.primary ?? null
    return {
      keys,
      primary_key_id: keys.some(({ key_id }) => key_id === primary) ? primary : null,
    }
  }

  /** Returns the sorted ids of the clusters that have keys or once had them. */
  clusterIds(): string[] {
    return [...new Set([...this.#clusters.keys(), ...this.#lapsed.keys()])].sort(compareCodePoints)
  }

  /**
   * Makes `keyId` the primary key, which is tried first. Returns false if the cluster has no such
   * key.
   */
  setPrimary(clusterId: string, keyId: string): boolean {
    const cluster = this.#clusters.get(clusterId)
    if (cluster === undefined || !cluster.keys.has(keyId)) return false
    cluster.primary = keyId
    cluster.order = undefined
    return true
  }

  /** Records that a cluster once had keys, although none is left. */
  noteLapsed(clusterId: string, source: KeySource): void {
    if (!this.#clusters.has(clusterId)) this.#addLapsed(clusterId, source)
  }

  setPinning(pinning: boolean): void {
    this.#isPinning = pinning
    if (!this.#isPinning) return
    for (const [clusterId, cluster] of [...this.#clusters])
      if (this.isPinned(clusterId)) this.#dropGossipKeys(clusterId, cluster)
  }

  /**
   * Removes expired keys and returns their number.
   * @param only If given, only the keys of this cluster are checked.
   */
  purge(only?: string): number {
    let purged = 0
    for (const clusterId of only === undefined ? [...this.#clusters.keys()] : [only]) {
      const cluster = this.#clusters.get(clusterId)
      if (cluster === undefined) continue
      for (const key of this.#ordered(cluster)) {
        if (this.#isActive(key)) continue
        this.#remove(clusterId, cluster, key.key_id)
        purged++
      }
    }
    return purged
  }

  explain(clusterId: string) {
    const cluster = this.#clusters.get(clusterId)
    const keys = cluster === undefined ? [] : this.#ordered(cluster)
    return {
      cluster_id: clusterId,
      standing: this.standing(clusterId),
      pinned: this.isPinned(clusterId),
      keys: keys.map((key) => ({
        ...key,
        source: cluster?.keys.get(key.key_id)?.source ?? 'gossip',
        active: this.#isActive(key),
        primary: key.key_id === cluster?.primary,
      })),
    }
  }

  snapshot() {
    let active = 0
    let keys = 0
    for (const clusterId of this.#clusters.keys()) {
      const count = this.activeKeys(clusterId).length
      keys += count
      if (count > 0) active++
    }
    return {
      /** The number of clusters with active keys. */
      clusters: active,
      active_keys: keys,
      lapsed_clusters: this.#lapsed.size + this.#clusters.size - active,
      pinning: this.#isPinning,
      evicted_total: this.#evicted,
      refused_total: { ...this.#refused },
    }
  }

  #isActive(key: RouteKey): boolean {
    return key.expires_at === null || this.#clock.wall() < key.expires_at
  }

  #ordered(cluster: Cluster): readonly RouteKey[] {
    cluster.order ??= [...cluster.keys.values()]
      .map(({ key }) => key)
      .sort(
        (a, b) =>
          Number(b.key_id === cluster.primary) - Number(a.key_id === cluster.primary) ||
          compareCodePoints(a.key_id, b.key_id),
      )
    return cluster.order
  }

  #refuse(reason: KeyRefusal): KeyRefusal {
    this.#refused[reason] = (this.#refused[reason] ?? 0) + 1
    return reason
  }

  #remove(clusterId: string, cluster: Cluster, keyId: string): void {
    const held = cluster.keys.get(keyId)
    if (held === undefined) return
    cluster.keys.delete(keyId)
    cluster.order = undefined
    if (cluster.primary === keyId) cluster.primary = null
    if (cluster.keys.size > 0) return
    this.#clusters.delete(clusterId)
    this.#addLapsed(clusterId, cluster.source)
  }

  #addLapsed(clusterId: string, source: KeySource): void {
    const known = this.#lapsed.get(clusterId)
    this.#lapsed.set(clusterId, known === undefined ? source : stronger(known, source))
    if (this.#lapsed.size <= this.#lapsedMax) return
    // Evict clusters from gossip first, so that they cannot displace the operator's clusters.
    const oldest =
      this.#lapsed.entries().find(([, of]) => of === 'gossip')?.[0] ??
      (this.#lapsed.keys().next().value as string)
    this.#lapsed.delete(oldest)
    this.#evicted++
  }

  /**
   * Makes room for a key, evicting another if necessary. Returns the refusal reason if there is no
   * room.
   */
  #makeRoom(source: KeySource, clusterId: string, keyId: string): KeyRefusal | undefined {
    const cluster = this.#clusters.get(clusterId)
    if (cluster === undefined) return this.#makeRoomForCluster(source)
    if (cluster.keys.has(keyId) || cluster.keys.size < this.#keysPerClusterMax) return undefined
    const replaceable =
      this.#ordered(cluster).find((key) => !this.#isActive(key))?.key_id ??
      cluster.keys.entries().find(([id, key]) => isFromGossip(key) && id !== cluster.primary)?.[0]
    if (replaceable === undefined) return 'cluster_full'
    this.#remove(clusterId, cluster, replaceable)
    this.#evicted++
    return undefined
  }

  #makeRoomForCluster(source: KeySource): KeyRefusal | undefined {
    if (this.#clusters.size < this.#clustersMax) return undefined
    const replaceable = this.#clusters
      .entries()
      .find(([, { keys }]) => source !== 'gossip' && keys.values().every(isFromGossip))
    if (replaceable === undefined) return 'registry_full'
    this.#clusters.delete(replaceable[0])
    this.#evicted++
    return undefined
  }

  #register(
    source: KeySource,
    clusterId: string,
    draft: KeyDraft,
    primary = true,
  ): 'registered' | KeyRefusal {
    const publicKey = draft.public_key.toLowerCase()
    if (clusterId.trim() === '' || !isPublicKey(publicKey)) return this.#refuse('malformed')
    const keyId = draft.key_id || routeKeyId(publicKey, this.#crypto)
    if (clusterId.length > NAME_LENGTH_MAX || keyId.length > NAME_LENGTH_MAX)
      return this.#refuse('oversized')
    if (source === 'gossip' && this.isPinned(clusterId)) return this.#refuse('pinned')
    const full = this.#makeRoom(source, clusterId, keyId)
    if (full !== undefined) return this.#refuse(full)

    const earlier = this.#lapsed.get(clusterId) ?? source
    const cluster: Cluster = this.#clusters.get(clusterId) ?? {
      primary: null,
      source: earlier,
      keys: new Map(),
      order: undefined,
    }
    cluster.source = stronger(cluster.source, source)
    this.#clusters.set(clusterId, cluster)
    this.#lapsed.delete(clusterId)
    const held = cluster.keys.get(keyId)
    const same = held?.key.public_key === publicKey ? held : undefined
    const { added_at = this.#clock.wall(), expires_at: given = null } = draft
    // The nodes of a cluster learn of a rotation at different times. A node that has not learned of
    // it yet must not make the old key valid again, so keep the earlier expiry.
    const expires_at =
      source === 'gossip' && same !== undefined ? earlierExpiry(same.key.expires_at, given) : given
    cluster.keys.delete(keyId)
    const key = { key_id: keyId, public_key: publicKey, added_at, expires_at }
    cluster.keys.set(keyId, {
      key,
      source: same === undefined ? source : stronger(same.source, source),
    })
    if (primary) cluster.primary = keyId
    cluster.order = undefined
    if (this.#isPinning && isOperatorSource(source)) this.#dropGossipKeys(clusterId, cluster)
    return 'registered'
  }

  #dropGossipKeys(clusterId: string, cluster: Cluster): void {
    for (const [keyId, held] of [...cluster.keys])
      if (isFromGossip(held)) this.#remove(clusterId, cluster, keyId)
  }

  #rotate(
    source: KeySource,
    clusterId: string,
    draft: KeyDraft,
    overlapSeconds: number,
  ): 'registered' | KeyRefusal {
    const before = this.#clusters.get(clusterId)
    const old = before?.keys.get(before.primary ?? '')
    const outcome = this.#register(source, clusterId, draft)
    const cluster = this.#clusters.get(clusterId)
    if (
      outcome !== 'registered' ||
      old === undefined ||
      cluster === undefined ||
      cluster.primary === old.key.key_id
    )
      return outcome
    // An expired key needs no overlap, and may already have been evicted to make room for the new
    // one.
    if (!this.#isActive(old.key)) return outcome
    const ends = this.#clock.wall() + Math.max(0, overlapSeconds)
    const key = { ...old.key, expires_at: Math.min(old.key.expires_at ?? ends, ends) }
    // The rotation explicitly keeps the old key, so store it under this source even if keys from
    // other sources were just dropped.
    cluster.keys.set(key.key_id, { key, source })
    cluster.order = undefined
    return outcome
  }

  #replace(source: KeySource, document: KeyDocument): RefusedKey[] {
    const listed = new Map(
      Object.entries(document.clusters).map(([clusterId, { keys }]) => [
        clusterId,
        keys.map((key) => this.#idOf(key)),
      ]),
    )
    this.#removeUnlisted(source, listed)
    const refusals: RefusedKey[] = []
    for (const [clusterId, ids] of listed) {
      const { keys, primary_key_id } = document.clusters[clusterId] as ClusterKeys
      keys.forEach((key, index) => {
        const reason = this.#register(source, clusterId, key, false)
        if (reason !== 'registered')
          refusals.push({ cluster_id: clusterId, key_id: ids[index] ?? null, reason })
      })
      const present = ids.length === 0 ? undefined : this.#clusters.get(clusterId)?.primary
      const primary = primary_key_id ?? present ?? ids[0]
      if (primary === undefined) this.#distrust(clusterId, source)
      else if (!this.setPrimary(clusterId, primary))
        refusals.push({ cluster_id: clusterId, key_id: primary, reason: 'unknown_primary' })
    }
    return refusals
  }

  /**
   * Removes the keys that a source no longer lists, and forgets that source's unlisted clusters
   * that have no keys.
   */
  #removeUnlisted(source: KeySource, listed: ReadonlyMap<string, readonly string[]>): void {
    for (const [clusterId, cluster] of [...this.#clusters]) {
      const ids = listed.get(clusterId)
      for (const [keyId, key] of [...cluster.keys])
        if (key.source === source && ids?.includes(keyId) !== true)
          this.#remove(clusterId, cluster, keyId)
      if (ids === undefined)
        cluster.source = Array.from(cluster.keys.values(), (key) => key.source).reduce(
          stronger,
          'gossip',
        )
    }
    for (const [clusterId, of] of [...this.#lapsed])
      if (of === source && !listed.has(clusterId)) this.#lapsed.delete(clusterId)
  }

  /**
   * Handles a cluster that is listed without keys. It is marked as lapsed, so that a key embedded
   * in its messages is not trusted.
   */
  #distrust(clusterId: string, source: KeySource): void {
    const cluster = this.#clusters.get(clusterId)
    if (cluster !== undefined && this.#isPinning && isOperatorSource(source))
      this.#dropGossipKeys(clusterId, cluster)
    this.noteLapsed(clusterId, source)
  }

  #idOf(key: KeyDraft): string {
    return (
      key.key_id ||
      (isPublicKey(key.public_key.toLowerCase()) ? routeKeyId(key.public_key, this.#crypto) : '')
    )
  }
}

function earlierExpiry(a: number | null, b: number | null): number | null {
  if (a === null || b === null) return a ?? b
  return Math.min(a, b)
}

function isOperatorSource(source: KeySource): boolean {
  return source === 'configured' || source === 'provider'
}

function stronger(a: KeySource, b: KeySource): KeySource {
  return SOURCES.indexOf(a) < SOURCES.indexOf(b) ? b : a
}

function isFromGossip({ source }: HeldKey): boolean {
  return source === 'gossip'
}
