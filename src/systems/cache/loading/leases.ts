/**
 * Who loads an entry that is missing: one asker at a time has the lease of its key, and the others
 * wait for what that one finds.
 *
 * The node that coordinates the key runs this. A lease ends with the outcome of the load, with the
 * node that has it, or with its time. Then whoever has waited longest gets the next one.
 *
 * When the entry changes during a load, those who ask after that do not get its outcome. The next
 * load begins at once, and serves all who wait.
 */
import type { Cancel, Env } from '../../../base/index.ts'
import type { CacheKey } from '../../../wire/index.ts'
import type { Copy } from '../copies/copy.ts'
import { keyText } from '../keys.ts'
import type { Freshness } from './freshness.ts'
import type { LeaseAnswer, Outcome } from './outcome.ts'

export interface LeaseQuestion {
  readonly key: CacheKey
  /** The node that asks. */
  readonly asker: string
  readonly freshness: Freshness
  /**
   * When the entry last changed, as far as the asker knows: a load that began before does not
   * serve. Unix seconds
   */
  readonly changedAt: number
}

export interface LeasesDeps {
  readonly env: Pick<Env, 'clock' | 'random' | 'timers'>
  /** What is fresh enough, here or on other nodes. It may have come while nobody loaded. */
  find(question: LeaseQuestion): Promise<Copy | undefined>
  /** Whether a node that has a lease is known to be gone. */
  isGone(nodeId: string): boolean
}

/** A load may take so long before another one begins. */
export const LEASE_MS = 60_000
/** Requests on the way may not live for ever. */
export const ANSWER_MS = 15_000
const LOOK_MS = 1_000
/** Beyond that, askers load without a lease. */
const LEASES_MAX = 100_000

interface Waiter {
  readonly question: LeaseQuestion
  readonly untilMs: number
  readonly answer: (answer: LeaseAnswer) => void
}

interface Lease {
  /** Begins with {@link changedAt}. */
  id: string
  /** The latest change of the entry that is known, before the load began. Unix seconds */
  changedAt: number
  /** Undefined while it is being passed on. */
  holder: string | undefined
  untilMs: number
  /** The one that has waited longest comes first. */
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
   * Answers when there is something to say, at the latest after {@link ANSWER_MS}.
   * @throws Error when this node stops
   */
  ask(question: LeaseQuestion, signal?: AbortSignal): Promise<LeaseAnswer> {
    if (this.#isClosed)
      return Promise.reject(new Error('this node stops, and coordinates nothing any more'))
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
        if (isOutdated) void this.#passOn(text, lease)
        return
      }
      this.#leases.set(text, lease)
      this.#cancel ??= this.#deps.env.timers.every(LOOK_MS, () => this.#look())
      void this.#passOn(text, lease)
    })
  }

  /**
   * A load has ended. A value counts whoever it comes from, unless the entry has changed since, and
   * an error only from the one that has the lease.
   */
  end(text: string, id: string, outcome: Outcome): void {
    const lease = this.#leases.get(text)
    if (lease === undefined) return
    const counts = 'copy' in outcome ? changeBefore(id) >= lease.changedAt : lease.id === id
    if (counts) this.#finish(text, lease, outcome)
  }

  /** The link to a node broke: its leases end. */
  lost(nodeId: string): void {
    for (const [text, lease] of this.#leases)
      if (lease.holder === nodeId) void this.#passOn(text, lease)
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

  #look(): void {
    const nowMs = this.#clock.monotonic()
    for (const [text, lease] of this.#leases) {
      for (const waiter of lease.waiting) {
        if (nowMs < waiter.untilMs) break
        lease.waiting.delete(waiter)
        waiter.answer({ again: true })
      }
      if (lease.holder !== undefined && (nowMs >= lease.untilMs || this.#deps.isGone(lease.holder)))
        void this.#passOn(text, lease)
    }
    if (this.#leases.size > 0) return
    this.#cancel?.()
    this.#cancel = undefined
  }

  async #passOn(text: string, lease: Lease): Promise<void> {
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

/** The latest change that was known when the load of a lease began. */
function changeBefore(id: string): number {
  return Number.parseFloat(id) || 0
}
