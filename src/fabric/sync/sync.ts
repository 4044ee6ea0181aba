/**
 * Sync: how nodes keep their catalogs equal by comparing and fetching records instead of flooding
 * updates.
 *
 * Every node owns one record; its stamp (epoch, version, beat) names its state. News of stamps
 * spread as rumors to a few peers at random, and a node that lacks what a stamp promises fetches it
 * once (lazy push: Karp et al., Randomized Rumor Spreading, FOCS 2000; Plumtree, SRDS 2007). What
 * chance misses is found by comparing digests with one peer after the other (anti-entropy: Demers
 * et al., PODC 1987). A change costs each node O(log N) messages and arrives about once; equal
 * catalogs cost a digest per interval.
 *
 *     const sync = new Sync({ env, nodeId, links, catalog },
 *       { intervalSeconds: 5, leaseSeconds: 120 })
 *     sync.start()
 *     sync.onConnected(peer)                 // once the peer's STATUS was seen
 *     sync.receive(peer, message)            // whatever its link brings
 */
import type { Cancel, Env, LogScope } from '../../base/index.ts'
import {
  decodeSync,
  SYNC_ITEMS_MAX,
  type SyncMessage,
  type SyncMessageOf,
  type SyncStamp,
  type SyncState,
  type SyncWish,
} from '../../wire/index.ts'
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
  /** Linked nodes that get this node's own record and no other; absent: none. */
  readonly uplinks?: () => readonly string[]
  readonly catalog: Catalog
  /** A peer still has the record of a node that is gone here. */
  readonly onUnwanted?: (peer: string, owner: string) => void
  /** Adds the latest changes of this node to the own record, which is about to be sent. */
  readonly commitOwn?: () => void
}

export interface SyncOptions {
  /** Seconds between two comparisons with a peer. */
  readonly intervalSeconds: number
  /**
   * Seconds a record lives after its owner's last sign of life; after half of that, other nodes are
   * asked about it.
   */
  readonly leaseSeconds: number
  /** Shortest time between two rounds of news, ms. Default {@link FLUSH_INTERVAL_MS}. */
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
  /** Number of peers that get a rumor; grows with the logarithm of the fabric. */
  #fanout = fanoutOf(1)
  /** The latest state of the own record that was sent to others. */
  #sentOwn: OwnerStamp | undefined
  #epochSentMs = Number.NEGATIVE_INFINITY
  /** The latest state of the own record that each linked node was sent in full. */
  readonly #sentTo = new Map<string, OwnerStamp>()

  readonly #receivedByKind = zeroOfEachKind()
  readonly #counts = {
    entries_received: 0,
    /** Received entries that were known already. */
    entries_duplicate: 0,
    records_received: 0,
    rounds: 0,
    flushes: 0,
    /**
     * Times this node raised its epoch because another node held a record of it that it did not
     * write.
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
    this.#sender = new SyncSender(links, catalog)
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
    // From a random moment on, so that not all nodes of a fabric do it at the same time.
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

  /** A message from a link; ignored after the stop. Never throws. */
  receive(from: string, message: SyncMessage): void {
    if (this.#phase !== 'stopped') this.#intake.receive(from, message)
  }

  /** The same for a frame that was not read yet; an invalid one is counted and skipped. */
  receiveFrame(from: string, frame: { readonly payload?: unknown }, text: string): void {
    if (this.#phase !== 'stopped') this.#intake.receiveFrame(from, frame, text)
  }

  /**
   * Resolves when the linked nodes have everything announced here, and this node has everything
   * they have announced, or some do not answer. Undefined: there are none.
   */
  barrier(): Promise<void> | undefined {
    return this.#phase === 'running' ? this.#barrier.wait() : undefined
  }

  /**
   * Call this before anything else is sent to a peer: what waits for that goes first. See
   * piggyback.ts.
   */
  sendWaiting(peer: string): void {
    if (this.#phase === 'running') this.#piggyback.sendWaiting(peer)
  }

  /**
   * Sends these nodes the stamp of the own record: a sign of life, after which they ask for what
   * they lack.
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
      /** Requested records that have not arrived yet. */
      in_flight: this.#requests.size,
      request_timeouts: this.#requests.timeouts,
      /** Records whose news waits to be sent. */
      rumors_waiting: this.#rumors.size,
      fanout: this.#fanout,
    }
  }

  // Rounds: rumors go out at once if they are urgent, otherwise with the next round.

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
   * The own record's stamp while its content was not sent yet. A node that must raise its epoch
   * again and again does not flood the fabric.
   */
  #unsentOwn(): OwnerStamp | undefined {
    const stamp = this.#catalog.ownerStamp(this.#nodeId)
    const sent = this.#sentOwn
    if (stamp === undefined) return undefined
    if (stamp.epoch === sent?.epoch) return stamp.version > sent.version ? stamp : undefined
    const sinceMs = this.#deps.env.clock.monotonic() - this.#epochSentMs
    return sinceMs >= ROUND_MS_MAX ? stamp : undefined
  }

  /** Sends the own record, as far as it is new, and the rumors that wait. */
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
   * No other node can have this node's own changes yet, so the content is sent at once instead of
   * the stamp.
   */
  #sendOwn(stamp: OwnerStamp, targets: readonly string[]): void {
    const update = this.#catalog.ownerState(this.#nodeId, this.#sentOwn)
    if (stamp.epoch !== this.#sentOwn?.epoch) this.#epochSentMs = this.#deps.env.clock.monotonic()
    this.#sentOwn = stamp
    if (update !== undefined) this.#sender.sendRecords(targets, [update])
  }

  /** @param isChoice there are more peers than targets */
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
      // The others of each cluster come last, and get it in any case.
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
   * Requests what is missing here. A peer that compares its catalog also gets the newer stamps of
   * this node.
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

  /** The stamp is not news. Returns the one to answer with, if the sender lacks it. */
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
    // A late rumor needs no answer; a stamp of an owner's earlier process does.
    const isLacking =
      verdict === 'known' ? isNewer(ours, stamp) : isComparison || epoch < ours.epoch
    return isLacking ? ours : undefined
  }

  #receiveRecords(from: string, { model, owners }: SyncMessageOf<'state'>): void {
    const incomplete: SyncWish[] = []
    const unreadable: SyncWish[] = []
    // However short it is, a message has no more entries than one that names them all.
    const named =
      owners.reduce((sum, state) => sum + alikeCount(state), 0) > SYNC_ITEMS_MAX ? undefined : model
    for (const sent of owners) {
      const { epoch, node_id: owner } = sent
      const state = restored(sent, named, () => this.#models.of(from))
      if (state === undefined) unreadable.push(this.#requestFor(owner, epoch))
      else if (this.#applyRecord(from, state)) incomplete.push(this.#requestFor(owner, epoch))
    }
    this.#request(from, incomplete)
    // The record of the sender has changed since this node asked: these must come in full.
    if (unreadable.length > 0) this.#sender.send(from, { kind: 'want', owners: unreadable })
    for (const state of owners) this.#barrier.answered(from, state)
  }

  /** @returns whether changes before these are missing and must be requested */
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

  /** @param held the state before `state` was applied, and `now` after it */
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

  // Requests for records, and answers to those of others

  #request(peer: string, wanted: readonly SyncWish[]): void {
    for (let at = 0; at < wanted.length; at += STAMPS_PER_MESSAGE_MAX) {
      const owners = wanted.slice(at, at + STAMPS_PER_MESSAGE_MAX)
      if (!this.#sendRequest(peer, owners))
        for (const { node_id } of owners) this.#requests.fail(node_id)
    }
  }

  /** The answer may refer to the peer's own record, as far as that is here. */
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
      // The others may refer to the own record.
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
   * One side of a barrier.
   * @returns the version after which the answer starts; undefined: not sent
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
