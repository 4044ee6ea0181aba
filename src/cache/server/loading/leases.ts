/**
 * Leases decide which node loads a missing entry. One requester at a time holds the lease for a
 * key, and the others wait for its result.
 *
 * This code runs on the key's coordinator. A lease ends when the load finishes, when its holder is
 * lost, or when it expires. In the last two cases, the requester that has waited longest gets the
 * next lease.
 *
 * If the entry changes during a load, later requesters do not get that load's result. A new load
 * starts at once and serves all waiting requesters.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { CacheKey } from '../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import { keyText } from '../keys.ts'
import type { Freshness } from './freshness.ts'
import type { LeaseAnswer, Outcome } from './outcome.ts'

export interface LeaseQuestion {
  readonly key: CacheKey
  /** The id of the requesting node. */
  readonly asker: string
  readonly freshness: Freshness
  /**
   * When the entry last changed as far as the requester knows, in Unix seconds. A load that began
   * earlier cannot satisfy this request.
   */
  readonly changedAt: number
}

export interface LeasesDeps {
  readonly env: Pick<Env, 'clock' | 'random' | 'timers'>
  /**
   * Looks for a sufficiently fresh copy on this node or on others. One may have arrived while no
   * load was running.
   */
  find(question: LeaseQuestion): Promise<Copy | undefined>
  /** Returns whether a node that holds a lease is known to be down. */
  isGone(nodeId: string): boolean
}

/** How long a load may take before another one is started. */
export const LEASE_MS = 60_000
/**
 * The longest wait before a request is answered, because a request between nodes must not stay open
 * for ever.
 */
export const ANSWER_MS = 15_000
const TIMEOUT_CHECK_MS = 1_000
/** Beyond this number of leases, requesters load without one. */
const LEASES_MAX = 100_000

interface Waiter {
  readonly question: LeaseQuestion
  readonly untilMs: number
  readonly answer: (answer: LeaseAnswer) => void
}

interface Lease {
  /** The lease id, which begins with {@link changedAt}. */
  id: string
  /** The time of the entry's latest known change before the load began, in Unix seconds. */
  changedAt: number
  /** The node that holds the lease, or undefined while it is being handed over. */
  holder: string | undefined
  untilMs: number
  /** The waiting requests, oldest first. */
  readonly waiting: Set<Waiter>
}

export class Leases {
  readonly #deps: LeasesDeps
  readonly #clock: Env['clock']
  readonly #leases = new Map<string, Lease>()
  #cancel: Cancel | undefined
  #isClosed = false

  constructor(deps: LeasesDeps) {
    this.#deps = deps
    this.#clock = deps.env.clock
  }

  /**
   * Requests a lease or a value. Resolves as soon as either is available, or after
   * {@link ANSWER_MS} with an instruction to ask again. Rejects if this node is stopping.
   */
  ask(question: LeaseQuestion, signal?: AbortSignal): Promise<LeaseAnswer> {
    if (this.#isClosed)
      return Promise.reject(new Error('this node is stopping, and no longer coordinates loads'))
    const text = keyText(question.key)
    const known = this.#leases.get(text)
    if (known === undefined && this.#leases.size >= LEASES_MAX)
      return Promise.resolve({ lease: '' })
    const lease: Lease = known ?? {
      id: '',
      changedAt: 0,
      holder: undefined,
      untilMs: 0,
      waiting: new Set(),
    }
    return new Promise((answer) => {
      const waiter: Waiter = { question, untilMs: this.#clock.monotonic() + ANSWER_MS, answer }
      lease.waiting.add(waiter)
      signal?.addEventListener('abort', () => lease.waiting.delete(waiter), { once: true })
      if (known !== undefined) {
        const isOutdated = lease.holder !== undefined && question.changedAt > lease.changedAt
        if (isOutdated) void this.#handOver(text, lease)
        return
      }
      this.#leases.set(text, lease)
      this.#cancel ??= this.#deps.env.timers.every(TIMEOUT_CHECK_MS, () => this.#checkTimeouts())
      void this.#handOver(text, lease)
    })
  }

  /**
   * Reports the end of a load. A value is accepted from any node, unless the entry has changed
   * since that load began. An error is accepted only from the current lease holder.
   */
  end(text: string, id: string, outcome: Outcome): void {
    const lease = this.#leases.get(text)
    if (lease === undefined) return
    const counts = 'copy' in outcome ? changeBefore(id) >= lease.changedAt : lease.id === id
    if (counts) this.#finish(text, lease, outcome)
  }

  /**
   * Called when the link to a node is lost. The node's leases are handed over to other requesters.
   */
  lost(nodeId: string): void {
    for (const [text, lease] of this.#leases)
      if (lease.holder === nodeId) void this.#handOver(text, lease)
  }

  close(): void {
    this.#isClosed = true
    this.#cancel?.()
    for (const { waiting } of this.#leases.values())
      for (const { answer } of waiting) answer({ again: true })
    this.#leases.clear()
  }

  get size(): number {
    return this.#leases.size
  }

  #checkTimeouts(): void {
    const nowMs = this.#clock.monotonic()
    for (const [text, lease] of this.#leases) {
      for (const waiter of lease.waiting) {
        if (nowMs < waiter.untilMs) break
        lease.waiting.delete(waiter)
        waiter.answer({ again: true })
      }
      if (lease.holder !== undefined && (nowMs >= lease.untilMs || this.#deps.isGone(lease.holder)))
        void this.#handOver(text, lease)
    }
    if (this.#leases.size > 0) return
    this.#cancel?.()
    this.#cancel = undefined
  }

  async #handOver(text: string, lease: Lease): Promise<void> {
    lease.holder = undefined
    const [first] = lease.waiting
    const copy = first && (await this.#deps.find(first.question).catch(() => undefined))
    if (this.#leases.get(text) !== lease) return
    for (const { question } of lease.waiting)
      lease.changedAt = Math.max(lease.changedAt, question.changedAt)
    if (copy !== undefined && copy.writtenAt >= lease.changedAt)
      return this.#finish(text, lease, { copy, isKept: true })
    const [next] = lease.waiting
    if (next === undefined) {
      this.#leases.delete(text)
      return
    }
    lease.waiting.delete(next)
    lease.id = `${lease.changedAt} ${this.#deps.env.random.ulid()}`
    lease.holder = next.question.asker
    lease.untilMs = this.#clock.monotonic() + LEASE_MS
    next.answer({ lease: lease.id })
  }

  #finish(text: string, { waiting }: Lease, outcome: Outcome): void {
    this.#leases.delete(text)
    for (const { answer } of waiting) answer({ outcome })
  }
}

/** Extracts from a lease id the time of the latest change that was known when its load began. */
function changeBefore(id: string): number {
  return Number.parseFloat(id) || 0
}
