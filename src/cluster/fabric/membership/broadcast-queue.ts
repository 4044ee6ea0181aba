export interface BroadcastQueueOptions {
  /**
   * The maximum number of members with a queued event. Beyond it, the event that has been sent most
   * often is dropped.
   */
  readonly capacity: number
  /**
   * Returns how many times an item is sent. It is called on every `take`, because the group grows
   * and shrinks.
   */
  readonly transmitLimit: () => number
}

/**
 * Returns how many times each member sends an event in a group of `members` nodes. The result is at
 * least 1.
 */
export function retransmitLimit(lambda: number, members: number): number {
  return Math.max(1, Math.ceil(lambda * Math.ceil(Math.log10(Math.max(0, members) + 1))))
}

interface Entry<T> {
  readonly about: string
  readonly item: T
  readonly timesMax: number
  /** True if the entry is no longer queued but is still on a stack, where it is skipped. */
  isRemoved: boolean
}

/**
 * The stacks are compacted when the removed entries outnumber the queued ones by more than this.
 */
const REMOVED_SLACK = 64

/**
 * The queue of events to broadcast. They are piggybacked on messages that are sent anyway (SWIM
 * §4.1, infection-style dissemination).
 *
 * There is one item for each member, and a newer event about a member replaces the older one. Each
 * item is sent a limited number of times, lambda * log10(n + 1), which is enough to reach every
 * member with high probability. The items that were sent least often go first, and among those the
 * newest, so that a refutation does not wait behind a storm of joins. Taking k items costs O(k).
 */
export class BroadcastQueue<T> {
  readonly #options: BroadcastQueueOptions
  readonly #byMember = new Map<string, Entry<T>>()
  /**
   * One stack for each send count: `#stacks[n]` holds the entries that were sent n times, with the
   * newest on top.
   */
  readonly #stacks: Entry<T>[][] = []
  #removed = 0
  readonly #counters = {
    added_total: 0,
    /**
     * The number of events replaced by a newer one about the same member before they had been sent
     * often enough.
     */
    replaced_total: 0,
    /** The number of events dropped because the queue was full. */
    dropped_total: 0,
    /** The number of events that were sent the required number of times. */
    finished_total: 0,
    transmissions_total: 0,
  }

  constructor(options: BroadcastQueueOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#byMember.size
  }

  has(about: string): boolean {
    return this.#byMember.has(about)
  }

  /**
   * Queues an event about a member, replacing any older one.
   * @param timesMax Caps the number of sends below the usual limit, for less important events.
   */
  add(about: string, item: T, timesMax = Number.POSITIVE_INFINITY): void {
    this.#counters.added_total++
    const older = this.#byMember.get(about)
    if (older !== undefined) {
      this.#counters.replaced_total++
      this.#remove(older)
    } else if (this.#byMember.size >= this.#options.capacity) this.#dropOne()
    const entry = { about, item, timesMax, isRemoved: false }
    this.#byMember.set(about, entry)
    this.#stack(0).push(entry)
  }

  /** Returns up to `count` items and counts each of them as sent once. */
  take(count: number): T[] {
    const items: T[] = []
    if (this.#byMember.size === 0) return items
    const limit = this.#options.transmitLimit()
    const sent: { readonly entry: Entry<T>; readonly times: number }[] = []
    for (let times = 0; times < this.#stacks.length && items.length < count; times++) {
      while (items.length < count) {
        const entry = this.#pop(times)
        if (entry === undefined) break
        items.push(entry.item)
        sent.push({ entry, times: times + 1 })
      }
    }
    this.#counters.transmissions_total += items.length
    // Push in reverse order, so that the newest entry ends up on top again.
    for (const { entry, times } of sent.reverse()) {
      if (times < Math.min(limit, entry.timesMax)) this.#stack(times).push(entry)
      else {
        this.#counters.finished_total++
        this.#byMember.delete(entry.about)
      }
    }
    return items
  }

  /** Returns the items that `take` would return, without counting them as sent. */
  peek(count: number): T[] {
    const items: T[] = []
    for (const stack of this.#stacks) {
      for (let i = stack.length - 1; i >= 0 && items.length < count; i--) {
        const { item, isRemoved } = stack[i] as Entry<T>
        if (!isRemoved) items.push(item)
      }
    }
    return items
  }

  clear(): void {
    this.#byMember.clear()
    this.#stacks.length = 0
    this.#removed = 0
  }

  snapshot() {
    return { waiting: this.#byMember.size, ...this.#counters }
  }

  #stack(times: number): Entry<T>[] {
    while (this.#stacks.length <= times) this.#stacks.push([])
    return this.#stacks[times] as Entry<T>[]
  }

  /** Removes and returns the newest queued entry that has been sent exactly `times` times. */
  #pop(times: number): Entry<T> | undefined {
    const stack = this.#stack(times)
    let entry = stack.pop()
    while (entry?.isRemoved) {
      this.#removed--
      entry = stack.pop()
    }
    return entry
  }

  #remove(entry: Entry<T>): void {
    this.#byMember.delete(entry.about)
    entry.isRemoved = true
    this.#removed++
    if (this.#removed <= this.#byMember.size + REMOVED_SLACK) return
    for (const [times, stack] of this.#stacks.entries())
      this.#stacks[times] = stack.filter((kept) => !kept.isRemoved)
    this.#removed = 0
  }

  /** Drops the oldest of the entries that have been sent most often. */
  #dropOne(): void {
    for (const stack of this.#stacks.toReversed()) {
      const victim = stack.find((entry) => !entry.isRemoved)
      if (victim === undefined) continue
      this.#counters.dropped_total++
      this.#remove(victim)
      return
    }
  }
}
