/**
 * Sends snapshots of the catalog to individual peers. A peer is sent the whole catalog when it
 * connects, and the list of nodes while this node's view of the fabric is incomplete.
 *
 * A snapshot consists of one or more `catalog_update` messages that are not forwarded. Requests are
 * batched, so peers that are waiting at the same time receive the same snapshot. Peers that sync
 * records receive only the entries of nodes without a versioned record.
 */
import type { LogScope } from '../../../core/base/index.ts'
import type { OutboundObject } from '../../../core/transport/index.ts'
import { type CatalogDelta, textBytes } from '../../../core/wire/index.ts'
import { type DeltaHeader, draftDelta } from '../catalog/delta.ts'
import { SNAPSHOT_BATCH_MAX, SNAPSHOT_TEXT_MAX } from './constants.ts'
import { splitDelta, withRefreshedTimes } from './delta-shape.ts'
import { gossipFrame } from './message.ts'
import type { MessageFactory } from './message-factory.ts'
import type { Outbox } from './outbox.ts'
import type { GossipDeps } from './ports.ts'

export interface SnapshotParts {
  readonly messages: MessageFactory
  readonly outbox: Pick<Outbox, 'catalogUpdates'>
  /** The counters shared with the rest of gossip. */
  readonly stats: Record<'messages_sent' | 'unicast_messages' | 'total_messages_sent', number>
  readonly aliveSince: (nodeId: string) => number | undefined
}

type SnapshotKind = 'snapshot' | 'node-snapshot'

export class CatalogSnapshots {
  readonly #deps: GossipDeps
  readonly #parts: SnapshotParts
  readonly #log: LogScope
  /** Peers that get the whole catalog with the next flush. */
  readonly #waiting = new Set<string>()
  #cancelFlush: (() => void) | undefined
  #flushes = 0
  /** The index of the next peer in the rotation that is sent the list of nodes. */
  #cursor = 0
  readonly #counts = {
    requested: 0,
    peers_served: 0,
    frames_sent: 0,
    /** The number of peers that disconnected or could not be sent the whole snapshot. */
    failed: 0,
    /** The number of entries omitted because they were too large for any frame. */
    oversized_entries: 0,
  }

  constructor(deps: GossipDeps, parts: SnapshotParts) {
    this.#deps = deps
    this.#parts = parts
    this.#log = deps.env.log.scope('fabric.gossip')
  }

  /** Schedules a snapshot of the whole catalog for a peer. */
  request(peer: string): void {
    this.#counts.requested++
    this.#waiting.add(peer)
    this.#cancelFlush ??= this.#deps.env.timers.after(0, () => this.#flush())
  }

  cancel(peer: string): void {
    this.#waiting.delete(peer)
  }

  /**
   * While this node knows fewer nodes than expected, sends the catalog's node descriptors to the
   * next few peers in rotation.
   * @param targetHint The estimated number of other nodes in the fabric.
   * @param known The number of other nodes that this node knows.
   */
  sendNodes(targetHint: number, known: number): void {
    const gap = targetHint - known
    const peers = this.#deps.links.connected().filter((peer) => peer !== this.#deps.nodeId)
    if (targetHint <= 0 || gap <= 0 || peers.length === 0) return
    const backlog = this.#parts.outbox.catalogUpdates / peers.length
    if (backlog > nodeSnapshotBacklogMax(targetHint, gap)) return
    const batch = Math.min(peers.length, Math.max(1, Math.floor(Math.sqrt(targetHint))))
    const chosen = Array.from(
      { length: batch },
      (_, i) => peers[(this.#cursor + i) % peers.length] as string,
    )
    this.#cursor = (this.#cursor + batch) % peers.length
    this.#send(chosen, 'node-snapshot')
  }

  stop(): void {
    this.#cancelFlush?.()
    this.#cancelFlush = undefined
    this.#waiting.clear()
  }

  snapshot() {
    return { ...this.#counts, waiting: this.#waiting.size, flushes: this.#flushes }
  }

  #flush(): void {
    const { diagnostics, env, nodeName } = this.#deps
    this.#cancelFlush = undefined
    const batch = [...this.#waiting].sort().slice(0, SNAPSHOT_BATCH_MAX)
    if (batch.length === 0) return
    for (const peer of batch) this.#waiting.delete(peer)
    this.#flushes++
    this.#send(batch, 'snapshot')
    if (diagnostics.enabled('catalog_snapshot')) {
      diagnostics.line(
        'catalog_snapshot',
        `[DIAG_CATALOG_SNAPSHOT] action=flush node=${nodeName} batch_index=${this.#flushes} peers_in_batch=${batch.length} ` +
          `pending_after_pop=${this.#waiting.size} enqueued_events=${this.#counts.requested} peers_flushed_total=${this.#counts.peers_served}`,
      )
    }
    if (this.#waiting.size > 0) this.#cancelFlush = env.timers.after(0, () => this.#flush())
  }

  /**
   * Sends a snapshot to several peers. Peers with the same sync support and the same size limit
   * share their frames, which are built on first use.
   */
  #send(peers: readonly string[], what: SnapshotKind): void {
    const { catalog, clusterId, env, links } = this.#deps
    const head = {
      update_id: `${CATALOG_UPDATE_PREFIX[what]}:${env.random.ulid()}`,
      cluster_id: clusterId,
      sent_at: env.clock.wall(),
    }
    const whole = lazily(() => {
      const all = this.#draft(what, head)
      return all && withRefreshedTimes(all, this.#parts.aliveSince)
    })
    const unversioned = lazily(() =>
      this.#draft(what, head, (nodeId) => !catalog.isVersioned(nodeId)),
    )
    const envelopeBytes = lazily(() => this.#parts.messages.envelopeBytes())
    const frames = new Map<string, readonly OutboundObject[]>()
    for (const peer of peers) {
      const hasRecords = links.has(peer, 'sync/1')
      const delta = hasRecords ? unversioned() : whole()
      if (delta === undefined) continue
      const bytesMax = Math.min(links.frameBytesMax(peer), SNAPSHOT_TEXT_MAX) - envelopeBytes()
      const sameAs = `${hasRecords} ${bytesMax}`
      let parts = frames.get(sameAs)
      if (parts === undefined) {
        parts = this.#framesOf(delta, bytesMax, what)
        frames.set(sameAs, parts)
      }
      this.#serve(peer, parts, delta)
    }
  }

  #draft(
    what: SnapshotKind,
    head: DeltaHeader,
    isWanted?: (nodeId: string) => boolean,
  ): CatalogDelta | undefined {
    const draft = draftDelta()
    this.#deps.catalog.each(({ kind, entry }) => {
      if (what === 'snapshot' || kind === 'nodes') draft.add(kind, entry)
    }, isWanted)
    return draft.isEmpty ? undefined : draft.finish(head)
  }

  #framesOf(delta: CatalogDelta, bytesMax: number, what: SnapshotKind): readonly OutboundObject[] {
    const { env, nodeId } = this.#deps
    const { messages, stats } = this.#parts
    const { parts, oversized } = splitDelta(delta, bytesMax)
    this.#counts.oversized_entries += oversized.length
    for (const { kind, entry, bytes } of oversized) {
      this.#log.warn(
        `an entry of ${kind} of ${entry.node_id} is not sent: its ${bytes} bytes do not fit into a frame of ${bytesMax}`,
      )
    }
    return parts.map((part) => {
      stats.messages_sent++
      const id = `${nodeId}:${what}:${env.random.ulid()}`
      return gossipFrame(messages.create('catalog_update', part, { id, ttl: 0, maxHops: 0 }))
    })
  }

  #serve(peer: string, frames: readonly OutboundObject[], delta: CatalogDelta): void {
    const { diagnostics, links, nodeName } = this.#deps
    const failedAt = frames.findIndex((frame) => !links.send(peer, frame))
    const sent = failedAt === -1 ? frames.length : failedAt
    this.#counts.frames_sent += sent
    if (sent < frames.length) this.#counts.failed++
    else this.#counts.peers_served++
    this.#parts.stats.unicast_messages += sent
    this.#parts.stats.total_messages_sent += sent
    if (!diagnostics.enabled('catalog_snapshot')) return
    const { functions, topics, queues, caches, cache_profiles, nodes } = delta
    diagnostics.line(
      'catalog_snapshot',
      `[DIAG_CATALOG_SNAPSHOT] action=send node=${nodeName} peer=${peer} functions=${functions.length} topics=${topics.length} ` +
        `queues=${queues.length} caches=${caches.length} cache_profiles=${cache_profiles.length} nodes=${nodes.length} ` +
        `payload_bytes=${frames.slice(0, sent).reduce((sum, frame) => sum + textBytes(frame.text), 0)}`,
    )
  }
}

const CATALOG_UPDATE_PREFIX = { snapshot: 'catalog-snapshot', 'node-snapshot': 'node-snapshot' }

/** Returns the backlog of catalog updates per peer above which no node lists are sent. */
function nodeSnapshotBacklogMax(targetHint: number, gap: number): number {
  const base = Math.max(2, Math.sqrt(targetHint))
  return base + Math.min(Math.sqrt(gap), base)
}

function lazily<T>(make: () => T): () => T {
  let made: { readonly value: T } | undefined
  return () => {
    made ??= { value: make() }
    return made.value
  }
}
