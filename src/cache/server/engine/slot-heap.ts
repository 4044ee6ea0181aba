/**
 * Orders slots by expiry time. It is a binary heap from which any slot can be removed in
 * logarithmic time.
 */
import { grown } from './slots.ts'

export class SlotHeap {
  readonly #heap: number[] = []
  /**
   * The position of each slot in the heap, counted from 1. It is 0 for a slot that is not in the
   * heap.
   */
  #places = new Int32Array(0)
  #times = new Float64Array(0)

  /** The slot that expires first. */
  get first(): number | undefined {
    return this.#heap[0]
  }

  grow(capacity: number): void {
    this.#places = grown(this.#places, capacity)
    this.#times = grown(this.#times, capacity)
  }

  timeOf(slot: number): number {
    return this.#times[slot] as number
  }

  /** @param time The expiry time, or infinity if the slot never expires. */
  set(slot: number, time: number): void {
    this.remove(slot)
    this.#times[slot] = time
    if (time === Number.POSITIVE_INFINITY) return
    this.#heap.push(slot)
    this.#siftUp(slot, this.#heap.length - 1)
  }

  /** Removes a slot. Does nothing if the slot is not in the heap. */
  remove(slot: number): void {
    const at = (this.#places[slot] as number) - 1
    if (at < 0) return
    this.#places[slot] = 0
    const last = this.#heap.pop() as number
    if (last === slot) return
    this.#siftUp(last, at)
    this.#siftDown(last, (this.#places[last] as number) - 1)
  }

  #isBefore(a: number, b: number): boolean {
    return (this.#times[a] as number) < (this.#times[b] as number)
  }

  #siftUp(slot: number, from: number): void {
    let at = from
    while (at > 0) {
      const up = (at - 1) >> 1
      const parent = this.#heap[up] as number
      if (!this.#isBefore(slot, parent)) break
      this.#put(parent, at)
      at = up
    }
    this.#put(slot, at)
  }

  #siftDown(slot: number, from: number): void {
    const { length } = this.#heap
    let at = from
    for (let down = 2 * at + 1; down < length; down = 2 * at + 1) {
      const other = this.#heap[down + 1]
      if (other !== undefined && this.#isBefore(other, this.#heap[down] as number)) down++
      const child = this.#heap[down] as number
      if (!this.#isBefore(child, slot)) break
      this.#put(child, at)
      at = down
    }
    this.#put(slot, at)
  }

  #put(slot: number, at: number): void {
    this.#heap[at] = slot
    this.#places[slot] = at + 1
  }
}
