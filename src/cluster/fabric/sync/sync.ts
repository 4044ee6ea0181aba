/**
 * Sync keeps the catalogs of nodes equal by comparing and fetching records instead of flooding
 * updates.
 *
 * Every node owns one record, whose state is identified by a stamp (epoch, version, beat). New
 * stamps spread as rumors to a few random peers, and a node that lacks the state named by a stamp
 * fetches it once (lazy push: Karp et al., Randomized Rumor Spreading, FOCS 2000; Plumtree, SRDS
 * 2007). Whatever the rumors miss is found by comparing digests with one peer after another
 * (anti-entropy: Demers et al., PODC 1987). A change costs each node O(log N) messages and is
 * transferred to it about once. Equal catalogs cost one digest per interval.
 *
 *     const sync = new Sync({ env, nodeId, links, catalog },
 *       { intervalSeconds: 5, leaseSeconds: 120 })
 *     sync.start()
 *     sync.onConnected(peer)       // once the peer's STATUS has arrived
 *     sync.receive(peer, message)  // for each message that arrives on its link
 */
import type { Cancel, Env, LogScope } from '../../../core/base/index.ts'
import {
  decodeSync,
  SYNC_ITEMS_MAX,
  type SyncMessage,
  type SyncMessageOf,
  type SyncStamp,
  type SyncState,
  type SyncWish,
} from '../../../core/wire/index.ts'
import type { Catalog, StampVerdict } from '../catalog/catalog-api.ts'
import type { OwnerStamp, OwnerUpdate } from '../catalog/owner-record.ts'
import { createIntake, type Intake } from '../intake.ts'
import type { MeshLinks } from '../peers/links.ts'
import { alikeCount, createModels, type Models, restored } from './alike.ts'
import { Barrier } from './barrier.ts'
import { Comparison } from './comparison.ts'
import {
  FLUSH_INTERVAL_MS,
  ROUND_MS_MAX,
  SPARED_PER_COPY,
  STAMPS_PER_MESSAGE_MAX,
} from './constants.ts'
import { chooseTargets, fanoutOf, linkRanks } from './fanout.ts'
import { createPiggyback, type Piggyback } from './piggyback.ts'
import { Requests } from './requests.ts'
import { createRumors, type Rumor, type Rumors } from './rumors.ts'
import { SyncSender, zeroOfEachKind } from './sender.ts'
import { isNewer, withReport } from './stamps.ts'

export interface SyncDeps {
  readonly env: Env
  readonly nodeId: string
  readonly links: MeshLinks
  /**
   * Returns the linked nodes that are sent only this node's own record. If it is absent, there are
   * none.
   */
  readonly uplinks?: () => readonly string[]
  readonly catalog: Catalog
  /** Called when a peer still has the record of a node that this node considers gone. */
  readonly onUnwanted?: (peer: string, owner: string) => void
  /** Called when a record does not fit into the largest frame that a peer's link carries. */
  readonly onTooLarge?: (peer: string) => void
  /** Commits this node's pending changes to its own record, just before the record is sent. */
  readonly commitOwn?: () => void
}

export interface SyncOptions {
  /** Seconds between two comparisons with a peer. */
  readonly intervalSeconds: number
  /**
   * How long a record lives after its owner's last heartbeat, in seconds. After half of that time,
   * other nodes are asked about the record.
   */
  readonly leaseSeconds: number
  /**
   * The minimum time between two flushes of rumors, in milliseconds. Defaults to
   * {@link FLUSH_INTERVAL_MS}.
   */
  readonly flushIntervalMs?: number
}

export class Sync {
  readonly #deps: SyncDeps
  readonly #catalog: Catalog
  readonly #nodeId: string
  readonly #log: LogScope
  readonly #intervalMs: number
  readonly #roundMs: number
  readonly #flushIntervalMs: number
  #phase: 'created' | 'running' | 'stopped' = 'created'
  readonly #cancels: Cancel[] = []

  readonly #intake: Intake<SyncMessage>
  readonly #sender: SyncSender
  /** Stamps to pass on at the next flush. */
  readonly #rumors: Rumors
  readonly #requests: Requests
  readonly #models: Models
  readonly #comparison: Comparison
  readonly #piggyback: Piggyback
  readonly #barrier: Barrier

  #cancelFlush: Cancel | undefined
  #flushedMs = Number.NEGATIVE_INFINITY
  /**
   * The number of peers that are sent each rumor. It grows with the logarithm of the fabric's size.
   */
  #fanout = fanoutOf(1)
  /** The latest stamp of this node's own record that was sent to other nodes. */
  #sentOwn: OwnerStamp | undefined
  #epochSentMs = Number.NEGATIVE_INFINITY
  /**
   * For each linked node, the latest stamp of this node's own record up to which it was sent every
   * change.
   */
  readonly #sentTo = new Map<string, OwnerStamp>()

  readonly #receivedByKind = zeroOfEachKind()
  readonly #counts = {
    entries_received: 0,
    /** The number of received entries that were already known. */
    entries_duplicate: 0,
    records_received: 0,
    rounds: 0,
    flushes: 0,
    /**
     * The number of times that this node raised its epoch because another node held a record of it
     * that this process did not write.
     */
    refutations: 0,
    gaps: 0,
    stamps_unwanted: 0,
    handler_errors: 0,
  }

  constructor(deps: SyncDeps, options: SyncOptions) {
    const { catalog, env, links, nodeId } = deps
    this.#deps = deps
    this.#catalog = catalog
    this.#nodeId = nodeId
    this.#log = env.log.scope('fabric.sync')
    this.#intervalMs = options.intervalSeconds * 1000
    this.#roundMs = Math.min(this.#intervalMs, ROUND_MS_MAX)
    this.#flushIntervalMs = options.flushIntervalMs ?? FLUSH_INTERVAL_MS
    this.#intake = createIntake<SyncMessage>({
      env,
      log: this.#log,
      noun: 'sync',
      decode: decodeSync,
      accept: (from, message) => this.#accept(from, message),
    })
    this.#sender = new SyncSender(links, catalog, deps.onTooLarge)
    this.#rumors = createRumors(env.clock)
    this.#requests = new Requests(env, ({ epoch, nodeId: owner, peer }) =>
      this.#sendRequest(peer, [this.#requestFor(owner, epoch)]),
    )
    this.#models = createModels(catalog)
    this.#comparison = new Comparison({
      env,
      nodeId,
      links,
      catalog,
      sender: this.#sender,
      overdueMs: (options.leaseSeconds * 1000) / 2,
      receiveStamps: (from, stamps) => this.#receiveStamps(from, stamps, true),
    })
    this.#piggyback = createPiggyback({
      clock: env.clock,
      links,
      rumors: this.#rumors,
      comparison: this.#comparison,
      fanout: () => this.#fanout,
      sendBeats: (peer, owners) => {
        const stamps = owners.flatMap((owner) => catalog.ownerStamp(owner) ?? [])
        this.#sender.sendOwnerStamps(peer, stamps)
      },
    })
    this.#barrier = new Barrier({
      env,
      peers: () => this.#withUplinks(this.#peers()),
      ask: (peer) => this.#sendAndRequest(peer),
    })
    catalog.observe(({ source }) => {
      this.#comparison.catalogChanged()
      if (source.kind === 'local') this.#flushIfUrgent()
    })
  }

  start(): void {
    if (this.#phase === 'running') return
    this.#phase = 'running'
    // Start at a random offset, so that the nodes of a fabric do not all act at the same moment.
    this.#repeat(this.#roundMs, () => this.#round())
    this.#repeat(this.#intervalMs, () => this.#comparison.next(this.#piggyback.isFrequent()))
    for (const peer of this.#peers()) this.#comparison.meet(peer)
    this.#flushIfUrgent()
  }

  stop(): void {
    this.#phase = 'stopped'
    for (const cancel of this.#cancels) cancel()
    this.#cancels.length = 0
    this.#cancelFlush?.()
    this.#cancelFlush = undefined
    this.#requests.clear()
    this.#barrier.close()
    this.#rumors.clear()
  }

  #repeat(periodMs: number, run: () => void): void {
    const { random, timers } = this.#deps.env
    this.#cancels.push(
      timers.after(random.next() * periodMs, () => {
        run()
        this.#cancels.push(timers.every(periodMs, run))
      }),
    )
  }

  /** Call this when the extensions of the peer are known. */
  onConnected(peer: string): void {
    if (this.#phase === 'running' && this.#deps.links.has(peer, 'sync/1'))
      this.#comparison.meet(peer)
  }

  onLost(peer: string): void {
    this.#requests.lost(peer)
    this.#sentTo.delete(peer)
    this.#barrier.lost(peer)
  }

  /** Handles a message that arrived on a link. Does nothing after `stop`, and never throws. */
  receive(from: string, message: SyncMessage): void {
    if (this.#phase !== 'stopped') this.#intake.receive(from, message)
  }

  /**
   * Like `receive`, but for a frame that has not been decoded yet. An invalid frame is counted and
   * skipped.
   */
  receiveFrame(from: string, frame: { readonly payload?: unknown }, text: string): void {
    if (this.#phase !== 'stopped') this.#intake.receiveFrame(from, frame, text)
  }

  /**
   * Returns a promise that resolves when this node and the linked nodes have each other's
   * announcements, or when the wait for their replies times out. Returns undefined if no node is
   * linked or sync is not running.
   * @param isAwaited Selects the peers whose replies are awaited for seconds instead of a moment.
   */
  barrier(isAwaited?: (peer: string) => boolean): Promise<void> | undefined {
    return this.#phase === 'running' ? this.#barrier.wait(isAwaited) : undefined
  }

  /**
   * Call this before sending any other frame to a peer, so that the messages waiting to be
   * piggybacked go first. See piggyback.ts.
   */
  sendWaiting(peer: string): void {
    if (this.#phase === 'running') this.#piggyback.sendWaiting(peer)
  }

  /**
   * Sends the stamp of this node's own record to the given peers as a heartbeat. They then request
   * whatever they lack.
   */
  sendHeartbeat(peers: readonly string[]): void {
    const own = this.#catalog.ownerStamp(this.#nodeId)
    if (this.#phase !== 'running' || own === undefined) return
    this.#sender.sendToAll(peers, { kind: 'have', items: [withReport(this.#catalog, own)] })
  }

  snapshot() {
    return {
      messages_sent: { ...this.#sender.sentByKind },
      messages_received: { ...this.#receivedByKind },
      ...this.#sender.counts,
      ...this.#counts,
      ...this.#comparison.counts,
      ...this.#intake.counts,
      /** The number of requested records that have not arrived yet. */
      in_flight: this.#requests.size,
      request_timeouts: this.#requests.timeouts,
      /** The number of records with a rumor waiting to be sent. */
      rumors_waiting: this.#rumors.size,
      fanout: this.#fanout,
    }
  }

  // Rounds: urgent rumors are sent immediately, and all others with the next round.

  #round(): void {
    this.#counts.rounds++
    this.#models.clear()
    this.#fanout = fanoutOf(this.#comparison.recordsCount())
    const own = this.#catalog.ownerStamp(this.#nodeId)
    const sent = this.#sentOwn
    if (own !== undefined && sent?.epoch === own.epoch && own.beat > sent.beat) {
      this.#sentOwn = { ...sent, beat: own.beat }
      this.#rumors.note(this.#nodeId, undefined, false)
    }
    if (this.#rumors.hasWaited(this.#piggyback.beatWaitMs()) || this.#unsentOwn() !== undefined)
      this.#flush()
  }

  #flushIfUrgent(): void {
    if (this.#phase !== 'running') return
    if (!this.#rumors.hasUrgent && this.#unsentOwn() === undefined) return
    const { clock, timers } = this.#deps.env
    const dueMs = this.#flushedMs + this.#flushIntervalMs
    this.#cancelFlush ??= timers.after(Math.max(0, dueMs - clock.monotonic()), () => this.#flush())
  }

  /**
   * Returns the stamp of this node's own record if its content has not been sent yet. A new epoch
   * is sent at most once every `ROUND_MS_MAX`, so that a node that must raise its epoch repeatedly
   * does not flood the fabric.
   */
  #unsentOwn(): OwnerStamp | undefined {
    const stamp = this.#catalog.ownerStamp(this.#nodeId)
    const sent = this.#sentOwn
    if (stamp === undefined) return undefined
    if (stamp.epoch === sent?.epoch) return stamp.version > sent.version ? stamp : undefined
    const sinceMs = this.#deps.env.clock.monotonic() - this.#epochSentMs
    return sinceMs >= ROUND_MS_MAX ? stamp : undefined
  }

  /** Sends the unsent changes of this node's own record, and the waiting rumors. */
  #flush(): void {
    const { env, links } = this.#deps
    this.#cancelFlush?.()
    this.#cancelFlush = undefined
    this.#flushedMs = env.clock.monotonic()
    this.#counts.flushes++
    const peers = this.#peers()
    const targets = chooseTargets(
      peers,
      this.#fanout,
      (peer) => links.clusterOf(peer),
      linkRanks(this.#nodeId, env.clock.wall()),
    )
    const rumors = this.#rumors.take()
    const own = this.#unsentOwn()
    if (own !== undefined) {
      rumors.delete(this.#nodeId)
      this.#sendOwn(own, this.#withUplinks(targets))
    }
    if (rumors.size > 0 && targets.length > 0)
      this.#sendRumors(rumors, targets, peers.length > this.#fanout)
  }

  /**
   * Sends this node's own changes. No other node can have them yet, so the content is sent right
   * away instead of just the stamp.
   */
  #sendOwn(stamp: OwnerStamp, targets: readonly string[]): void {
    const update = this.#catalog.ownerState(this.#nodeId, this.#sentOwn)
    if (stamp.epoch !== this.#sentOwn?.epoch) this.#epochSentMs = this.#deps.env.clock.monotonic()
    this.#sentOwn = stamp
    if (update !== undefined) this.#sender.sendRecords(targets, [update])
  }

  /**
   * Sends each target the rumors that it lacks.
   * @param isChoice True if the targets were chosen from a larger number of peers.
   */
  #sendRumors(
    rumors: ReadonlyMap<string, Rumor>,
    targets: readonly string[],
    isChoice: boolean,
  ): void {
    const items: {
      readonly stamp: SyncStamp
      readonly knownTo: ReadonlySet<string>
      readonly from: number
    }[] = []
    for (const [owner, { isBeat, knownTo }] of rumors) {
      const stamp = this.#catalog.ownerStamp(owner)
      if (stamp === undefined) continue
      // Only the first targets are skipped. The extra targets for other clusters come last and are
      // never skipped.
      const spared = isBeat && isChoice ? SPARED_PER_COPY * (knownTo.size - 1) : 0
      const from = Math.min(this.#fanout, spared)
      items.push({ stamp: withReport(this.#catalog, stamp), knownTo, from })
    }
    for (const [at, target] of targets.entries()) {
      const lacking = items.filter(
        ({ from, knownTo, stamp }) =>
          at >= from && stamp.node_id !== target && !knownTo.has(target),
      )
      this.#sender.sendStamps(
        target,
        lacking.map(({ stamp }) => stamp),
      )
    }
  }

  #peers(): readonly string[] {
    return this.#deps.links.connectedWith('sync/1')
  }

  #withUplinks(peers: readonly string[]): readonly string[] {
    const uplinks = this.#deps.uplinks?.() ?? []
    return uplinks.length === 0 ? peers : [...peers, ...uplinks]
  }

  // Receiving

  #accept(from: string, message: SyncMessage): void {
    this.#receivedByKind[message.kind]++
    const epochBefore = this.#catalog.local.epoch
    try {
      this.#dispatch(from, message)
    } catch (error) {
      this.#counts.handler_errors++
      this.#intake.complain(
        `handler ${message.kind}`,
        from,
        `a ${message.kind} of ${from} could not be handled`,
        error,
      )
    }
    if (this.#catalog.local.epoch !== epochBefore) {
      this.#counts.refutations++
      this.#intake.complain(
        'refuted',
        from,
        `${from} holds a record of this node that this process did not write: it is replaced`,
      )
    }
    this.#flushIfUrgent()
  }

  #dispatch(from: string, message: SyncMessage): void {
    switch (message.kind) {
      case 'have':
        this.#receiveStamps(from, message.items, false)
        break
      case 'want':
        this.#answerRequest(from, message)
        break
      case 'state':
        this.#receiveRecords(from, message)
        break
      case 'digest':
        this.#comparison.onDigest(from, message)
        break
      case 'buckets':
        this.#comparison.onBuckets(from, message.hashes)
        break
      case 'items':
        this.#comparison.onItems(from, message)
        break
    }
  }

  /**
   * Handles a peer's stamps and requests the records that this node lacks. During a comparison, the
   * peer is also sent the stamps that are newer on this node.
   */
  #receiveStamps(from: string, stamps: readonly SyncStamp[], isComparison: boolean): void {
    const wanted: SyncWish[] = []
    const newer: OwnerStamp[] = []
    for (const stamp of stamps) {
      const { age_ms, epoch, node_id: owner } = stamp
      const verdict = this.#catalog.judge(stamp, age_ms)
      if (verdict === 'content') {
        this.#noteBeat(stamp)
        if (this.#requests.add(stamp, from)) wanted.push(this.#requestFor(owner, epoch))
      } else if (verdict === 'beat') {
        if (this.#noteBeat(stamp)) this.#rumors.note(owner, from, false)
      } else {
        const ours = this.#answerTo(from, stamp, verdict, isComparison)
        if (ours !== undefined) newer.push(ours)
      }
    }
    this.#request(from, wanted)
    this.#sender.sendOwnerStamps(from, newer)
  }

  #noteBeat({ age_ms, beat, epoch, node_id, report }: SyncStamp): boolean {
    return this.#catalog.heardBeat(node_id, epoch, beat, age_ms, report)
  }

  /**
   * Handles a stamp that brings nothing new. Returns the stamp to reply with if the sender is
   * behind.
   */
  #answerTo(
    from: string,
    stamp: SyncStamp,
    verdict: Exclude<StampVerdict, 'content' | 'beat'>,
    isComparison: boolean,
  ): OwnerStamp | undefined {
    const { epoch, node_id: owner } = stamp
    if (verdict === 'unwanted') {
      this.#counts.stamps_unwanted++
      if (owner === from) return this.#catalog.counterStamp(stamp)
      this.#deps.onUnwanted?.(from, owner)
      return undefined
    }
    if (verdict === 'known') {
      this.#rumors.knownTo(owner, from)
      if (stamp.report !== undefined) this.#noteBeat(stamp)
      if (!isComparison) return undefined
    }
    const ours = this.#catalog.counterStamp(stamp)
    if (ours === undefined) return undefined
    // A delayed rumor needs no reply, but a stamp from an owner's earlier process does.
    const isLacking =
      verdict === 'known' ? isNewer(ours, stamp) : isComparison || epoch < ours.epoch
    return isLacking ? ours : undefined
  }

  #receiveRecords(from: string, { model, owners }: SyncMessageOf<'state'>): void {
    const incomplete: SyncWish[] = []
    const unreadable: SyncWish[] = []
    // Ignore the model if the references would expand to more entries than a message may list in
    // full.
    const named =
      owners.reduce((sum, state) => sum + alikeCount(state), 0) > SYNC_ITEMS_MAX ? undefined : model
    for (const sent of owners) {
      const { epoch, node_id: owner } = sent
      const state = restored(sent, named, () => this.#models.of(from))
      if (state === undefined) unreadable.push(this.#requestFor(owner, epoch))
      else if (this.#applyRecord(from, state)) incomplete.push(this.#requestFor(owner, epoch))
    }
    this.#request(from, incomplete)
    // The sender's own record has changed since this node asked, so request these records again
    // without a model.
    if (unreadable.length > 0) this.#sender.send(from, { kind: 'want', owners: unreadable })
    for (const state of owners) this.#barrier.answered(from, state)
  }

  /**
   * Applies a received record.
   * @returns True if earlier changes are missing and must be requested.
   */
  #applyRecord(from: string, state: SyncState): boolean {
    const { node_id: owner, epoch, version } = state
    const held = this.#catalog.ownerStamp(owner)
    this.#countEntries(state, held)
    const { refused } = this.#catalog.applyOwner(state as OwnerUpdate, { kind: 'sync', from })
    if (this.#log.debugOn) {
      const why =
        refused.length === 0 ? '' : ` refused=${refused.map(({ reason }) => reason).join(',')}`
      this.#log.debug(
        `record received owner=${owner} from=${from} epoch=${epoch} version=${version} held=${held?.version ?? '-'}${why}`,
      )
    }
    if (owner === this.#nodeId) return false
    if (refused.some(({ kind, reason }) => kind === 'owner' && reason === 'gap')) {
      this.#counts.gaps++
      return this.#requests.add({ node_id: owner, epoch, version, beat: state.beat }, from)
    }
    const now = this.#catalog.ownerStamp(owner)
    this.#requests.arrived(owner, from, now?.epoch ?? epoch, now?.version ?? version)
    if (now !== undefined) this.#passOn(from, state, held, now)
    return false
  }

  /**
   * Queues a rumor if a received record changed the stored state.
   * @param held The record's stamp before `state` was applied.
   * @param now The record's stamp afterwards.
   */
  #passOn(from: string, state: SyncState, held: OwnerStamp | undefined, now: OwnerStamp): void {
    const isUnfinished = state.whole !== undefined && state.version < state.whole
    if (held?.epoch !== now.epoch || held.version !== now.version) {
      if (!isUnfinished) this.#rumors.note(now.node_id, from, true)
    } else if (now.beat > held.beat) this.#rumors.note(now.node_id, from, false)
    else this.#rumors.knownTo(now.node_id, from)
  }

  #countEntries({ epoch, entries, removals }: SyncState, held: OwnerStamp | undefined): void {
    this.#counts.records_received++
    this.#counts.entries_received += entries.length + removals.length
    if (held === undefined || epoch > held.epoch) return
    for (const changes of [entries, removals])
      for (const { version } of changes)
        if (epoch < held.epoch || version <= held.version) this.#counts.entries_duplicate++
  }

  // Requesting records, and answering the requests of other nodes

  #request(peer: string, wanted: readonly SyncWish[]): void {
    for (let at = 0; at < wanted.length; at += STAMPS_PER_MESSAGE_MAX) {
      const owners = wanted.slice(at, at + STAMPS_PER_MESSAGE_MAX)
      if (!this.#sendRequest(peer, owners))
        for (const { node_id } of owners) this.#requests.fail(node_id)
    }
  }

  /**
   * Sends a request for records. It names the version of the peer's own record that this node
   * holds, so that the reply can use that record as its model.
   */
  #sendRequest(peer: string, owners: readonly SyncWish[]): boolean {
    const { epoch, version } = this.#catalog.ownerStamp(peer) ?? { epoch: 0, version: 0 }
    return this.#sender.send(peer, { kind: 'want', owners, model: { epoch, version } })
  }

  #requestFor(owner: string, epoch: number): SyncWish {
    const held = this.#catalog.ownerStamp(owner)
    return { node_id: owner, epoch, since: held?.epoch === epoch ? held.version : 0 }
  }

  #answerRequest(from: string, { model: held, owners }: SyncMessageOf<'want'>): void {
    const wanted = new Map(owners.map((wish) => [wish.node_id, wish]))
    const isOwnWanted = wanted.has(this.#nodeId)
    if (isOwnWanted) this.#deps.commitOwn?.()
    const updates: OwnerUpdate[] = []
    for (const { node_id: owner, epoch, since } of wanted.values()) {
      const known = since > 0 ? { epoch, version: since } : undefined
      const update = this.#catalog.ownerState(owner, known)
      if (update === undefined) continue
      // This node's own record goes first, because the other records may refer to it as their
      // model.
      if (owner === this.#nodeId) updates.unshift(update)
      else updates.push(update)
    }
    if (this.#log.debugOn)
      this.#log.debug(`records asked for peer=${from} wanted=${wanted.size} sent=${updates.length}`)
    const own = held && this.#models.of(this.#nodeId)
    const isKnown =
      updates[0]?.node_id === this.#nodeId ||
      (own?.stamp.epoch === held?.epoch && own?.stamp.version === held?.version)
    this.#sender.sendRecords([from], updates, isKnown ? own : undefined)
    if (isOwnWanted) this.#noteSent(from)
  }

  /**
   * Performs this node's side of a barrier: sends its own changes to a peer and requests the peer's
   * record.
   * @returns The version after which the reply will start, or undefined if the request could not be
   *   sent.
   */
  #sendAndRequest(peer: string): number | undefined {
    this.#deps.commitOwn?.()
    const own = this.#catalog.ownerState(this.#nodeId, this.#sentTo.get(peer))
    if (own !== undefined) this.#sender.sendRecords([peer], [own])
    this.#noteSent(peer)
    const held = this.#catalog.ownerStamp(peer)
    const since = Math.max(0, (held?.version ?? 0) - 1)
    const owners = [{ node_id: peer, epoch: held?.epoch ?? 0, since }]
    return this.#sender.send(peer, { kind: 'want', owners }) ? since : undefined
  }

  #noteSent(peer: string): void {
    const stamp = this.#catalog.ownerStamp(this.#nodeId)
    if (stamp !== undefined) this.#sentTo.set(peer, stamp)
  }
}
