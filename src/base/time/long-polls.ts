/**
 * Waits for news about many things with few requests. A request (a long poll) names some of them,
 * and is answered when there is news of one, or when its wait is over. What is still of interest
 * goes into the next request, together with what was added meanwhile.
 *
 * A request can not be amended, so things that are added one by one begin one request each. Beyond
 * {@link LONG_POLLS_MAX} of them there is a single short one at a time, which gathers all things
 * that have no request.
 */
import type { Env } from '../env.ts'
import { backOff } from './retry.ts'

const LONG_POLLS_MAX = 16
const LONG_WAIT_MS = 20_000
const SHORT_WAIT_MS = 100
const ITEMS_PER_POLL = 500

/**
 * Makes one request, and passes on its news. If it rejects, the items are asked for again after a
 * pause.
 */
export type Poll<Item> = (items: readonly Item[], waitMs: number) => Promise<void>

export class LongPolls<Item> {
  readonly #env: Pick<Env, 'random' | 'timers'>
  readonly #poll: Poll<Item>
  readonly #items = new Set<Item>()
  /** Items that are in no request, the one that has waited longest first. */
  readonly #idle = new Set<Item>()
  /**
   * Ends the pauses after failures when nothing is of interest any more, so that no timer keeps the
   * process alive.
   */
  #pauses = new AbortController()
  #longPolls = 0
  #isShortPollOpen = false
  #isScheduled = false
  /** Requests that failed in a row. */
  #failures = 0

  constructor(env: Pick<Env, 'random' | 'timers'>, poll: Poll<Item>) {
    this.#env = env
    this.#poll = poll
  }

  get size(): number {
    return this.#items.size
  }

  has(item: Item): boolean {
    return this.#items.has(item)
  }

  /** Items that are added in one turn share a request. */
  add(item: Item): void {
    this.#items.add(item)
    this.#idle.add(item)
    this.#schedule()
  }

  /** A request that names the item runs on. */
  delete(item: Item): void {
    this.#items.delete(item)
    this.#idle.delete(item)
    if (this.#items.size > 0 || this.#failures === 0) return
    this.#pauses.abort()
    this.#pauses = new AbortController()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    void Promise.resolve().then(() => {
      this.#isScheduled = false
      while (this.#idle.size > 0 && !this.#isShortPollOpen) void this.#run()
    })
  }

  /** Never rejects. */
  async #run(): Promise<void> {
    const items: Item[] = []
    for (const item of this.#idle) {
      this.#idle.delete(item)
      if (items.push(item) === ITEMS_PER_POLL) break
    }
    const isLong = this.#longPolls < LONG_POLLS_MAX
    if (isLong) this.#longPolls++
    else this.#isShortPollOpen = true
    try {
      await this.#poll(items, isLong ? LONG_WAIT_MS : SHORT_WAIT_MS)
      this.#failures = 0
    } catch {
      if (items.some((item) => this.#items.has(item)))
        await backOff(this.#env, ++this.#failures, this.#pauses.signal).catch(() => {})
    }
    if (isLong) this.#longPolls--
    else this.#isShortPollOpen = false
    for (const item of items) if (this.#items.has(item)) this.#idle.add(item)
    this.#schedule()
  }
}
