/**
 * Gossip: typed messages that every node passes on once, so that news reaches nodes without a link
 * to its source.
 *
 * Nodes of the Python implementation keep their catalogs this way. Nodes that sync records use
 * {@link Sync} instead, so they are sent only the entries of nodes without a versioned record. All
 * others are sent everything. That includes what this node learned by sync, repeated while the
 * owner lives.
 *
 *     const gossip = new Gossip({ env, nodeId, ..., links, catalog, diagnostics },
 *       { intervalSeconds: 5, ... })
 *     gossip.handle('link_state_update', (message, from) => (isNews(message.payload,
 *       from) ? undefined : 'keep'))
 *     gossip.start()
 *     gossip.publishCatalog(delta)           // at once to every peer
 *     gossip.receive(peer, message)          // whatever a link brings
 *
 * A round takes messages from the outbox and sends each to the peers that lack it: see `#round`.
 * Changes of the catalog do not wait for a round: each is sent to every peer at once.
 */
import { afterAbout, type LogScope } from '../../base/index.ts'
import type { OutboundObject } from '../../transport/index.ts'
import {
  type CatalogDelta,
  decodeGossip,
  type GossipMessage,
  type GossipType,
  isSwimMessage,
} from '../../wire/index.ts'
import { deltaSize, draftDelta } from '../catalog/delta.ts'
import { createIntake, type Intake } from '../intake.ts'
import {
  GOSSIP_STRATEGY,
  GOSSIP_TTL,
  HOLDERS_MAX,
  MAINTENANCE_INTERVAL_MS,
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
  /** Seconds between cycles; adapts to the load. */
  readonly intervalSeconds: number
  /** Number of peers that get a message which is not for all of them. */
  readonly fanout: number
  /** Hops of an update in a small fabric. */
  readonly maxHops: number
  /** Seconds an entry of the catalog lives unless refreshed. */
  readonly catalogTtlSeconds: number
}

export interface PublishOptions {
  /** The message id; default: a new one. */
  readonly id?: string
  readonly ttl?: number
  readonly maxHops?: number
}

/** Pauses before the second and third attempt to send a local update. */
const RETRY_PAUSES_MS = [20, 40]
const NOBODY: ReadonlySet<string> = new Set()

/** The frames of one message: most peers get the same. */
interface CopyFrames {
  whole?: OutboundObject
  /** Without the entries that peers with `sync/1` get as records; null when nothing is left. */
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
  /** Which nodes have which message: each is handled once, and goes to no node that has it. */
  readonly #remembered: RememberedMessages
  /** Messages that wait for a round. */
  readonly #outbox: Outbox
  readonly #scheduler: Scheduler
  readonly #filter: ForwardFilter
  readonly #chooser: TargetChooser
  readonly #nodes = new KnownNodes()
  readonly #snapshots: CatalogSnapshots

  readonly #receivedByType: Record<string, number> = {}
  /** As they are published. */
  readonly #stats = {
    /** Messages passed on or sent, each counted once for all peers. */
    messages_sent: 0,
    messages_received: 0,
    /** Received updates that changed the catalog. */
    convergence_events: 0,
    broadcast_messages: 0,
    unicast_messages: 0,
    protocol_started: 0,
    protocol_stopped: 0,
    /** Copies: one for each peer a message went to. */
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
    this.#outbox = createOutbox(OUTBOX_MAX)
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
      if (source.kind === 'sync' && this.#phase === 'running' && this.#hasReferencePeer())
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

  /** A node left for good: its remembered state is dropped. */
  forget(nodeId: string): void {
    this.#clock.forget(nodeId)
    this.#nodes.forget(nodeId)
  }

  /**
   * Sets the handler for new messages of a type. An error it throws is logged, and the message is
   * passed on.
   */
  handle<T extends GossipType>(type: T, handler: GossipHandler<T>): void {
    this.#handlers.set(type, handler as unknown as GossipHandler<never>)
  }

  /** A message from a link; ignored after the stop. Never throws. */
  receive(from: string, message: GossipMessage): void {
    if (this.#phase !== 'stopped') this.#intake.receive(from, message)
  }

  /** The same for a frame that was not read yet; an invalid one is counted and skipped. */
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

  /** Creates a message and sends it at once to these neighbours, and to no others. */
  sendTo<T extends GossipType>(type: T, payload: PayloadOf<T>, peers: readonly string[]): void {
    const { maxHops } = this.#options
    const message = this.#messages.create(type, payload, { ttl: GOSSIP_TTL, maxHops })
    this.#transmit(this.#outgoing(message, 'unversioned'), peers)
  }

  /**
   * Spreads a change of the catalog that this node made or found, at once. It must have been
   * applied here already.
   */
  publishCatalog(delta: CatalogDelta): void {
    this.#publishCatalog(delta, 'unversioned')
  }

  /**
   * Sends the list of known nodes to a few peers in turn, while nodes are missing. Both numbers
   * without this node.
   */
  sendNodeSnapshots(targetHint: number, known: number): void {
    this.#snapshots.sendNodes(targetHint, known)
  }

  /** Catalog updates that wait to be passed on. */
  get pendingCatalogUpdates(): number {
    return this.#outbox.catalogUpdates
  }

  // A round: choose messages and peers, and send each peer what it lacks.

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
   * Sends copies to those `peers` that lack the message; returns those that could not be reached.
   */
  #transmit(item: Outgoing, peers: readonly string[]): string[] {
    const { message, holders } = item
    const passed = new Set([...message.seen_by, ...message.propagation_path])
    const copy = prepareCopy(message, this.#nodeId, message.hop_count === 0 ? NOBODY : holders)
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

  /** @returns null when there is nothing in the message for this peer */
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
    if (item.message.message_type === 'catalog_update') this.#scheduler.hurry()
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

  // Receiving: each message is handled once, and waits for a round if other nodes may need it.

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

  /** Returns whether the message is passed on. */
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

  // Changes of the catalog go to every peer at once.

  #publishCatalog(delta: CatalogDelta, audience: Audience): void {
    // Peers with `sync/1` get unversioned owners only. Without a link the message waits, since its
    // receivers are not known yet.
    const isForSyncPeers = this.#links.connected().length > 0 && !this.#hasReferencePeer()
    const wanted = isForSyncPeers ? this.#unversionedPart(delta) : delta
    if (wanted === undefined || deltaSize(wanted) === 0) return
    const refreshed = withRefreshedTimes(wanted, (owner) => this.#aliveSince(owner))
    const { parts, oversized } = splitDelta(refreshed, UPDATE_TEXT_MAX)
    this.#counts.oversized_entries += oversized.length
    for (const { kind, entry, bytes } of oversized) {
      this.#log.warn(
        `an entry of ${kind} of ${entry.node_id} is not spread: its ${bytes} bytes do not fit into a frame of ${UPDATE_TEXT_MAX}`,
      )
    }
    for (const part of parts) {
      const travel = { ttl: GOSSIP_TTL, maxHops: this.#maxHops() }
      const message = this.#messages.create('catalog_update', part, travel)
      this.#sendAtOnce(this.#outgoing(message, audience), 0)
    }
  }

  /**
   * Sends a local update to every peer. Failed copies are repeated a few times, and then wait for
   * the next round.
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

  // The bridge to peers without `sync/1`: nodes of the Python implementation.

  #hasReferencePeer(): boolean {
    return this.#links.connectedWith('sync/1').length < this.#links.connected().length
  }

  /** At those peers, entries stay alive only if they are announced again. */
  #announceVersionedAgain(): void {
    if (!this.#hasReferencePeer()) return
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
   * Unix seconds of the last sign of life of a versioned owner, rounded down to quarters of the
   * lifetime. Several nodes that announce the same owner then give the same time, and a node that
   * receives it from all of them passes it on once.
   */
  #aliveSince(owner: string): number | undefined {
    const ageMs = this.#catalog.beatAgeMs(owner)
    if (ageMs === undefined) return undefined
    const step = this.#options.catalogTtlSeconds / 4
    return Math.floor((this.#deps.env.clock.wall() - ageMs / 1000) / step) * step
  }

  // Statistics

  /** In the protocol's format. */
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
        /** Peers that were sent a snapshot. */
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
