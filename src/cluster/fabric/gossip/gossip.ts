/**
 * Gossip spreads typed messages. Every node forwards each message once, so that it reaches nodes
 * that have no link to its source.
 *
 * Nodes of the Python implementation maintain their catalogs this way. Nodes that sync records use
 * {@link Sync} instead, so they are sent only the entries of nodes without a versioned record. All
 * other peers are sent everything. That includes what this node learned through sync, which is
 * repeated for as long as its owner is alive.
 *
 *     const gossip = new Gossip({ env, nodeId, ..., links, catalog, diagnostics },
 *       { intervalSeconds: 5, ... })
 *     gossip.handle('link_state_update', (message, from) =>
 *       isNews(message.payload, from) ? undefined : 'keep')
 *     gossip.start()
 *     gossip.publishCatalog(delta)   // sent to every peer immediately
 *     gossip.receive(peer, message)  // for each message that arrives on a link
 *
 * A round takes messages from the outbox and sends each one to the peers that lack it (see
 * `#round`). Catalog changes do not wait for a round, but are sent to every peer immediately.
 */
import { afterAbout, type LogScope } from '../../../core/base/index.ts'
import type { OutboundObject } from '../../../core/transport/index.ts'
import {
  type CatalogDelta,
  decodeGossip,
  type GossipMessage,
  type GossipType,
  isSwimMessage,
} from '../../../core/wire/index.ts'
import { deltaSize, draftDelta } from '../catalog/delta.ts'
import { createIntake, type Intake } from '../intake.ts'
import {
  GOSSIP_STRATEGY,
  GOSSIP_TTL,
  HOLDERS_MAX,
  MAINTENANCE_INTERVAL_MS,
  OUTBOX_BYTES_MAX,
  OUTBOX_MAX,
  UPDATE_TEXT_MAX,
} from './constants.ts'
import { ownersPart, splitDelta, withRefreshedTimes } from './delta-shape.ts'
import { createFabricClock, type FabricClock } from './fabric-clock.ts'
import { createForwardFilter, type ForwardFilter } from './forward-filter.ts'
import { adaptiveMaxHops } from './hops.ts'
import { KnownNodes } from './known-nodes.ts'
import { canTravel, gossipFrame, isControl, prepareCopy } from './message.ts'
import { MessageFactory, type PayloadOf } from './message-factory.ts'
import { type Audience, createOutbox, type Outbox, type Outgoing } from './outbox.ts'
import type { GossipDeps, GossipHandler } from './ports.ts'
import { createRememberedMessages, type RememberedMessages } from './remembered-messages.ts'
import { createScheduler, dequeueBudget, type Scheduler } from './scheduler.ts'
import { CatalogSnapshots } from './snapshots.ts'
import { TargetChooser } from './target-chooser.ts'

export interface GossipOptions {
  /**
   * The base interval between gossip rounds, in seconds. The actual interval adapts to the load.
   */
  readonly intervalSeconds: number
  /** The number of peers that receive a message that not every peer needs. */
  readonly fanout: number
  /** The hop limit of an update in a small fabric. */
  readonly maxHops: number
  /** How long a catalog entry lives unless it is refreshed, in seconds. */
  readonly catalogTtlSeconds: number
}

export interface PublishOptions {
  /** The message id. By default, a new one is generated. */
  readonly id?: string
  readonly ttl?: number
  readonly maxHops?: number
}

/** The pauses before the second and third attempts to send a local update. */
const RETRY_PAUSES_MS = [20, 40]
const NO_HOLDERS: ReadonlySet<string> = new Set()

/** The cached frames of one message. Most peers receive the same frame. */
interface CopyFrames {
  whole?: OutboundObject
  /**
   * The frame for peers with `sync/1`, without the entries that they receive as records. Null if no
   * entries remain.
   */
  unversioned?: OutboundObject | null
}

export class Gossip {
  readonly #deps: GossipDeps
  readonly #options: GossipOptions
  readonly #nodeId: string
  readonly #links: GossipDeps['links']
  readonly #catalog: GossipDeps['catalog']
  readonly #log: LogScope
  #phase: 'created' | 'running' | 'stopped' = 'created'
  readonly #cancels = new Set<() => void>()
  #cancelRound: (() => void) | undefined

  readonly #intake: Intake<GossipMessage>
  readonly #handlers = new Map<GossipType, GossipHandler<never>>()
  readonly #clock: FabricClock
  readonly #messages: MessageFactory
  /**
   * Tracks which nodes have which message, so that each message is handled once and is not sent to
   * a node that already has it.
   */
  readonly #remembered: RememberedMessages
  /** Messages that wait for a round. */
  readonly #outbox: Outbox
  readonly #scheduler: Scheduler
  readonly #filter: ForwardFilter
  readonly #chooser: TargetChooser
  readonly #nodes = new KnownNodes()
  readonly #snapshots: CatalogSnapshots

  readonly #receivedByType: Record<string, number> = {}
  /** Counters, under the names by which the protocol's statistics publish them. */
  readonly #stats = {
    /**
     * The number of messages sent or forwarded. A message counts once, however many peers it went
     * to.
     */
    messages_sent: 0,
    messages_received: 0,
    /** The number of received updates that changed the catalog. */
    convergence_events: 0,
    broadcast_messages: 0,
    unicast_messages: 0,
    protocol_started: 0,
    protocol_stopped: 0,
    /** The number of copies sent, counting one for each peer that a message went to. */
    total_messages_sent: 0,
  }
  readonly #counts = {
    duplicates_received: 0,
    handler_errors: 0,
    not_delivered: 0,
    outbox_refused: 0,
    bridged_updates: 0,
    oversized_entries: 0,
  }

  constructor(deps: GossipDeps, options: GossipOptions) {
    const { catalog, diagnostics, env, links, nodeId } = deps
    this.#deps = deps
    this.#options = options
    this.#nodeId = nodeId
    this.#links = links
    this.#catalog = catalog
    this.#log = env.log.scope('fabric.gossip')
    this.#intake = createIntake<GossipMessage>({
      env,
      log: this.#log,
      noun: 'gossip',
      decode: decodeGossip,
      accept: (from, message) => this.#accept(from, message),
    })
    this.#clock = createFabricClock(nodeId)
    this.#messages = new MessageFactory(env, nodeId, this.#clock)
    this.#remembered = createRememberedMessages(env.clock)
    this.#outbox = createOutbox(OUTBOX_MAX, OUTBOX_BYTES_MAX)
    this.#scheduler = createScheduler(
      { clock: env.clock, nodeId, diagnostics },
      { interval: options.intervalSeconds, fanout: options.fanout },
    )
    this.#filter = createForwardFilter(nodeId)
    this.#chooser = new TargetChooser(env.random)
    this.#snapshots = new CatalogSnapshots(deps, {
      messages: this.#messages,
      outbox: this.#outbox,
      stats: this.#stats,
      aliveSince: (owner) => this.#aliveSince(owner),
    })
    catalog.observe(({ delta, source }) => {
      if (source.kind === 'sync' && this.#phase === 'running' && this.#hasNonSyncPeer())
        this.#bridge(delta)
    })
  }

  start(): void {
    if (this.#phase === 'running') return
    this.#phase = 'running'
    this.#stats.protocol_started++
    const { timers } = this.#deps.env
    const announceIntervalMs = (this.#options.catalogTtlSeconds / 4) * 1000
    this.#cancels.add(timers.every(MAINTENANCE_INTERVAL_MS, () => this.#maintain()))
    this.#cancels.add(timers.every(announceIntervalMs, () => this.#announceVersionedAgain()))
    this.#scheduleRound(0)
  }

  stop(): void {
    if (this.#phase !== 'running') return
    this.#phase = 'stopped'
    this.#stats.protocol_stopped++
    for (const cancel of this.#cancels) cancel()
    this.#cancels.clear()
    this.#cancelRound?.()
    this.#cancelRound = undefined
    this.#snapshots.stop()
  }

  onConnected(peer: string): void {
    this.#snapshots.request(peer)
    if (this.#phase === 'running' && this.#outbox.length > 0) this.#scheduleRound(0)
  }

  onLost(peer: string): void {
    this.#snapshots.cancel(peer)
    this.#chooser.forget(peer)
  }

  /** Drops the state kept about a node that has left permanently. */
  forget(nodeId: string): void {
    this.#clock.forget(nodeId)
    this.#nodes.forget(nodeId)
  }

  /**
   * Sets the handler for new messages of a type. If the handler throws, the error is logged and the
   * message is still forwarded.
   */
  handle<T extends GossipType>(type: T, handler: GossipHandler<T>): void {
    this.#handlers.set(type, handler as unknown as GossipHandler<never>)
  }

  /** Handles a message that arrived on a link. Does nothing after `stop`, and never throws. */
  receive(from: string, message: GossipMessage): void {
    if (this.#phase !== 'stopped') this.#intake.receive(from, message)
  }

  /**
   * Like `receive`, but for a frame that has not been decoded yet. An invalid frame is counted and
   * skipped.
   */
  receiveFrame(from: string, frame: { readonly payload?: unknown }, text: string): void {
    if (this.#phase !== 'stopped') this.#intake.receiveFrame(from, frame, text)
  }

  /** Creates a message and sends it with the next round. */
  publish<T extends GossipType>(
    type: T,
    payload: PayloadOf<T>,
    { id, maxHops = this.#maxHops(), ttl = GOSSIP_TTL }: PublishOptions = {},
  ): void {
    const message = this.#messages.create(type, payload, { id, maxHops, ttl })
    this.#enqueue(this.#outgoing(message, 'unversioned'))
  }

  /** Creates a message and sends it immediately to the given neighbours only. */
  sendTo<T extends GossipType>(type: T, payload: PayloadOf<T>, peers: readonly string[]): void {
    const { maxHops } = this.#options
    const message = this.#messages.create(type, payload, { ttl: GOSSIP_TTL, maxHops })
    this.#transmit(this.#outgoing(message, 'unversioned'), peers)
  }

  /**
   * Immediately spreads a catalog change that this node made or detected. The change must already
   * have been applied to the local catalog.
   */
  publishCatalog(delta: CatalogDelta): void {
    this.#publishCatalog(delta, 'unversioned')
  }

  /**
   * While this node's view of the fabric is incomplete, sends its list of known nodes to a few
   * peers in rotation. Neither `targetHint` nor `known` includes this node.
   */
  sendNodeSnapshots(targetHint: number, known: number): void {
    this.#snapshots.sendNodes(targetHint, known)
  }

  /** The number of catalog updates waiting to be forwarded. */
  get pendingCatalogUpdates(): number {
    return this.#outbox.catalogUpdates
  }

  // Rounds: each one selects messages and peers, and sends each peer the messages that it lacks.

  #scheduleRound(ms: number): void {
    this.#cancelRound?.()
    this.#cancelRound = afterAbout(this.#deps.env.timers, ms, () => {
      this.#cancelRound = undefined
      if (this.#scheduler.shouldGossip(this.#outbox.length)) this.#round()
      this.#scheduleRound(this.#scheduler.nextInterval(this.#outbox.length) * 1000)
    })
  }

  #round(): void {
    const peers = this.#links.connected()
    if (peers.length === 0) return
    const before = this.#outbox.length
    const batch = this.#outbox.take(dequeueBudget(peers.length, before))
    const targets = batch.some(({ message }) => isControl(message))
      ? peers
      : this.#chooser.choose(peers, this.#options.fanout)
    const copiesBefore = this.#stats.total_messages_sent
    const now = this.#deps.env.clock.wall()
    for (const item of batch) {
      const decision = this.#filter.decide(item.message, now)
      if (decision === 'forward') this.#transmit(item, targets)
      else if (this.#log.debugOn)
        this.#log.debug(
          `not forwarded ${item.message.message_type} id=${item.message.message_id} filtered=${decision}`,
        )
    }
    const copies = this.#stats.total_messages_sent - copiesBefore
    if (this.#log.debugOn)
      this.#log.debug(
        `cycle peers=${peers.length} targets=${targets.length} messages=${batch.length} copies=${copies} queue=${this.#outbox.length}`,
      )
    this.#scheduler.recordCycle(copies, before, this.#outbox.length)
  }

  /**
   * Sends a message to each of `peers` that lacks it. Returns the connected peers to which sending
   * failed.
   */
  #transmit(item: Outgoing, peers: readonly string[]): string[] {
    const { message, holders } = item
    const passed = new Set([...message.seen_by, ...message.propagation_path])
    const copy = prepareCopy(message, this.#nodeId, message.hop_count === 0 ? NO_HOLDERS : holders)
    const frames: CopyFrames = {}
    const missed: string[] = []
    let reached = 0
    for (const peer of peers) {
      if (peer === this.#nodeId || holders.has(peer) || passed.has(peer)) continue
      const frame = this.#frameFor(peer, copy, item.audience, frames)
      if (frame === null) continue
      if (this.#links.send(peer, frame)) {
        reached++
        holders.add(peer)
      } else {
        this.#counts.not_delivered++
        if (this.#links.isConnected(peer)) missed.push(peer)
      }
    }
    this.#countCopies(reached)
    if (this.#log.debugOn) {
      this.#log.debug(
        `sent ${message.message_type} id=${message.message_id} hop=${message.hop_count} copies=${reached} missed=${missed.length}`,
      )
    }
    return missed
  }

  #countCopies(reached: number): void {
    this.#stats.total_messages_sent += reached
    if (reached > 0) this.#stats.messages_sent++
    if (reached > 1) this.#stats.broadcast_messages++
    else this.#stats.unicast_messages += reached
  }

  /** Returns the frame to send to a peer, or null if the message contains nothing for that peer. */
  #frameFor(
    peer: string,
    copy: GossipMessage,
    audience: Audience,
    frames: CopyFrames,
  ): OutboundObject | null {
    const hasRecords = this.#links.has(peer, 'sync/1')
    if (hasRecords && audience === 'reference') return null
    if (hasRecords && copy.message_type === 'catalog_update') {
      if (frames.unversioned === undefined) {
        const payload = this.#unversionedPart(copy.payload)
        frames.unversioned = payload === undefined ? null : gossipFrame({ ...copy, payload })
      }
      return frames.unversioned
    }
    frames.whole ??= gossipFrame(copy)
    return frames.whole
  }

  #unversionedPart(delta: CatalogDelta): CatalogDelta | undefined {
    return ownersPart(delta, (owner) => !this.#catalog.isVersioned(owner))
  }

  #enqueue(item: Outgoing): void {
    const before = this.#outbox.length
    if (!this.#outbox.put(item)) {
      this.#counts.outbox_refused++
      return
    }
    this.#scheduler.updatePending(before, this.#outbox.length)
    // A quiet node's rounds can be further apart than a link-state update lives.
    const { message_type: type } = item.message
    if (type === 'catalog_update' || type === 'link_state_update') this.#scheduler.hurry()
    if (this.#phase === 'running') this.#scheduleRound(0)
  }

  #outgoing(message: GossipMessage, audience: Audience): Outgoing {
    return { message, holders: this.#remembered.add(message, this.#nodeId), audience }
  }

  #maxHops(): number {
    return adaptiveMaxHops(this.#options.maxHops, this.#links.connected().length)
  }

  #maintain(): void {
    this.#remembered.forgetExpired()
    this.#outbox.dropExpired(this.#deps.env.clock.wall())
    this.#clock.prune(
      (known) => this.#catalog.node(known) !== undefined || this.#links.isConnected(known),
    )
  }

  // Receiving: each message is handled once, and is queued for a round if other nodes may need it.

  #accept(from: string, message: GossipMessage): void {
    if (isSwimMessage(message)) {
      this.#deps.onSwim(from, message)
      return
    }
    const { message_id: id, message_type: type } = message
    this.#stats.messages_received++
    this.#receivedByType[type] = (this.#receivedByType[type] ?? 0) + 1
    const known = this.#remembered.holders(id)
    if (known !== undefined) {
      this.#counts.duplicates_received++
      if (this.#log.debugOn) this.#log.debug(`${received(message, from)} filtered=known_id`)
      if (known.size < HOLDERS_MAX) known.add(from)
      return
    }
    this.#clock.merge(message.vector_clock)
    const holders = this.#remembered.add(message, from)
    const isNews = this.#dispatch(from, message)
    const isForwarded = isNews && canTravel(message, this.#deps.env.clock.wall())
    if (this.#log.debugOn) {
      const kept = `kept=${isNews ? 'expired' : 'nothing_new'}`
      this.#log.debug(`${received(message, from)} ${isForwarded ? 'to be passed on' : kept}`)
    }
    if (isForwarded) this.#enqueue({ message, holders, audience: 'unversioned' })
  }

  /** Applies a message and calls its handler. Returns true if the message should be forwarded. */
  #dispatch(from: string, message: GossipMessage): boolean {
    try {
      if (message.message_type === 'catalog_update') {
        const { payload } = message
        const source = { kind: 'gossip', from } as const
        const { changed } = this.#catalog.applyDelta(payload, payload.sent_at, source)
        if (changed) this.#stats.convergence_events++
        this.#handlers.get('catalog_update')?.(message as never, from)
        return changed
      }
      this.#noteFacts(message)
      return this.#handlers.get(message.message_type)?.(message as never, from) !== 'keep'
    } catch (error) {
      this.#counts.handler_errors++
      this.#intake.complain(
        `handler ${message.message_type}`,
        from,
        `a ${message.message_type} of ${from} could not be handled`,
        error,
      )
      return message.message_type !== 'catalog_update'
    }
  }

  #noteFacts({ message_type: type, payload }: GossipMessage): void {
    switch (type) {
      case 'state_update':
        this.#nodes.state(payload)
        break
      case 'membership_update':
        this.#nodes.update(payload)
        break
      case 'config_update':
        if (this.#log.debugOn)
          this.#log.debug(`config update of ${payload.source_node}: ${payload.config_key}`)
    }
  }

  // Catalog changes are sent to every peer immediately.

  #publishCatalog(delta: CatalogDelta, audience: Audience): void {
    // Peers with `sync/1` are sent only the entries of unversioned owners. Without any link, the
    // whole message is queued, because its receivers are not known yet.
    const isForSyncPeers = this.#links.connected().length > 0 && !this.#hasNonSyncPeer()
    const wanted = isForSyncPeers ? this.#unversionedPart(delta) : delta
    if (wanted === undefined || deltaSize(wanted) === 0) return
    const refreshed = withRefreshedTimes(wanted, (owner) => this.#aliveSince(owner))
    const { parts, oversized } = splitDelta(refreshed, UPDATE_TEXT_MAX)
    this.#counts.oversized_entries += oversized.length
    for (const { kind, entry, bytes } of oversized) {
      this.#log.warn(
        `an entry of ${kind} of ${entry.node_id} is not gossiped, because its ${bytes} bytes do not fit into a frame of ${UPDATE_TEXT_MAX}`,
      )
    }
    for (const part of parts) {
      const travel = { ttl: GOSSIP_TTL, maxHops: this.#maxHops() }
      const message = this.#messages.create('catalog_update', part, travel)
      this.#sendAtOnce(this.#outgoing(message, audience), 0)
    }
  }

  /**
   * Sends a local update to every peer. Failed sends are retried a few times, after which the
   * update is queued for the next round.
   */
  #sendAtOnce(item: Outgoing, attempt: number): void {
    const peers = this.#links.connected()
    const missed = this.#transmit(item, peers)
    if (peers.length > 0 && missed.length === 0) return
    const attempts = Math.max(1, Math.min(3, Math.floor(Math.sqrt(peers.length))))
    const pauseMs = RETRY_PAUSES_MS[attempt]
    if (attempt + 1 >= attempts || pauseMs === undefined) {
      this.#enqueue(item)
      return
    }
    const cancel = this.#deps.env.timers.after(pauseMs, () => {
      this.#cancels.delete(cancel)
      this.#sendAtOnce(item, attempt + 1)
    })
    this.#cancels.add(cancel)
  }

  // The bridge to peers without `sync/1`, which are nodes of the Python implementation.

  #hasNonSyncPeer(): boolean {
    return this.#links.connectedWith('sync/1').length < this.#links.connected().length
  }

  /**
   * Announces the entries of versioned owners again to peers without `sync/1`, where they would
   * otherwise expire.
   */
  #announceVersionedAgain(): void {
    if (!this.#hasNonSyncPeer()) return
    const { clusterId, env } = this.#deps
    const draft = draftDelta()
    this.#catalog.each(({ kind, entry }) => {
      if (entry.node_id !== this.#nodeId && this.#catalog.isVersioned(entry.node_id))
        draft.add(kind, entry)
    })
    const update_id = env.random.ulid()
    this.#bridge(draft.finish({ update_id, cluster_id: clusterId, sent_at: env.clock.wall() }))
  }

  #bridge(delta: CatalogDelta): void {
    if (deltaSize(delta) === 0) return
    this.#counts.bridged_updates++
    this.#publishCatalog(delta, 'reference')
  }

  /**
   * Returns the time of a versioned owner's last heartbeat in Unix seconds, rounded down to a
   * multiple of a quarter of the TTL. Because of the rounding, nodes that announce the same owner
   * use the same timestamp, so a node that hears from all of them forwards the announcement only
   * once.
   */
  #aliveSince(owner: string): number | undefined {
    const ageMs = this.#catalog.beatAgeMs(owner)
    if (ageMs === undefined) return undefined
    const step = this.#options.catalogTtlSeconds / 4
    return Math.floor((this.#deps.env.clock.wall() - ageMs / 1000) / step) * step
  }

  // Statistics

  /** Returns the statistics in the format that the protocol defines. */
  statistics() {
    const scheduler_stats = this.#scheduler.snapshot(this.#outbox.length)
    const filter_stats = this.#filter.snapshot()
    const { gossip_cycles, last_gossip_time } = scheduler_stats
    const state_info = {
      known_nodes: this.#nodes.size,
      pending_messages: this.#outbox.length,
      recent_messages: this.#remembered.size,
      state_cache_size: this.#nodes.stateKeys,
    }
    return {
      protocol_info: {
        node_id: this.#nodeId,
        gossip_strategy: GOSSIP_STRATEGY,
        gossip_interval: this.#options.intervalSeconds,
        fanout: this.#options.fanout,
      },
      protocol_stats: {
        ...this.#stats,
        messages_filtered: filter_stats.filtered_count,
        gossip_cycles,
        /** The number of peers that were sent a snapshot. */
        anti_entropy_runs: this.#snapshots.snapshot().peers_served,
        messages_created: this.#messages.created,
      },
      scheduler_stats,
      filter_stats,
      state_info,
      convergence_status: {
        node_id: this.#nodeId,
        ...state_info,
        vector_clock: this.#clock.current,
        last_gossip_time,
        gossip_cycles,
      },
    }
  }

  snapshot() {
    return {
      ...this.statistics(),
      received_by_type: { ...this.#receivedByType },
      ...this.#counts,
      ...this.#intake.counts,
      snapshots: this.#snapshots.snapshot(),
    }
  }
}

function received({ hop_count, message_id, message_type }: GossipMessage, from: string): string {
  return `received ${message_type} id=${message_id} from=${from} hop=${hop_count}`
}
