/**
 * Asks other nodes for an entry that this node does not have. The few nodes most likely to have it
 * are asked in parallel, and the others only if none of those has it.
 */
import type { Clock, Env } from '../../../core/base/index.ts'
import type { CacheKey } from '../../wire/index.ts'
import { type Copy, isNewer } from '../copies/copy.ts'
import type { CachePeer } from './peers.ts'

export interface EntryLookupDeps {
  readonly env: Pick<Env, 'clock' | 'timers' | 'random'>
  /** Sends a request for an entry. Returns false if it could not be sent. */
  ask(nodeId: string, requestId: string, key: CacheKey): boolean
  /** Returns whether a copy is known to be the latest, so that no node can have a newer one. */
  isLatest(copy: Copy): boolean
}

export interface Answer {
  readonly copy: Copy
  readonly peer: CachePeer
}

const ASKED_FIRST = 3
const ASKED_MAX = 32
/**
 * After the first copy has arrived, the lookup waits this long for a newer one from another node.
 */
const GRACE_MS = 30
/**
 * The timeout of one round. An unresponsive node delays asking the remaining nodes by at most this
 * long.
 */
const ROUND_MS = 1_000
/**
 * How long a node is skipped after its link was lost. By then it is known whether the node is down.
 */
const DOUBTED_MS = 5_000

interface PendingRequest {
  readonly peer: CachePeer
  readonly receive: (copy: Copy | undefined) => void
}

export class EntryLookup {
  readonly #deps: EntryLookupDeps
  /** The unanswered requests, by request id. */
  readonly #waiting = new Map<string, PendingRequest>()
  /** The nodes whose link was lost, with the time of the loss. */
  readonly #lostMs = new Map<string, number>()

  constructor(deps: EntryLookupDeps) {
    this.#deps = deps
  }

  /**
   * Asks peers for an entry.
   * @param peers The nodes to ask, with those most likely to have the entry first.
   * @returns The newest of the copies received.
   */
  async find(
    key: CacheKey,
    peers: readonly CachePeer[],
    timeoutMs: number,
  ): Promise<Answer | undefined> {
    const { env, isLatest } = this.#deps
    const endMs = env.clock.monotonic() + timeoutMs
    for (const asked of [peers.slice(0, ASKED_FIRST), peers.slice(ASKED_FIRST, ASKED_MAX)]) {
      const leftMs = Math.min(ROUND_MS, endMs - env.clock.monotonic())
      if (leftMs <= 0) return undefined
      const answers = await this.#round(key, asked, leftMs, isLatest, GRACE_MS)
      const found = newest(answers, env.clock)
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Asks the peers in a single round, and returns every copy that arrives before the timeout. */
  findAll(
    key: CacheKey,
    peers: readonly CachePeer[],
    timeoutMs: number,
  ): Promise<readonly Answer[]> {
    return this.#round(key, peers.slice(0, ASKED_MAX), timeoutMs, () => false, timeoutMs)
  }

  answered(requestId: string, copy: Copy | undefined): void {
    const question = this.#waiting.get(requestId)
    this.#waiting.delete(requestId)
    question?.receive(copy)
  }

  /**
   * Called when a link goes up or down. A node without a link may be down, so lookups do not wait
   * for its replies until its state is known.
   */
  linked(nodeId: string, isUp: boolean): void {
    this.#lostMs.delete(nodeId)
    if (isUp) return
    for (const id of this.#lostMs.keys()) if (!this.#isDoubted(id)) this.#lostMs.delete(id)
    this.#lostMs.set(nodeId, this.#deps.env.clock.monotonic())
    for (const [id, { peer }] of this.#waiting)
      if (peer.nodeId === nodeId) this.answered(id, undefined)
  }

  stop(): void {
    for (const id of this.#waiting.keys()) this.answered(id, undefined)
  }

  #isDoubted(nodeId: string): boolean {
    const lostMs = this.#lostMs.get(nodeId) ?? Number.NEGATIVE_INFINITY
    return this.#deps.env.clock.monotonic() - lostMs < DOUBTED_MS
  }

  /**
   * Asks several peers in parallel and collects their copies.
   * @param isEnough Ends the round early if it returns true for a copy.
   * @param graceMs How long to keep waiting after the first copy has arrived.
   */
  #round(
    key: CacheKey,
    peers: readonly CachePeer[],
    timeoutMs: number,
    isEnough: (copy: Copy) => boolean,
    graceMs: number,
  ): Promise<readonly Answer[]> {
    const { random, timers } = this.#deps.env
    const { promise, resolve } = Promise.withResolvers<readonly Answer[]>()
    const answers: Answer[] = []
    const open = new Set<string>()
    let cancelGrace: (() => void) | undefined
    const end = (): void => {
      cancelTimeout()
      cancelGrace?.()
      for (const id of open) this.#waiting.delete(id)
      resolve(answers)
    }
    const cancelTimeout = timers.after(timeoutMs, end)

    for (const peer of peers) {
      const id = random.ulid()
      if (this.#isDoubted(peer.nodeId) || !this.#deps.ask(peer.nodeId, id, key)) continue
      open.add(id)
      const receive = (copy: Copy | undefined): void => {
        open.delete(id)
        if (copy !== undefined) {
          answers.push({ copy, peer })
          cancelGrace ??= timers.after(graceMs, end)
        }
        if (open.size === 0 || (copy !== undefined && isEnough(copy))) end()
      }
      this.#waiting.set(id, { peer, receive })
    }
    if (open.size === 0) end()
    return promise
  }
}

function newest(answers: readonly Answer[], clock: Clock): Answer | undefined {
  return answers.reduce<Answer | undefined>(
    (best, answer) =>
      best === undefined || isNewer(answer.copy, best.copy, clock) ? answer : best,
    undefined,
  )
}
