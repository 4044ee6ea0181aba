/**
 * Questions to other nodes for an entry that is not here. The few nodes that most likely have it
 * are asked at the same time, and the others only if none of them has it.
 */
import type { Clock, Env } from '../../../base/index.ts'
import type { CacheKey } from '../../../wire/index.ts'
import { type Copy, isNewer } from '../copies/copy.ts'
import type { CachePeer } from './peers.ts'

export interface EntryLookupDeps {
  readonly env: Pick<Env, 'clock' | 'timers' | 'random'>
  /** False: the question did not leave. */
  ask(nodeId: string, requestId: string, key: CacheKey): boolean
  /** Whether nobody can have a later copy. */
  isLatest(copy: Copy): boolean
}

export interface Answer {
  readonly copy: Copy
  readonly peer: CachePeer
}

const ASKED_FIRST = 3
const ASKED_MAX = 32
/** Once there is a copy, a later one of another node is waited for this long. */
const GRACE_MS = 30
/** A node that does not answer holds up the others no longer than this. */
const ROUND_MS = 1_000
/** Then it is known whether a node without a link is gone. */
const DOUBTED_MS = 5_000

interface Question {
  readonly peer: CachePeer
  readonly receive: (copy: Copy | undefined) => void
}

export class EntryLookup {
  readonly #deps: EntryLookupDeps
  /** By the ids of the requests. */
  readonly #waiting = new Map<string, Question>()
  /** Nodes whose link broke, and when. */
  readonly #lostMs = new Map<string, number>()

  constructor(deps: EntryLookupDeps) {
    this.#deps = deps
  }

  /**
   * @param peers the likeliest first.
   * @returns the newest of their copies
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

  /** What all of them have, within the time. */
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
   * A link was made or lost. Without one a node may be gone, so nobody waits for its answers until
   * that is known.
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
   * @param isEnough ends the round early
   * @param graceMs how long to wait on after the first copy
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
