/**
 * Waits for updates on many items with few requests. Each request is a long poll that names some of
 * the items. It is answered when one of them has an update or when its wait time ends. The items
 * that are still watched then go into the next request, together with any that were added in the
 * meantime.
 *
 * An open request cannot be amended, so items that are added one at a time each start their own
 * request. Once {@link LONG_POLLS_MAX} long polls are open, the remaining items share short polls,
 * of which only one is open at a time.
 */
import type { LiteEnv } from '../env.ts'
import { backOff } from './retry.ts'

const LONG_POLLS_MAX = 16
const LONG_WAIT_MS = 20_000
const SHORT_WAIT_MS = 100
const ITEMS_PER_POLL = 500

/**
 * Sends one request and delivers the updates in its reply. If it rejects, the items are polled
 * again after a back-off.
 */
export type Poll<Item> = (items: readonly Item[], waitMs: number) => Promise<void>

export class LongPolls<Item> {
  readonly #env: Pick<LiteEnv, 'random' | 'timers'>
  readonly #poll: Poll<Item>
  readonly #items = new Set<Item>()
  /** The items that are not part of any open request, longest waiting first. */
  readonly #idle = new Set<Item>()
  /**
   * Aborts the back-off delays when no item is watched any more, so that no timer keeps the process
   * alive.
   */
  #pauses = new AbortController()
  #longPolls = 0
  #isShortPollOpen = false
  #isScheduled = false
  /** The number of consecutive failed requests. */
  #failures = 0

  constructor(env: Pick<LiteEnv, 'random' | 'timers'>, poll: Poll<Item>) {
    this.#env = env
    this.#poll = poll
  }

  get size(): number {
    return this.#items.size
  }

  has(item: Item): boolean {
    return this.#items.has(item)
  }

  /** Starts watching an item. Items added in the same turn of the event loop share a request. */
  add(item: Item): void {
    this.#items.add(item)
    this.#idle.add(item)
    this.#schedule()
  }

  /** Stops watching an item. An open request that names the item is not cancelled. */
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

  /** Polls once for a batch of idle items. Never rejects. */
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
