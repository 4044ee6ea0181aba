/**
 * Anti-entropy finds the changes that this node or its peers have missed. Periodically, and
 * whenever a node appears, this node compares its recent changes with a peer.
 *
 * Nodes of this implementation first exchange one hash of all changes, and then only what differs
 * (see change-tree.ts). A Python node sends a digest of everything it holds.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type {
  CacheChange,
  CacheChangeSums,
  CacheDigest,
  CacheDigestRequest,
  CacheDigestResponse,
} from '../../wire/index.ts'
import type { Copies } from '../copies/copies.ts'
import type { Copy } from '../copies/copy.ts'
import { keyText } from '../keys.ts'
import { type PartsQuestion, partsQuestion, rootOf, rootQuestion } from './change-tree.ts'
import { type Changes, HELD_SECONDS, isLaterChange, subjectOf } from './changes.ts'
import { changeOf, digestOf } from './operations.ts'
import type { CacheNetwork, CachePeer } from './peers.ts'
import { createPresence, type Presence } from './presence.ts'

export interface ComparingDeps {
  readonly env: Env
  readonly nodeId: string
  readonly copies: Copies
  readonly changes: Changes
  readonly network: Pick<CacheNetwork<CacheDigestRequest | CacheDigestResponse>, 'peers' | 'send'>
  /** Applies a change from another node. Returns true if the change was new to this node. */
  applyChange(change: CacheChange): boolean
  /**
   * Sends a change to a node that lacks it.
   * @param copy The current copy, to send along to a node that has an older value.
   */
  sendChange(nodeId: string, change: CacheChange, copy?: Copy): void
  /**
   * Called when this node was cut off from most other nodes for longer than deletions are
   * remembered.
   * @param before Copies written before this time, in Unix seconds, may be out of date.
   */
  returned(before: number): void
}

interface PendingComparison extends Partial<PartsQuestion> {
  readonly peer: CachePeer
  readonly sinceMs: number
  readonly range: Pick<CacheChangeSums, 'from_slot' | 'to_slot'>
}

/**
 * A node may be unreachable for this fraction of the time for which changes are remembered. The
 * remainder is left for finding the changes that it missed.
 */
const AWAY_SHARE = 2 / 3
const PRESENCE_CHECK_MS = 2_000
const COMPARED_EVERY_MS = 60_000
/**
 * If several nodes appear at once, this node compares with at most this many, because all nodes on
 * one side of a partition know the same changes.
 */
const COMPARED_AT_ONCE = 3
const COMPARED_AFTER_MS = 500
/**
 * A peer that started less than this long ago begins a comparison itself, so established nodes do
 * not begin one with it.
 */
const NEW_SECONDS = 30

export class AntiEntropy {
  readonly counts = { begun: 0, answered: 0, found: 0 }
  readonly #deps: ComparingDeps
  readonly #clock: Env['clock']
  readonly #random: Env['random']
  readonly #timers: Env['timers']
  /** The unanswered requests, by request id. */
  readonly #waiting = new Map<string, PendingComparison>()
  readonly #presence: Presence
  readonly #startedAt
  #series: readonly Cancel[] = []
  #soon: readonly Cancel[] = []

  constructor(deps: ComparingDeps) {
    this.#deps = deps
    const { copies, env, network, nodeId } = deps
    const { clock, random, timers } = env
    this.#clock = clock
    this.#random = random
    this.#timers = timers
    this.#presence = createPresence({
      clock,
      nodeId,
      peers: () => network.peers(),
      awayMs: () => this.#knownSeconds() * 1000,
      downMs: copies.downMs,
    })
    this.#startedAt = clock.wall()
  }

  /**
   * Returns whether a node has only just returned from a long absence and may still hold deleted
   * entries.
   */
  isDoubtful(nodeId: string): boolean {
    return this.#presence.isDoubtful(nodeId)
  }

  answer(from: string, request: CacheDigestRequest): void {
    const { reply_to, request_id } = request
    const answer = {
      kind: 'cache_digest_response',
      request_id,
      reply_to,
      responder: this.#deps.nodeId,
    } as const
    const known = this.#answerOf(request)
    const digest =
      known === undefined
        ? digestOf(this.#deps.copies.all(), this.#deps.nodeId, this.#clock.wall())
        : null
    this.#deps.network.send(reply_to || from, request_id, { ...answer, digest, ...known })
  }

  answered(from: string, { digest, recent, request_id, sums }: CacheDigestResponse): void {
    const asked = this.#waiting.get(request_id)
    if (asked === undefined) return
    this.#waiting.delete(request_id)
    const further = sums && partsQuestion(this.#deps.changes, sums)
    if (further !== undefined) {
      this.#ask({ ...asked, ...further }, { parts: further.parts })
      return
    }
    this.counts.answered++
    if (recent === undefined) {
      if (digest !== null) this.#compareAll(from, digest)
      return
    }
    const theirs = new Map<string, CacheChange>()
    for (const change of recent.changes) {
      theirs.set(subjectOf(change), change)
      if (this.#deps.applyChange(change)) this.counts.found++
    }
    for (const slot of recent.slots) {
      for (const change of this.#deps.changes.inSlot(
        slot,
        asked.parts?.[slot]?.length,
        recent.parts?.[slot],
      )) {
        const known = theirs.get(subjectOf(change))
        if (known === undefined || isLaterChange(change, known)) this.#deps.sendChange(from, change)
      }
    }
    // If the differences did not fit into one response, continue with the remaining slots.
    const { from_slot, to_slot } = asked.range
    const rest = recent.from_slot > from_slot ? recent.from_slot - 1 : asked.rest
    if (rest !== undefined && rest < to_slot) this.#compare(asked.peer, rest)
  }

  start(): void {
    this.#series = [
      this.#timers.every(PRESENCE_CHECK_MS, () => this.#checkPresence()),
      this.#timers.every(COMPARED_EVERY_MS * (0.75 + this.#random.next() / 2), () =>
        this.#compareWithOne(),
      ),
    ]
  }

  stop(): void {
    for (const cancel of [...this.#series, ...this.#soon]) cancel()
  }

  #knownSeconds(): number {
    return Math.min(HELD_SECONDS, this.#deps.changes.coveredSeconds) * AWAY_SHARE
  }

  /** @param toSlot The newest slot to compare. By default all slots are compared. */
  #compare(peer: CachePeer, toSlot?: number): void {
    const range = this.#deps.changes.sums(toSlot)
    const root = peer.comparesRoots ? rootQuestion(range) : undefined
    const asked = root === undefined ? peer.listsChanges && { recent: range } : { root }
    if (this.#ask({ peer, range: root ?? range }, asked || {})) this.counts.begun++
  }

  #ask(
    question: Omit<PendingComparison, 'sinceMs'>,
    asked: Pick<CacheDigestRequest, 'recent' | 'root' | 'parts'>,
  ): boolean {
    const request_id = this.#random.ulid()
    const { nodeId: target_node } = question.peer
    const request = {
      kind: 'cache_digest_request',
      request_id,
      reply_to: this.#deps.nodeId,
      target_node,
      ...asked,
    } as const
    if (!this.#deps.network.send(target_node, request_id, request)) return false
    this.#waiting.set(request_id, { ...question, sinceMs: this.#clock.monotonic() })
    return true
  }

  /**
   * Builds the response to a request that compares recent changes. Returns undefined if the request
   * asks for a full digest instead.
   */
  #answerOf(request: CacheDigestRequest): Pick<CacheDigestResponse, 'recent' | 'sums'> | undefined {
    const { parts, recent, root } = request
    if (parts !== undefined) return { recent: this.#deps.changes.differencesInParts(parts) }
    if (root === undefined) return recent && { recent: this.#deps.changes.differences(recent) }
    const mine = this.#deps.changes.sums(root.to_slot, root.from_slot)
    return rootOf(mine.sums) === root.root
      ? { recent: { from_slot: root.from_slot, slots: [], changes: [] } }
      : { sums: mine }
  }

  /**
   * Compares with the digest of everything that a Python node holds. Entries that are missing here
   * are fetched later, when they are needed.
   */
  #compareAll(from: string, { entries }: CacheDigest): void {
    for (const { key, timestamp } of Object.values(entries)) {
      const text = keyText(key)
      const held = this.#deps.copies.peek(text)
      const mine = held === undefined ? this.#deps.changes.latest(text) : changeOf(held)
      if (mine === undefined || mine.timestamp === timestamp) continue
      if (mine.timestamp > timestamp) this.#deps.sendChange(from, mine, held)
      else if (
        this.#deps.applyChange({
          key,
          invalidation_pattern: '',
          deleted: false,
          timestamp,
          source_node: '',
        })
      )
        this.counts.found++
    }
  }

  #checkPresence(): void {
    const { appeared, wasAway } = this.#presence.look()
    const now = this.#clock.wall()
    if (wasAway) this.#deps.returned(now - this.#knownSeconds())
    const isNew = (since: number | undefined) => since !== undefined && now - since < NEW_SECONDS
    const chosen = isNew(this.#startedAt) ? appeared : appeared.filter(({ since }) => !isNew(since))
    this.#soon = this.#random
      .sample(chosen, COMPARED_AT_ONCE)
      .map((peer) =>
        this.#timers.after(this.#random.int(COMPARED_AFTER_MS), () => this.#compare(peer)),
      )
    for (const [id, { sinceMs }] of this.#waiting)
      if (this.#clock.monotonic() - sinceMs > COMPARED_EVERY_MS) this.#waiting.delete(id)
  }

  #compareWithOne(): void {
    const peer = this.#random.pick(this.#deps.network.peers())
    if (peer !== undefined) this.#compare(peer)
  }
}
