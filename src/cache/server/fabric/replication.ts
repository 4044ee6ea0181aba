/**
 * Replicates the cache between nodes. It sends and receives changes, requests missing entries, and
 * finds missed changes through anti-entropy.
 *
 * A value is sent to a few nodes. All others receive the change without the value: they drop their
 * copy and request the entry when they need it. A change carries its write time and its writer, so
 * the same change wins on every node, whatever order the changes arrive in.
 */
import { type Env, isThenable, type LogScope, RecentSet } from '../../../core/base/index.ts'
import { logOncePer, type OncePer } from '../../../core/telemetry/index.ts'
import { compareCodePoints } from '../../../core/wire/index.ts'
import type {
  CacheChange,
  CacheDigestRequest,
  CacheDigestResponse,
  CacheEntryRequest,
  CacheEntryResponse,
  CacheKey,
  CacheOperation,
  CacheOperationMessage,
  CacheOptions,
} from '../../wire/index.ts'
import type { Copies, Kept } from '../copies/copies.ts'
import { type Copy, countedAt, type DatedKey, hasExpired } from '../copies/copy.ts'
import { cacheKeyOf, keyText } from '../keys.ts'
import { ALL_LEVELS, matchesEntry, NO_METADATA } from '../levels.ts'
import type { FoundElsewhere, OtherCopies } from '../others.ts'
import { AntiEntropy } from './anti-entropy.ts'
import { Changes, HELD_SECONDS, isLaterChange, subjectOf } from './changes.ts'
import { EntryLookup } from './entry-lookup.ts'
import {
  changeOf,
  changeOfOperation,
  changeOperation,
  copyOfEntry,
  copyOfOperation,
  entryOf,
  hasHash,
  putOperation,
} from './operations.ts'
import { createOutbox, type Outbox, type Parcel } from './outbox.ts'
import type { CacheNetwork, CachePeer } from './peers.ts'
import { type CacheProfile, selectNodes } from './selection.ts'

export type CachePayload =
  | CacheOperationMessage
  | CacheDigestRequest
  | CacheDigestResponse
  | CacheEntryRequest
  | CacheEntryResponse

export interface ReplicationDeps {
  readonly env: Env
  readonly nodeId: string
  readonly clusterId: string
  readonly copies: Copies
  /** The geographic location of this node. */
  readonly coordinates: CacheProfile['coordinates']
  readonly network: CacheNetwork<CachePayload>
  /** Called when another node has invalidated entries by a pattern. */
  invalidated?(pattern: string): void
}

export type ReplicationSnapshot = ReturnType<Replication['snapshot']>

/** An operation that may go to several nodes. It is built once, when it is first sent. */
interface Outgoing extends Parcel {
  readonly change: CacheChange
  /** The copy to send, or undefined if only the change is announced. */
  readonly copy: Copy | undefined
  built?: CacheOperation
}

const ABSENT_MS = 2_000
const ABSENT_MAX = 10_000
/** A longer key is not remembered as absent, so each read of it asks the other nodes. */
const ABSENT_KEY_CHARACTERS_MAX = 500
const OPERATIONS_REMEMBERED_MAX = 50_000
const BATCH_CHARACTERS = 256 * 1024
const BATCH_OPERATIONS = 500
const ENVELOPE_CHARACTERS = 500
const PASSED_TO_MAX = 3
const QUERY_ANSWERS_MAX = 100
const LOGGED_EVERY_MS = 60_000

export class Replication implements OtherCopies {
  readonly #deps: ReplicationDeps
  readonly #clock: Env['clock']
  readonly #random: Env['random']
  readonly #log: LogScope
  readonly #oncePer: OncePer
  readonly #changes: Changes
  readonly #applied: RecentSet
  /**
   * The entries that no node had, with the monotonic time until which they are not requested again.
   */
  readonly #absent = new Map<string, number>()
  readonly #counts = {
    sent: 0,
    received: 0,
    applied: 0,
    rejected: 0,
    duplicate: 0,
    outdated: 0,
    unsent: 0,
  }
  readonly #questions = { asked: 0, found: 0, received: 0 }
  #returns = 0
  readonly #antiEntropy: AntiEntropy
  readonly #lookup: EntryLookup
  readonly #outbox: Outbox<Outgoing>

  constructor(deps: ReplicationDeps) {
    this.#deps = deps
    const { env, network } = deps
    const { clock, random } = env
    this.#clock = clock
    this.#random = random
    this.#log = env.log.scope('fabric.cache')
    this.#oncePer = logOncePer({ clock, intervalMs: LOGGED_EVERY_MS })
    this.#changes = new Changes(clock, random.int(2 ** 32))
    this.#applied = new RecentSet(clock, {
      windowMs: HELD_SECONDS * 1000,
      keysMax: OPERATIONS_REMEMBERED_MAX,
    })
    this.#antiEntropy = new AntiEntropy({
      ...deps,
      changes: this.#changes,
      applyChange: (change) => this.#applyChange(change),
      sendChange: (target, change, copy) => this.#sendChange(target, change, copy),
      returned: (before) => {
        this.#returns++
        this.#log.warn(
          'this node was cut off from most other nodes for longer than they remember deletions, so it drops its older entries',
        )
        settle(
          this.#deps.copies.drop(
            (copy) => countedAt(copy, this.#clock) < before,
            this.#deps.nodeId,
          ),
          () => {},
        )
      },
    })
    this.#lookup = new EntryLookup({
      env,
      ask: (target_node, request_id, key) => {
        this.#questions.asked++
        return this.#deps.network.send(target_node, request_id, {
          kind: 'cache_entry_request',
          request_id,
          reply_to: this.#deps.nodeId,
          target_node,
          key,
        })
      },
      isLatest: (copy) => {
        const latest = this.#changes.latest(keyText(copy.key))
        const change = { ...changeOf(copy), timestamp: countedAt(copy, this.#clock) }
        return latest !== undefined && !isLaterChange(latest, change)
      },
    })
    this.#outbox = createOutbox<Outgoing>({
      env,
      isBusy: (id) => network.isBusy(id),
      deliver: (target, parcels) => this.#deliver(target, parcels),
      withoutValue: stripValue,
      leftOut: () => {
        this.#counts.unsent++
      },
    })
  }

  changed(copy: Copy, options: CacheOptions): void {
    const change = changeOf(copy)
    const text = keyText(copy.key)
    if (this.#absent.size > 0) this.#absent.delete(text)
    // The change is rejected if another node changed the entry while this copy was being stored.
    if (!this.#changes.note(change)) return
    if (this.#deps.network.peers().length === 0) return
    const all = this.#peersFor(options)
    const wanted =
      copy.value === undefined || copy.metadata.replication_policy === 'none'
        ? 0
        : options.replication_factor
    const chosen = new Set(selectNodes(all, copy.metadata, this.#deps.coordinates, wanted))
    const full = outgoing(change, copy)
    const empty = stripValue(full)
    for (const peer of all) this.#outbox.add(peer.nodeId, text, chosen.has(peer) ? full : empty)
  }

  get isAlone(): boolean {
    return this.#deps.network.peers().length === 0
  }

  changedAgain(key: string, writer: string, from: number): number | undefined {
    if (this.#absent.size > 0) this.#absent.delete(key)
    return this.#changes.renew(key, writer, from)
  }

  invalidated(pattern: string, at: number, options: CacheOptions): void {
    const key = cacheKeyOf({ namespace: 'pattern', identifier: pattern })
    const change: CacheChange = {
      key,
      invalidation_pattern: pattern,
      deleted: false,
      timestamp: at,
      source_node: this.#deps.nodeId,
    }
    this.#changes.note(change)
    const shared = outgoing(change)
    for (const peer of this.#peersFor(options))
      this.#outbox.add(peer.nodeId, subjectOf(change), shared)
  }

  changedAt(key: CacheKey): number | undefined {
    return this.#changes.changedAt(key)
  }

  /**
   * Returns when an entry last changed or was invalidated, as far as this node knows. A value read
   * before that time is out of date. The time is in Unix seconds, or 0 if no change is known.
   */
  outdatedAt(key: CacheKey): number {
    return this.#changes.outdatedAt(key)
  }

  /**
   * Returns whether an entry changed or was invalidated after the given copy was written, as far as
   * this node knows.
   */
  isOutdated(copy: Pick<Copy, 'key' | 'writer' | 'writtenAt'>): boolean {
    return this.#outdating(copy) !== undefined
  }

  async find(key: CacheKey, options: CacheOptions): Promise<FoundElsewhere | undefined> {
    const text = keyText(key)
    const latest = this.#changes.latest(text)
    if (latest?.deleted === true || (this.#absent.get(text) ?? 0) > this.#clock.monotonic())
      return undefined
    const asked = this.#likeliest(key, this.#peersFor(options))
    const found =
      asked.length === 0 ? undefined : await this.#lookup.find(key, asked, options.timeout_ms)
    if (found !== undefined && this.#outdating(found.copy) === undefined) {
      this.#questions.found++
      const { copy, peer } = found
      return {
        copy,
        level: peer.clusterId === this.#deps.clusterId ? 'L3' : 'L4',
        hops: 1,
        from: peer.nodeId,
      }
    }
    // Remember that no node has the entry, unless it was written during the lookup.
    if (
      found === undefined &&
      asked.length > 0 &&
      text.length <= ABSENT_KEY_CHARACTERS_MAX &&
      this.#changes.latest(text)?.timestamp === latest?.timestamp
    ) {
      if (this.#absent.size >= ABSENT_MAX)
        this.#absent.delete(this.#absent.keys().next().value as string)
      this.#absent.set(text, this.#clock.monotonic() + ABSENT_MS)
    }
    return undefined
  }

  /** Returns the other nodes that have a copy of an entry, with their copies. */
  async holders(
    key: CacheKey,
  ): Promise<readonly { readonly nodeId: string; readonly copy: Copy }[]> {
    const found = await this.#lookup.findAll(
      key,
      this.#likeliest(key, this.#deps.network.peers()),
      HOLDERS_MS,
    )
    return found
      .map(({ copy, peer }) => ({ nodeId: peer.nodeId, copy }))
      .sort((a, b) => compareCodePoints(a.nodeId, b.nodeId))
  }

  /** @param from The node that originally sent the message, which need not be a neighbour. */
  receive(from: string, payload: CachePayload): void {
    switch (payload.kind) {
      case 'cache_operation':
        this.#apply(from, payload.operation)
        for (const operation of payload.more ?? []) this.#apply(from, operation)
        return
      case 'cache_entry_request':
        void this.#answerEntry(from, payload)
        return
      case 'cache_entry_response': {
        const { entry, request_id, responder } = payload
        const isSound = entry === null || hasHash(entry.value, entry.checksum)
        if (!isSound) this.#refuse(from, 'the hash is not that of the value')
        this.#lookup.answered(
          request_id,
          entry !== null && isSound ? copyOfEntry(entry, responder, this.#clock) : undefined,
        )
        return
      }
      case 'cache_digest_request':
        return this.#antiEntropy.answer(from, payload)
      case 'cache_digest_response':
        return this.#antiEntropy.answered(from, payload)
    }
  }

  /**
   * Returns the latest change of an entry that this node knows of, ignoring invalidations by
   * pattern.
   * @param text The text of the entry's key.
   */
  latestChange(text: string): CacheChange | undefined {
    return this.#changes.latest(text)
  }

  /** Applies a change that another node reported, which may make the local copy out of date. */
  learn(change: CacheChange): void {
    this.#applyChange(change)
  }

  /** Called when a link goes up or down. */
  linked(nodeId: string, isUp: boolean): void {
    return this.#lookup.linked(nodeId, isUp)
  }

  start(): void {
    // Record the copies restored from an earlier run of this node.
    for (const copy of this.#deps.copies.all()) this.#changes.note(changeOf(copy))
    this.#antiEntropy.start()
  }

  stop(): void {
    this.#antiEntropy.stop()
    this.#lookup.stop()
    this.#outbox.stop()
  }

  snapshot() {
    const { applied, received, rejected, sent, ...others } = this.#counts
    return {
      operations: { sent, received, applied, rejected },
      /**
       * `duplicate` counts operations that had been received before, and `outdated` those older
       * than what this node knows. `unsent` counts operations that did not reach their node, which
       * must find them through anti-entropy.
       */
      ...others,
      waiting: this.#outbox.waiting,
      changes_known: this.#changes.size,
      comparisons: { ...this.#antiEntropy.counts },
      questions: { ...this.#questions },
      /** How often this node dropped its old copies after being unreachable for too long. */
      returns: this.#returns,
      peers: this.#deps.network.peers().length,
    }
  }

  // --- Outgoing operations ---
  #deliver(target: string, parcels: readonly Outgoing[]): void {
    // Python nodes accept only one operation per message. They also accept no null value, which
    // records that a load found nothing.
    const takesMany =
      this.#deps.network.peers().find((peer) => peer.nodeId === target)?.listsChanges === true
    for (let at = 0; at < parcels.length;) {
      const batch: Outgoing[] = []
      let characters = 0
      do {
        const parcel = parcels[at++] as Outgoing
        batch.push(parcel)
        characters += parcel.size + ENVELOPE_CHARACTERS
      } while (
        takesMany &&
        at < parcels.length &&
        batch.length < BATCH_OPERATIONS &&
        characters < BATCH_CHARACTERS
      )
      const isNull = !takesMany && batch[0]?.copy?.value?.text === 'null'
      const [operation, ...more] = (isNull ? batch.map(stripValue) : batch).map((outgoing) =>
        this.#operationOf(outgoing),
      ) as [CacheOperation, ...CacheOperation[]]
      const message = {
        kind: 'cache_operation',
        operation,
        target_node: target,
        ...(more.length > 0 && { more }),
      } as const
      this.#counts[
        this.#deps.network.send(target, operation.operation_id, message) ? 'sent' : 'unsent'
      ] += batch.length
    }
  }

  #operationOf(outgoing: Outgoing): CacheOperation {
    if (outgoing.built !== undefined) return outgoing.built
    const { change, copy } = outgoing
    const id = `${this.#deps.nodeId}:${this.#random.ulid()}`
    outgoing.built =
      copy?.value === undefined ? changeOperation(change, id) : putOperation(copy, id, this.#clock)
    return outgoing.built
  }

  /** @param copy A copy to send along with the change, if it has a value. */
  #sendChange(target: string, change: CacheChange, copy?: Copy): void {
    this.#outbox.add(target, subjectOf(change), outgoing(change, copy))
  }

  #peersFor(options: CacheOptions): readonly CachePeer[] {
    const isAsked = (peer: CachePeer) =>
      options.cache_levels.includes(peer.clusterId === this.#deps.clusterId ? 'L3' : 'L4')
    return this.#deps.network.peers().filter(isAsked)
  }

  // --- Incoming operations ---
  #refuse(from: string, why: string): void {
    this.#counts.rejected++
    this.#oncePer.log(`${from} ${why}`, (more) =>
      this.#log.warn(`ignored an operation of ${from}: ${why}${more}`),
    )
  }

  /**
   * Replaces the local copy of a changed entry with a tombstone.
   * @param isHeld Whether the entry is in memory. Even if it is not, it may be on disk.
   */
  #outdate(change: CacheChange, isHeld: boolean): void {
    if (!change.deleted && !isHeld && this.#deps.copies.statistics().storedEntries === 0) return
    const { key, source_node: writer, timestamp: writtenAt } = change
    const trace: Copy = {
      key,
      value: undefined,
      metadata: NO_METADATA,
      writtenAt,
      clock: {},
      writer,
    }
    settle(this.#deps.copies.keep(trace, ALL_LEVELS, writer), () => {})
  }

  /** Returns a change that makes a copy out of date, if there is one. */
  #outdating(copy: DatedKey & Pick<Copy, 'writer'>): CacheChange | undefined {
    const { key, writer } = copy
    return this.#changes.outdating({ key, writer, writtenAt: countedAt(copy, this.#clock) })
  }

  /** Applies a change from another node. Returns true if the change was new to this node. */
  #applyChange(change: CacheChange): boolean {
    if (!this.#changes.note(change)) return false
    const { invalidation_pattern: pattern, source_node, timestamp } = change
    if (pattern !== '') {
      this.#absent.clear()
      this.#deps.invalidated?.(pattern)
      settle(
        this.#deps.copies.drop(
          (copy) => matchesEntry(pattern, copy.key) && countedAt(copy, this.#clock) < timestamp,
          source_node,
        ),
        () => {},
      )
      return true
    }
    const text = keyText(change.key)
    this.#absent.delete(text)
    this.#outdate(change, this.#deps.copies.peek(text) !== undefined)
    return true
  }

  #apply(from: string, operation: CacheOperation): void {
    this.#counts.received++
    if (this.#applied.has(operation.operation_id)) {
      this.#counts.duplicate++
      return
    }
    const done = (): void => {
      this.#applied.add(operation.operation_id)
      this.#counts.applied++
      if (operation.ttl_hops > 0) this.#forward(from, operation)
    }
    switch (operation.operation_type) {
      case 'put':
        return this.#put(from, operation, done)
      case 'delete':
        if (!this.#applyChange(changeOfOperation(operation))) this.#counts.outdated++
        return done()
      case 'invalidate':
        if (operation.invalidation_pattern === '')
          return this.#refuse(from, 'it invalidates without a pattern')
        if (!this.#applyChange(changeOfOperation(operation))) this.#counts.outdated++
        return done()
      case 'query':
        this.#answerQuery(operation)
        return done()
      default:
        this.#refuse(from, `its type is ${operation.operation_type}`)
    }
  }

  #put(from: string, operation: CacheOperation, done: () => void): void {
    const copy = copyOfOperation(operation, this.#clock)
    if (copy === undefined) return this.#refuse(from, 'it stores a value without metadata')
    if (!hasHash(operation.value, operation.value_hash))
      return this.#refuse(from, 'the hash is not that of the value')
    const later = this.#outdating(copy)
    if (later !== undefined) {
      this.#counts.outdated++
      // The sender of an outdated value may not know about the later change, so tell it.
      this.#sendChange(from, later)
      return done()
    }
    settle(this.#deps.copies.keep(copy, ALL_LEVELS, copy.writer), (kept: Kept) => {
      if (kept === 'too_large') {
        this.#applyChange(changeOf(copy))
        return this.#refuse(from, 'the value is larger than the cache')
      }
      this.#absent.delete(keyText(copy.key))
      this.#changes.note(changeOf(copy))
      if (kept === 'older') this.#counts.outdated++
      done()
    })
  }

  /**
   * Forwards an operation. Only Python nodes rely on others to forward their operations. A few
   * nodes receive the operation itself, and the nodes of this implementation receive only the
   * change.
   */
  #forward(from: string, operation: CacheOperation): void {
    const others = this.#deps.network
      .peers()
      .filter(
        (peer) =>
          peer.nodeId !== from &&
          peer.nodeId !== operation.source_node &&
          peer.clusterId === this.#deps.clusterId,
      )
    const onward = { ...operation, ttl_hops: operation.ttl_hops - 1 }
    let passed = 0
    for (const peer of others) {
      if (peer.listsChanges && operation.operation_type !== 'query') {
        this.#sendChange(peer.nodeId, changeOfOperation(operation))
      } else if (passed < PASSED_TO_MAX) {
        passed++
        this.#deps.network.send(peer.nodeId, operation.operation_id, {
          kind: 'cache_operation',
          operation: onward,
          target_node: peer.nodeId,
        })
      }
    }
  }

  #answerQuery({ invalidation_pattern: pattern, key, source_node }: CacheOperation): void {
    let found = 0
    for (const copy of this.#deps.copies.all()) {
      if (
        copy.value === undefined ||
        !matchesEntry(pattern === '' ? keyText(key) : pattern, copy.key)
      )
        continue
      this.#sendChange(source_node, changeOf(copy), copy)
      if (++found === QUERY_ANSWERS_MAX) return
    }
  }

  // --- Requests for entries ---
  async #answerEntry(
    from: string,
    { key, reply_to, request_id }: CacheEntryRequest,
  ): Promise<void> {
    this.#questions.received++
    const text = keyText(key)
    const inMemory = this.#deps.copies.peek(text)
    const copy =
      inMemory ??
      (this.#deps.copies.statistics().storedEntries > 0
        ? (await this.#deps.copies.find(text, ALL_LEVELS))?.copy
        : undefined)
    const isValid =
      copy?.value !== undefined &&
      !hasExpired(copy, this.#clock) &&
      this.#outdating(copy) === undefined
    const entry = isValid ? entryOf(copy, this.#deps.nodeId, this.#clock) : null
    this.#deps.network.send(reply_to || from, request_id, {
      kind: 'cache_entry_response',
      request_id,
      reply_to,
      responder: this.#deps.nodeId,
      entry,
    })
  }

  /**
   * Ranks peers by how likely they are to have an entry: its last writer first, then the others in
   * the order of the default replication policy.
   */
  #likeliest(key: CacheKey, among: readonly CachePeer[]): readonly CachePeer[] {
    const writer = this.#changes.latest(keyText(key))?.source_node
    const sound = among.filter((peer) => !this.#antiEntropy.isDoubtful(peer.nodeId))
    const ranked = selectNodes(sound, NO_METADATA, this.#deps.coordinates, sound.length)
    return [
      ...ranked.filter((peer) => peer.nodeId === writer),
      ...ranked.filter((peer) => peer.nodeId !== writer),
    ]
  }
}

const HOLDERS_MS = 1_000

function outgoing(change: CacheChange, copy?: Copy): Outgoing {
  return { change, copy, size: copy?.value?.text.length ?? 0 }
}

/** Returns the same operation without its value. */
function stripValue({ change }: Outgoing): Outgoing {
  return outgoing(change)
}

/**
 * Calls `then` with the result. This happens synchronously if the result is not a promise, as on a
 * node that stores nothing on disk.
 */
function settle<T>(result: T | Promise<T>, then: (value: T) => void): void {
  if (isThenable(result)) (result as Promise<T>).then(then, () => {})
  else then(result as T)
}
