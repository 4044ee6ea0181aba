/**
 * Tracks many deadlines with a single timer.
 *
 * Requests nearly always finish before their deadline, so adding and removing must be cheap.
 * Deadlines with the same timeout arrive in order, so they are appended to a linked list, from
 * which an entry can be unlinked in constant time. A few such lists handle a few
 * different timeouts side by side. As in patience sorting, a deadline joins the list whose last
 * deadline is the latest one that is not after it. A deadline that fits no list goes into a binary
 * heap.
 *
 * One timer is set for the earliest deadline. Removals do not change the timer. If it fires and
 * finds nothing due, it is set again.
 */
import type { Cancel, Clock, Timers } from '../env.ts'

export interface DeadlineQueueDeps<T> {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly timers: Timers
  /**
   * Called once for each item whose deadline has passed, earliest first; the item is no longer in
   * the queue.
   */
  readonly onExpire: (item: T) => void
}

/** What `add` returns and `remove` takes. */
export interface DeadlineHandle<T> {
  readonly item: T
  /** The deadline, in the clock's monotonic time. */
  readonly deadlineMs: number
}

interface Entry<T> extends DeadlineHandle<T> {
  /** The insertion order, which breaks ties between equal deadlines. */
  readonly order: number
  /** Where the entry is stored: the index of its list, IN_HEAP or GONE. */
  place: number
  prev: Entry<T> | undefined
  next: Entry<T> | undefined
  heapIndex: number
}

interface SortedList<T> {
  head: Entry<T> | undefined
  tail: Entry<T> | undefined
}

const LISTS = 4
const IN_HEAP = -1
const GONE = -2
/**
 * A deadline this close counts as reached, because floating-point arithmetic on milliseconds has
 * rounding errors.
 */
const ROUNDING_MS = 0.001

export class DeadlineQueue<T> {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #timers: Timers
  readonly #onExpire: (item: T) => void
  readonly #lists: SortedList<T>[] = Array.from({ length: LISTS }, () => ({
    head: undefined,
    tail: undefined,
  }))
  readonly #heap: Entry<T>[] = []
  #size = 0
  #order = 0
  #armedForMs = Number.POSITIVE_INFINITY
  #cancelTimer: Cancel | undefined

  constructor(deps: DeadlineQueueDeps<T>) {
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#onExpire = deps.onExpire
  }

  /** The number of items in the queue. */
  get size(): number {
    return this.#size
  }

  /**
   * Adds `item`, to expire at `deadlineMs` on the clock's monotonic scale (a deadline in the past
   * expires on the next timer turn).
   */
  add(item: T, deadlineMs: number): DeadlineHandle<T> {
    const entry: Entry<T> = {
      item,
      deadlineMs,
      order: this.#order++,
      place: IN_HEAP,
      prev: undefined,
      next: undefined,
      heapIndex: 0,
    }
    const list = this.#listFor(deadlineMs)
    if (list === IN_HEAP) this.#heapPush(entry)
    else this.#append(list, entry)
    this.#size++
    if (deadlineMs < this.#armedForMs) this.#arm(deadlineMs)
    return entry
  }

  /**
   * Removes an item before its deadline. Returns false if it has already expired or been removed.
   */
  remove(handle: DeadlineHandle<T>): boolean {
    const entry = handle as Entry<T>
    if (entry.place === GONE) return false
    if (entry.place === IN_HEAP) this.#heapRemove(entry)
    else this.#unlink(entry)
    entry.place = GONE
    this.#size--
    return true
  }

  /**
   * Resets the timer if it was set for a deadline that has since been removed. This costs as much
   * as setting a timer and saves an idle process a useless wake-up. Use it for queues that have few
   * deadlines, most of which are removed.
   */
  settle(): void {
    const first = this.#earliest()
    if ((first?.deadlineMs ?? Number.POSITIVE_INFINITY) <= this.#armedForMs) return
    if (first === undefined) this.#disarm()
    else this.#arm(first.deadlineMs)
    this.#timers.forgetCancelled?.()
  }

  /**
   * Cancels the timer and discards all items without expiring them. The queue can be used again
   * afterwards.
   */
  close(): void {
    for (let first = this.#earliest(); first !== undefined; first = this.#earliest())
      this.remove(first)
    this.#disarm()
  }

  #listFor(deadlineMs: number): number {
    let best = IN_HEAP
    let bestEndMs = Number.NEGATIVE_INFINITY
    for (let i = 0; i < LISTS; i++) {
      const tail = (this.#lists[i] as SortedList<T>).tail
      if (tail === undefined) {
        // An empty list accepts every deadline, but is used only if no other list fits.
        if (best === IN_HEAP) best = i
      } else if (tail.deadlineMs <= deadlineMs && tail.deadlineMs > bestEndMs) {
        best = i
        bestEndMs = tail.deadlineMs
      }
    }
    return best
  }

  #append(number: number, entry: Entry<T>): void {
    const list = this.#lists[number] as SortedList<T>
    entry.place = number
    entry.prev = list.tail
    if (list.tail === undefined) list.head = entry
    else list.tail.next = entry
    list.tail = entry
  }

  #unlink(entry: Entry<T>): void {
    const list = this.#lists[entry.place] as SortedList<T>
    if (entry.prev === undefined) list.head = entry.next
    else entry.prev.next = entry.next
    if (entry.next === undefined) list.tail = entry.prev
    else entry.next.prev = entry.prev
    entry.prev = undefined
    entry.next = undefined
  }

  #earliest(): Entry<T> | undefined {
    let first = this.#heap[0]
    for (const { head } of this.#lists) {
      if (head !== undefined && (first === undefined || expiresBefore(head, first))) first = head
    }
    return first
  }

  #arm(deadlineMs: number): void {
    this.#disarm()
    this.#armedForMs = deadlineMs
    this.#cancelTimer = this.#timers.after(Math.max(0, deadlineMs - this.#clock.monotonic()), () =>
      this.#onTimer(),
    )
  }

  #disarm(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
    this.#armedForMs = Number.POSITIVE_INFINITY
  }

  #onTimer(): void {
    this.#disarm()
    const dueMs = this.#clock.monotonic() + ROUNDING_MS
    try {
      for (
        let first = this.#earliest();
        first !== undefined && first.deadlineMs <= dueMs;
        first = this.#earliest()
      ) {
        this.remove(first)
        this.#onExpire(first.item)
      }
    } finally {
      // The timer is set again even if a callback threw, so that the other items still expire.
      const next = this.#earliest()
      if (next !== undefined && next.deadlineMs < this.#armedForMs) this.#arm(next.deadlineMs)
    }
  }

  #heapPush(entry: Entry<T>): void {
    entry.heapIndex = this.#heap.length
    this.#heap.push(entry)
    this.#siftUp(entry)
  }

  #heapRemove(entry: Entry<T>): void {
    const last = this.#heap.pop() as Entry<T>
    if (last === entry) return
    last.heapIndex = entry.heapIndex
    this.#heap[last.heapIndex] = last
    this.#siftUp(last)
    this.#siftDown(last)
  }

  #siftUp(entry: Entry<T>): void {
    let at = entry.heapIndex
    while (at > 0) {
      const up = (at - 1) >> 1
      const parent = this.#heap[up] as Entry<T>
      if (!expiresBefore(entry, parent)) break
      this.#place(parent, at)
      at = up
    }
    this.#place(entry, at)
  }

  #siftDown(entry: Entry<T>): void {
    let at = entry.heapIndex
    for (;;) {
      let down = 2 * at + 1
      const right = this.#heap[down + 1]
      let child = this.#heap[down]
      if (child === undefined) break
      if (right !== undefined && expiresBefore(right, child)) {
        child = right
        down++
      }
      if (!expiresBefore(child, entry)) break
      this.#place(child, at)
      at = down
    }
    this.#place(entry, at)
  }

  #place(entry: Entry<T>, at: number): void {
    this.#heap[at] = entry
    entry.heapIndex = at
  }
}

function expiresBefore<T>(a: Entry<T>, b: Entry<T>): boolean {
  return a.deadlineMs < b.deadlineMs || (a.deadlineMs === b.deadlineMs && a.order < b.order)
}
