/**
 * Distributes route keys by gossip. A cluster sends its neighbours the public keys that verify its
 * messages.
 *
 * The announcement itself is not signed. It is accepted only from nodes of the cluster that it
 * names, so it is only as trustworthy as the authentication of linked nodes. Keys learned this way
 * expire by their own lifetime, not with the announcement.
 */
import type { Cancel, Clock, LogScope, Timers } from '../../../core/base/index.ts'
import type { RouteKeyAnnouncement } from '../../../core/wire/index.ts'
import { KEYS_PER_CLUSTER_MAX } from './constants.ts'
import type { KeyRefusal, KeyRegistry } from './key-registry.ts'
import type { KeyLinks } from './ports.ts'

export type KeyAnnouncementRefusal =
  /** The sender's cluster is not known yet. */
  | 'unknown_sender'
  /** The keys belong to a cluster other than the sender's. */
  | 'foreign_cluster'
  | 'expired'
  /** The announcement lists no keys. */
  | 'no_keys'
  | KeyRefusal

/** The outcome of a key announcement. `applied` means that at least one key was accepted. */
export type KeyAnnouncementOutcome = 'applied' | KeyAnnouncementRefusal

export interface KeyGossipDeps {
  readonly clock: Clock
  readonly timers: Timers
  readonly log: LogScope
  readonly registry: KeyRegistry
  readonly links: KeyLinks
}

export interface KeyGossipOptions {
  readonly clusterId: string
  readonly ttlSeconds: number
  readonly announceIntervalSeconds: number
}

export class KeyGossip {
  readonly #deps: KeyGossipDeps
  readonly #options: KeyGossipOptions
  readonly #refused: Record<string, number> = {}
  #announced = 0
  #failures = 0
  #applied = 0
  #lastSent = ''
  #cancelInterval: Cancel | undefined

  constructor(deps: KeyGossipDeps, options: KeyGossipOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** Processes an announcement from a neighbour. Never throws. */
  receive(announcement: RouteKeyAnnouncement, senderId: string): KeyAnnouncementOutcome {
    const outcome = this.#apply(announcement, senderId)
    if (outcome === 'applied') this.#applied++
    else this.#refused[outcome] = (this.#refused[outcome] ?? 0) + 1
    if (this.#deps.log.debugOn) {
      this.#deps.log.debug(
        `route keys ${outcome === 'applied' ? 'learned' : 'refused'}: reason=${outcome} cluster=${announcement.cluster_id} sender=${senderId}`,
      )
    }
    return outcome
  }

  /**
   * Sends this cluster's keys to a new neighbour immediately, so that it can verify the routes that
   * follow.
   */
  connected(nodeId: string): void {
    this.#send([nodeId])
  }

  /** Sends this cluster's keys to all neighbours, if it has any. */
  announce(): void {
    this.#lastSent = this.#currentKeys()
    this.#send(this.#deps.links.connected())
  }

  /**
   * Like `announce`, but only if the keys have changed since they were last sent. Does nothing
   * before `start`.
   */
  announceChange(): void {
    if (this.#cancelInterval !== undefined && this.#currentKeys() !== this.#lastSent)
      this.announce()
  }

  start(): void {
    if (this.#cancelInterval !== undefined) return
    this.#cancelInterval = this.#deps.timers.every(
      this.#options.announceIntervalSeconds * 1000,
      () => this.announce(),
    )
    this.announce()
  }

  stop(): void {
    this.#cancelInterval?.()
    this.#cancelInterval = undefined
  }

  snapshot() {
    return {
      announced_total: this.#announced,
      announce_failures: this.#failures,
      applied_total: this.#applied,
      refused_total: { ...this.#refused },
    }
  }

  #ownAnnouncement(): RouteKeyAnnouncement | undefined {
    const own = this.#deps.registry.keysOf(this.#options.clusterId)
    return (
      own && {
        cluster_id: this.#options.clusterId,
        ...own,
        advertised_at: this.#deps.clock.wall(),
        ttl_seconds: this.#options.ttlSeconds,
      }
    )
  }

  /**
   * Sends the keys and logs any error, so that a failure neither stops the periodic announcements
   * nor interrupts the caller.
   */
  #send(nodeIds: readonly string[], announcement = this.#ownAnnouncement()): void {
    if (announcement === undefined || nodeIds.length === 0) return
    try {
      this.#deps.links.sendTo(announcement, nodeIds)
      this.#announced++
    } catch (error) {
      this.#failures++
      this.#deps.log.error(
        'announcing the route keys failed; the next attempt follows at the regular time',
        error,
      )
    }
  }

  #currentKeys(): string {
    return JSON.stringify(this.#deps.registry.keysOf(this.#options.clusterId) ?? null)
  }

  #apply(announcement: RouteKeyAnnouncement, senderId: string): KeyAnnouncementOutcome {
    const { cluster_id: clusterId, keys } = announcement
    const sender = this.#deps.links.clusterOf(senderId)
    if (sender === undefined) return 'unknown_sender'
    if (sender !== clusterId) return 'foreign_cluster'
    if (this.#deps.clock.wall() > announcement.advertised_at + announcement.ttl_seconds)
      return 'expired'
    if (keys.length === 0) return 'no_keys'
    if (keys.length > KEYS_PER_CLUSTER_MAX) return 'oversized'
    const writer = this.#deps.registry.as('gossip')
    let refusal: KeyRefusal | undefined
    let accepted = 0
    for (const key of keys) {
      const outcome = writer.register(clusterId, key, false)
      if (outcome === 'registered') accepted++
      else refusal = outcome
    }
    if (accepted === 0) return refusal ?? 'no_keys'
    if (announcement.primary_key_id !== null)
      this.#deps.registry.setPrimary(clusterId, announcement.primary_key_id)
    this.#deps.registry.purge(clusterId)
    return 'applied'
  }
}
