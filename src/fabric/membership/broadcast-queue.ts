export interface BroadcastQueueOptions {
  /** Most members with waiting events; beyond it, the event that was sent most often is dropped. */
  readonly capacity: number
  /** How often an item is sent; computed at each taking, because the group grows and shrinks. */
  readonly transmitLimit: () => number
}

/** How often each of `members` members sends one event; at least once. */
export function retransmitLimit(lambda: number, members: number): number {
  return Math.max(1, Math.ceil(lambda * Math.ceil(Math.log10(Math.max(0, members) + 1))))
}

interface Entry<T> {
  readonly about: string
  readonly item: T
  readonly timesMax: number
  /** Replaced, dropped or finished: still on a stack, and skipped there. */
  isRemoved: boolean
}

/** How many more removed entries than waiting ones there may be before the stacks are cleaned. */
const REMOVED_SLACK = 64

/**
 * Events to broadcast, which are added to messages that are sent anyway (SWIM §4.1: infection-style
 * dissemination).
 *
 * There is one item for each member: a newer event about it replaces the older. Each item is sent a
 * limited number of times, lambda * log10(n + 1), enough to reach every member with high
 * probability. Items sent least go first, and among those the newest, so that a refutation does not
 * wait behind a storm of arrivals. Taking k items costs O(k).
 */
export class BroadcastQueue<T> {
  readonly #options: BroadcastQueueOptions
  readonly #byMember = new Map<string, Entry<T>>()
  /** Index: how often its entries were sent. The newest is on top. */
  readonly #stacks: Entry<T>[][] = []
  #removed = 0
  readonly #counters = {
    added_total: 0,
    /** Replaced by a newer event about the same member before they were sent often enough. */
    replaced_total: 0,
    /** Dropped because the queue was full. */
    dropped_total: 0,
    /** Sent as often as necessary. */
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

  /** `timesMax`: a lower limit on how often it is sent, for less important events. */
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

  /** Up to `count` items to send once. */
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
    // In reverse, so that the newest lies on top again.
    for (const { entry, times } of sent.reverse()) {
      if (times < Math.min(limit, entry.timesMax)) this.#stack(times).push(entry)
      else {
        this.#counters.finished_total++
        this.#byMember.delete(entry.about)
      }
    }
    return items
  }

  /** The same items, without counting it as sent. */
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

  /** The newest waiting entry among those sent so many times. */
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

  /** Drops the oldest of those sent most often. */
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
