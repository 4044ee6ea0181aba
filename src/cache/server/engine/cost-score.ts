/**
 * The `cost_based` eviction order, which evicts the entry that is least worth keeping. An entry's
 * worth is the cost that its next read would save, times the probability of that read, per byte and
 * per unit of time until the read.
 *
 * The probability is learned. Entries are grouped into classes by how soon they have been read
 * again so far, and for each class the cache records how long it took until the next read. As a
 * result it keeps entries that are read often, quickly evicts those that are read only once,
 * retains part of a loop that is too long to fit, and notices when a popular entry is no longer
 * read. This is the idea of LHD (Beckmann, Chen, Cidon: "LHD: Improving cache hit rate by
 * maximizing hit density", NSDI 2018), with two differences. First, an entry's worth at a given age
 * assumes that it will be evicted at the best moment (the Gittins index). Second, there is no
 * random sampling: the entries of a class are listed in order of last use, and the one worth the
 * least is at one of the two ends.
 *
 * A table remembers the hash and the last use of removed entries, so the cache also learns from
 * entries that it should have kept.
 */

import { CLASSES, createLessons, NEVER, nextDistance } from './admission-history.ts'
import { DepartedTable } from './departed-table.ts'
import { NONE, SlotLists } from './slot-lists.ts'
import { type EvictionOrder, grown, type SlotFacts } from './slots.ts'

/**
 * The number of price buckets. A price is the cost per byte, rounded to a power of two. One
 * millisecond per byte falls into bucket `PRICE_MIDDLE`.
 */
const PRICES = 64
const PRICE_MIDDLE = 40
/** A cache miss takes about this long, however cheap the value is to compute. */
const COST_MIN_MS = 1
/**
 * The model is updated each time the cache has been used as many times as it has entries, but with
 * at least this many uses between updates.
 */
const UPDATE_INTERVAL_MIN = 1_000
/** A reuse counts as soon if it comes within half as many uses as there are entries. */
const SOON_SHIFT = 1
/**
 * The youngest entry of a list is evicted only if its worth is below this fraction of the oldest
 * entry's, so that noise does not decide.
 */
const YOUNGER_WORTH_RATIO = 0.95
/**
 * While one end of a list is still worth less than all other lists were at the last comparison, up
 * to this many entries are evicted from it without comparing again.
 */
const UNCOMPARED_MAX = 8

const POWERS = Float64Array.from({ length: PRICES }, (_, price) => 2 ** (price - PRICE_MIDDLE))

/**
 * @param bySize Whether an entry's cost is divided by its size. Pass false if only the number of
 *   entries is limited.
 */
export class CostScoreOrder implements EvictionOrder {
  readonly #bySize: boolean
  readonly #lists = new SlotLists(CLASSES * PRICES)
  /** The lists that have entries, or that have had some since the last update of the model. */
  #used: number[] = []
  readonly #isUsed = new Uint8Array(CLASSES * PRICES)
  readonly #model = createLessons()
  #departed = new DepartedTable(1)
  #facts: SlotFacts | undefined
  /**
   * Two views of one buffer with two numbers per slot, interleaved because they are read together:
   * the last use, and the logarithm of the expected number of uses until the next one.
   */
  #lastUses = new Uint32Array(0)
  #distances = new Float32Array(0)
  #size = 0
  /**
   * The number of uses so far. It wraps at 32 bits, so an entry that has not been used for four
   * billion uses looks younger than it is.
   */
  #now = 0
  #usesUntilUpdate = 0
  /**
   * An entry that is used again within this many uses is far from eviction. It keeps its position
   * in its list, which saves most of the work for most reads.
   */
  #soon = 0
  /**
   * The result of the last comparison: the chosen list, whether its younger end was chosen, the
   * worth of the runner-up, and how many evictions have reused this result.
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
      this.#model.read(this.#model.classOf(this.#departed.distance(hash)), age)
      distance = nextDistance(this.#departed.distance(hash), age)
    }
    this.#distances[2 * slot + 1] = distance
    const kind = this.#model.classOf(distance)
    this.#model.begin(kind)
    this.#add(slot, this.#priceOf(slot), kind)
  }

  use(slot: number, isWritten: boolean): void {
    this.#tick()
    const age = (this.#now - (this.#lastUses[2 * slot] as number)) >>> 0
    if (age <= this.#soon && !isWritten && this.#distances[2 * slot + 1] !== NEVER) return
    const list = this.#lists.listOf(slot)
    this.#model.read(list % CLASSES, age)
    const distance = nextDistance(this.#distances[2 * slot + 1] as number, age)
    this.#distances[2 * slot + 1] = distance
    const kind = this.#model.classOf(distance)
    this.#model.begin(kind)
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
    if (--this.#usesUntilUpdate > 0) return
    this.#model.draw(this.#size)
    this.#usesUntilUpdate = Math.max(UPDATE_INTERVAL_MIN, this.#size)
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
      this.#model.worth(list % CLASSES, (this.#now - (this.#lastUses[2 * slot] as number)) >>> 0) *
      (POWERS[price] as number)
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
      // If the two are close, evict the older one.
      const takesYounger = young < old * YOUNGER_WORTH_RATIO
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
