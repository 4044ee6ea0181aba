/**
 * The order of `cost_based`: first to leave is the entry whose stay is worth the least. The worth
 * of a stay is the cost that the next read saves, times the chance that it comes, for each byte and
 * each moment until then.
 *
 * That chance is learned. Entries are in classes by how soon they were read again so far, and for
 * each class the cache counts after how long the next read came. So it keeps what is read often,
 * lets pass what is read once, holds on to a part of a loop that is too long for it, and notices
 * when what was read often is not read any more. This is the idea of LHD (Beckmann, Chen, Cidon:
 * "LHD: Improving cache hit rate by maximizing hit density", NSDI 2018), with two differences. An
 * entry's worth at an age is that of the best moment to give it up (the Gittins index), and nothing
 * is drawn at random: the entries of a class are in a list by their last use, and the one at either
 * end is worth the least.
 *
 * Of entries that left, a table remembers the hash and the last use, so that the cache also learns
 * from what it should have kept.
 */

import { CLASSES, createLessons, NEVER, nextDistance } from './admission-history.ts'
import { DepartedTable } from './departed-table.ts'
import { NONE, SlotLists } from './slot-lists.ts'
import { type EvictionOrder, grown, type SlotFacts } from './slots.ts'

/**
 * Costs for each byte, by powers of two; those of one millisecond for each byte are in the middle.
 */
const PRICES = 64
const PRICE_MIDDLE = 40
/** A read that finds nothing takes about this long, whatever the value cost. */
const COST_MIN_MS = 1
/**
 * A lesson is drawn whenever the cache was used as often as it has entries; and no more often than
 * this.
 */
const LESSON_MIN = 1_000
/** Half of the number of entries. */
const SOON_SHIFT = 1
/** The younger end of a list must be worth less by more than chance. */
const CLEARLY = 0.95
/**
 * While one end of a list is worth less than all others were, it is evicted from without comparing
 * again, this many times.
 */
const UNCOMPARED_MAX = 8

const POWERS = Float64Array.from({ length: PRICES }, (_, price) => 2 ** (price - PRICE_MIDDLE))

/** @param bySize false: the number of entries is what counts */
export class CostScoreOrder implements EvictionOrder {
  readonly #bySize: boolean
  readonly #lists = new SlotLists(CLASSES * PRICES)
  /** Lists that have entries, or had some when the last lesson was drawn. */
  #used: number[] = []
  readonly #isUsed = new Uint8Array(CLASSES * PRICES)
  readonly #lessons = createLessons()
  #departed = new DepartedTable(1)
  #facts: SlotFacts | undefined
  /**
   * Two numbers for each slot, side by side since they are read together: the last use, and the
   * logarithm of the uses to expect until the next.
   */
  #lastUses = new Uint32Array(0)
  #distances = new Float32Array(0)
  #size = 0
  /**
   * Uses so far, within 32 bits: what was not used for four billion uses looks younger than it is.
   */
  #now = 0
  #lessonAt = 0
  /**
   * An entry that is used again this soon is far from eviction. It stays where it is in its list,
   * which spares most of the work of most reads.
   */
  #soon = 0
  /**
   * The list chosen last, whether from its younger end, the worth of the second best then, and how
   * often that was relied on.
   */
  #chosen = NONE
  #isYounger = false
  #limit = 0
  #uncompared = 0

  constructor(bySize: boolean) {
    this.#bySize = bySize
  }

  add(slot: number): void {
    this.#tick()
    this.#size++
    const hash = (this.#facts as SlotFacts).hashOf(slot)
    let distance = NEVER
    if (this.#departed.has(hash)) {
      const age = (this.#now - this.#departed.lastUse(hash)) >>> 0
      this.#lessons.read(this.#lessons.classOf(this.#departed.distance(hash)), age)
      distance = nextDistance(this.#departed.distance(hash), age)
    }
    this.#distances[2 * slot + 1] = distance
    const kind = this.#lessons.classOf(distance)
    this.#lessons.begin(kind)
    this.#add(slot, this.#priceOf(slot), kind)
  }

  use(slot: number, isWritten: boolean): void {
    this.#tick()
    const age = (this.#now - (this.#lastUses[2 * slot] as number)) >>> 0
    if (age <= this.#soon && !isWritten && this.#distances[2 * slot + 1] !== NEVER) return
    const list = this.#lists.listOf(slot)
    this.#lessons.read(list % CLASSES, age)
    const distance = nextDistance(this.#distances[2 * slot + 1] as number, age)
    this.#distances[2 * slot + 1] = distance
    const kind = this.#lessons.classOf(distance)
    this.#lessons.begin(kind)
    this.#lists.remove(slot)
    this.#add(slot, isWritten ? this.#priceOf(slot) : (list / CLASSES) | 0, kind)
  }

  remove(slot: number): void {
    this.#size--
    this.#lists.remove(slot)
    this.#departed.note(
      (this.#facts as SlotFacts).hashOf(slot),
      this.#lastUses[2 * slot] as number,
      this.#distances[2 * slot + 1] as number,
    )
  }

  first(): number {
    if (this.#chosen !== NONE && this.#uncompared < UNCOMPARED_MAX) {
      const slot = this.#isYounger
        ? this.#lists.youngest(this.#chosen)
        : this.#lists.oldest(this.#chosen)
      if (slot !== NONE && this.#worthOf(slot, this.#chosen) <= this.#limit) {
        this.#uncompared++
        return slot
      }
    }
    return this.#compare()
  }

  grow(capacity: number, newFacts: SlotFacts): void {
    this.#facts = newFacts
    this.#lists.grow(capacity)
    this.#lastUses = grown(this.#lastUses, 2 * capacity)
    this.#distances = new Float32Array(this.#lastUses.buffer)
    this.#departed = new DepartedTable(2 ** Math.round(Math.log2(2 * capacity)))
  }

  #add(slot: number, price: number, kind: number): void {
    const list = price * CLASSES + kind
    if (this.#isUsed[list] === 0) {
      this.#isUsed[list] = 1
      this.#used.push(list)
    }
    this.#lists.add(slot, list)
    this.#lastUses[2 * slot] = this.#now
  }

  #priceOf(slot: number): number {
    const { costs, sizes } = this.#facts as SlotFacts
    const price =
      Math.max(COST_MIN_MS, costs[slot] as number) /
      (this.#bySize ? Math.max(1, sizes[slot] as number) : 1)
    return Math.max(0, Math.min(PRICES - 1, PRICE_MIDDLE + Math.round(Math.log2(price))))
  }

  #tick(): void {
    this.#now = (this.#now + 1) | 0
    if (--this.#lessonAt > 0) return
    this.#lessons.draw(this.#size)
    this.#lessonAt = Math.max(LESSON_MIN, this.#size)
    this.#soon = this.#size >> SOON_SHIFT
    this.#chosen = NONE
    this.#used = this.#used.filter((list) => {
      this.#isUsed[list] = Number(this.#lists.oldest(list) !== NONE)
      return this.#isUsed[list] === 1
    })
  }

  #worthOf(slot: number, list: number): number {
    const price = (list / CLASSES) | 0
    return (
      this.#lessons.worth(
        list % CLASSES,
        (this.#now - (this.#lastUses[2 * slot] as number)) >>> 0,
      ) * (POWERS[price] as number)
    )
  }

  #compare(): number {
    let least = Number.POSITIVE_INFINITY
    this.#limit = Number.POSITIVE_INFINITY
    let first = NONE
    for (const list of this.#used) {
      const oldest = this.#lists.oldest(list)
      if (oldest === NONE) continue
      const youngest = this.#lists.youngest(list)
      const [old, young] = [this.#worthOf(oldest, list), this.#worthOf(youngest, list)]
      // In doubt the older one leaves.
      const takesYounger = young < old * CLEARLY
      const worth = takesYounger ? young : old
      if (worth >= least) {
        this.#limit = Math.min(this.#limit, worth)
        continue
      }
      this.#limit = least
      least = worth
      first = takesYounger ? youngest : oldest
      this.#chosen = list
      this.#isYounger = takesYounger
    }
    this.#uncompared = 0
    return first
  }
}
