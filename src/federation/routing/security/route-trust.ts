/**
 * Decides which route messages are trusted. It combines the signatures, the keys of other clusters,
 * and the ways in which those keys are learned.
 *
 *     const trust = new RouteTrust({ env, crypto, links, provider, store },
 *       { clusterId, config, seed, keys, ... })
 *     await trust.restore()            // before gossip begins
 *     trust.start()
 *     new RouteControl({ ..., security: trust.signatures }, ...)
 *     trust.receiveKeys(announcement, senderId)
 *
 * Without a registry (`keys: null`), no keys are learned or announced, and a message can be
 * verified only with its embedded key.
 */

import type { RouteTrustSnapshot } from '../../../cluster/fabric/index.ts'
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import type { RouteKeyAnnouncement } from '../../../core/wire/index.ts'
import { PURGE_INTERVAL_MS, ROTATION_OVERLAP_SECONDS } from './constants.ts'
import { type KeyAnnouncementOutcome, KeyGossip } from './key-gossip.ts'
import { routeKeyId } from './key-id.ts'
import { type KeyProvider, type KeyRefresh, KeyRefresher } from './key-provider.ts'
import { type KeyDocument, type KeyExplanation, KeyRegistry } from './key-registry.ts'
import { restoreRouteKeys, saveRouteKeys } from './key-snapshot.ts'
import type { KeyLinks, KeySnapshotStore, RouteCrypto } from './ports.ts'
import { RouteSignatures } from './route-signatures.ts'
import type { RouteSecurityConfig } from './security-config.ts'

export interface RouteTrustDeps {
  readonly env: Env
  readonly crypto: RouteCrypto
  readonly links: KeyLinks
  readonly provider: KeyProvider | KeyRefresh | null
  /** The store that keeps keys across restarts, or null if keys are not persisted. */
  readonly store: KeySnapshotStore | null
}

/**
 * The options that can be changed while the node runs. Null clears an option, and omitted options
 * keep their values.
 */
export interface RouteTrustChanges {
  readonly config?: RouteSecurityConfig | null
  /**
   * The Ed25519 signing seed, as 32 bytes in hex. If there is a registry, the seed's public key
   * becomes the primary key of this node's cluster.
   */
  readonly seed?: string | null
  /** The configured keys. Null disables the key registry. */
  readonly keys?: KeyDocument | null
  readonly pinning?: boolean
}

export interface RouteTrustOptions extends Required<RouteTrustChanges> {
  readonly clusterId: string
  readonly keyTtlSeconds: number
  readonly keyAnnounceIntervalSeconds: number
  readonly keyRefreshIntervalSeconds: number
}

/**
 * The maximum number of previous signing keys that are remembered when several rotations fall
 * within one overlap period.
 */
const RETIRED_KEYS_MAX = 4

interface OwnKey {
  readonly public_key: string
  readonly added_at: number
  readonly expires_at: number | null
}

export class RouteTrust {
  readonly signatures: RouteSignatures

  readonly #deps: RouteTrustDeps
  readonly #options: RouteTrustOptions
  readonly #log: LogScope
  readonly #registry: KeyRegistry
  readonly #gossip: KeyGossip
  readonly #refresher: KeyRefresher | undefined
  /** The configured keys, or null if the key registry is disabled. */
  #configured: KeyDocument | null
  #ownKey: OwnKey | undefined
  /** This node's previous signing keys, kept until their overlap period has passed. */
  #previousKeys: OwnKey[] = []
  #isStarted = false
  #restored = 0
  #saved = 0
  #cancelPurge: Cancel | undefined

  constructor(deps: RouteTrustDeps, options: RouteTrustOptions) {
    this.#deps = deps
    this.#options = options
    this.#log = deps.env.log.scope('fabric.route_control')
    this.#registry = new KeyRegistry(
      { clock: deps.env.clock, crypto: deps.crypto },
      { pinning: options.pinning },
    )
    this.#gossip = new KeyGossip(
      {
        clock: deps.env.clock,
        timers: deps.env.timers,
        log: this.#log,
        registry: this.#registry,
        links: deps.links,
      },
      {
        clusterId: options.clusterId,
        ttlSeconds: options.keyTtlSeconds,
        announceIntervalSeconds: options.keyAnnounceIntervalSeconds,
      },
    )
    this.#refresher =
      deps.provider === null
        ? undefined
        : new KeyRefresher({
            env: deps.env,
            log: this.#log,
            provider: deps.provider,
            keys: this.#registry.as('provider'),
            intervalSeconds: options.keyRefreshIntervalSeconds,
            onRefreshed: () => this.#announceChange(),
          })
    this.signatures = new RouteSignatures(
      { crypto: deps.crypto, keys: options.keys === null ? null : this.#registry },
      { config: options.config, seed: options.seed },
    )
    this.#configured = options.keys
    this.#ownKey = this.#ownKeyOf(options.seed)
    this.#applyConfiguredKeys()
  }

  receiveKeys(
    announcement: RouteKeyAnnouncement,
    senderId: string,
  ): KeyAnnouncementOutcome | 'no_registry' {
    return this.#configured === null ? 'no_registry' : this.#gossip.receive(announcement, senderId)
  }

  /**
   * Sends this cluster's keys to a new neighbour. It must be called before any routes are sent to
   * that neighbour.
   */
  connected(nodeId: string): void {
    if (this.#isStarted && this.#configured !== null) this.#gossip.connected(nodeId)
  }

  /**
   * Applies configuration changes while the node runs.
   * @param overlapSeconds How long this node's old signing key stays valid after it is replaced.
   */
  reconfigure(
    { config, keys, pinning, seed }: RouteTrustChanges,
    overlapSeconds: number = ROTATION_OVERLAP_SECONDS,
  ): void {
    if (seed !== undefined) this.#replaceOwnKey(seed, overlapSeconds)
    if (config !== undefined) this.signatures.setConfig(config)
    if (pinning !== undefined) this.#registry.setPinning(pinning)
    if (keys !== undefined) this.#configured = keys
    if (keys !== undefined) this.#applyConfiguredKeys()
    else if (seed !== undefined) this.#applyOwnKey()
    this.signatures.setKeys(this.#configured === null ? null : this.#registry)
    this.#startOrStopGossip()
    // Announce a new key before signing with it, so that neighbours can verify every message.
    this.#announceChange()
    if (seed !== undefined) this.signatures.setSeed(seed)
  }

  /**
   * Returns the keys of every cluster that has or once had keys, or undefined if the registry is
   * disabled.
   */
  keys(): KeyExplanation[] | undefined {
    return this.#configured === null
      ? undefined
      : this.#registry.clusterIds().map((cluster) => this.#registry.explain(cluster))
  }

  /**
   * Loads the keys that an earlier run saved, and returns their number. A failure is logged instead
   * of thrown.
   */
  async restore(): Promise<number> {
    if (this.#deps.store === null || this.#configured === null) return 0
    try {
      this.#restored = await restoreRouteKeys(this.#registry, this.#deps.store, {
        hasProvider: this.#deps.provider !== null,
        now: this.#deps.env.clock.wall(),
      })
    } catch (error) {
      this.#log.error(
        'the saved route keys could not be restored; they have to be learned again',
        error,
      )
    }
    return this.#restored
  }

  /** Saves the keys and returns their number. A failure is logged instead of thrown. */
  async save(): Promise<number> {
    if (this.#deps.store === null || this.#configured === null) return 0
    try {
      this.#saved = await saveRouteKeys(
        this.#registry,
        this.#deps.store,
        this.#deps.env.clock.wall(),
      )
    } catch (error) {
      this.#log.error(
        'the route keys could not be saved; they have to be learned again after the next start',
        error,
      )
    }
    return this.#saved
  }

  start(): void {
    if (this.#isStarted) return
    this.#isStarted = true
    this.#cancelPurge = this.#deps.env.timers.every(
      PURGE_INTERVAL_MS,
      () => void this.#registry.purge(),
    )
    this.#startOrStopGossip()
  }

  stop(): void {
    this.#isStarted = false
    this.#cancelPurge?.()
    this.#gossip.stop()
    this.#refresher?.stop()
  }

  snapshot(): RouteTrustSnapshot {
    return {
      signatures: this.signatures.snapshot(),
      ...(this.#configured !== null && {
        keys: this.#registry.snapshot(),
        gossip: this.#gossip.snapshot(),
      }),
      ...(this.#configured !== null &&
        this.#refresher !== undefined && { provider: this.#refresher.snapshot() }),
      snapshot_restored_route_keys: this.#restored,
      snapshot_saved_route_keys: this.#saved,
    }
  }

  #ownKeyOf(seed: string | null): OwnKey | undefined {
    return seed === null
      ? undefined
      : {
          public_key: this.#deps.crypto.ed25519PublicKey(seed),
          added_at: this.#deps.env.clock.wall(),
          expires_at: null,
        }
  }

  #applyConfiguredKeys(): void {
    for (const { cluster_id, key_id, reason } of this.#registry
      .as('configured')
      .replace(this.#configured ?? { clusters: {} })) {
      this.#log.warn(
        `configured route key ${key_id} of cluster ${cluster_id} was refused: ${reason}`,
      )
    }
    this.#applyOwnKey()
  }

  /**
   * Registers the signing key for this node's cluster, whether or not the configuration lists it. A
   * key that is listed keeps its configured lifetime.
   */
  #applyOwnKey(): void {
    const now = this.#deps.env.clock.wall()
    this.#previousKeys = this.#previousKeys.filter(
      ({ expires_at, public_key }) =>
        public_key !== this.#ownKey?.public_key && now < (expires_at ?? now),
    )
    const own =
      this.#ownKey === undefined ? this.#previousKeys : [this.#ownKey, ...this.#previousKeys]
    const listed = new Map(
      this.#configured?.clusters[this.#options.clusterId]?.keys.map((key) => [
        key.public_key.toLowerCase(),
        key.key_id,
      ]),
    )
    const keys =
      this.#configured === null ? [] : own.filter(({ public_key }) => !listed.has(public_key))
    this.#registry.as('own').replace({
      clusters:
        keys.length === 0 ? {} : { [this.#options.clusterId]: { primary_key_id: null, keys } },
    })
    if (this.#ownKey !== undefined)
      this.#registry.setPrimary(
        this.#options.clusterId,
        listed.get(this.#ownKey.public_key) ||
          routeKeyId(this.#ownKey.public_key, this.#deps.crypto),
      )
  }

  #announceChange(): void {
    if (this.#configured !== null) this.#gossip.announceChange()
  }

  #replaceOwnKey(seed: string | null, overlapSeconds: number): void {
    const next = this.#ownKeyOf(seed)
    if (next?.public_key === this.#ownKey?.public_key) return
    if (this.#ownKey !== undefined) {
      this.#previousKeys = [
        { ...this.#ownKey, expires_at: this.#deps.env.clock.wall() + Math.max(0, overlapSeconds) },
        ...this.#previousKeys,
      ].slice(0, RETIRED_KEYS_MAX)
    }
    this.#ownKey = next
  }

  #startOrStopGossip(): void {
    if (!this.#isStarted) return
    if (this.#configured === null) {
      this.#gossip.stop()
      this.#refresher?.stop()
      return
    }
    // Start the provider first, so that its keys are included in the first announcement.
    this.#refresher?.start()
    this.#gossip.start()
  }
}
