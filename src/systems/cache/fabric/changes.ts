/**
 * What changed of late, at any node: which entries, when, by whom, but no values.
 *
 * Nodes compare it to find out what they missed. It is divided into slots by the time of writing,
 * and each slot has a sum over its changes, so that nodes with equal sums need not list anything.
 * What is older than {@link HELD_SECONDS} is not compared any more: a node that was away for longer
 * drops what it had (presence.ts). So the cost depends on how much is written, not on how much is
 * held.
 *
 * Each write is noted and kept for half an hour, so changes lie outside of the heap: as objects
 * they would keep the garbage collector busy, and everybody else waiting.
 */
import { type Clock, hash64, hex64 } from '../../../base/index.ts'
import {
  type CacheChange,
  type CacheChangeList,
  type CacheChangeParts,
  type CacheChangeSums,
  type CacheKey,
  compareCodePoints,
} from '../../../wire/index.ts'
import { type Copy, timeAfter } from '../copies/copy.ts'
import { PackedTable } from '../engine/packed-table.ts'
import { NONE, SlotLists } from '../engine/slot-lists.ts'
import { keyText } from '../keys.ts'
import { matchesEntry } from '../levels.ts'
import { type ChangeOrigin, createChangeCodec } from './held-change.ts'

/** Deletions are known this long. */
export const HELD_SECONDS = 1_800
const SLOT_SECONDS = 10
const SLOTS = HELD_SECONDS / SLOT_SECONDS
/** About 15 MB. */
const CHANGES_MAX = 50_000
/** Of their names. More than one frame can bring. */
const CHARACTERS_MAX = 32 * 2 ** 20
/** Each is compared with what comes in. */
const PATTERNS_MAX = 1_000
/**
 * With each new change so many old ones are forgotten. All at once would hold up everything else.
 */
const FORGOTTEN_AT_ONCE = 4
/** Whenever nodes compare, in a few milliseconds. */
const FORGOTTEN_A_MINUTE = 5_000
/** A list ends with the slot that exceeds this. */
const LISTED_MIN = 1_000
/** A slot with fewer changes is listed as a whole. */
const PARTED_MIN = 8
/** As text in a message, on average. */
const CHANGE_BYTES = 200
const SUM_BYTES = 19
/** More than can be compared, a power of two. */
const LISTS = 1_024

/** @param hashStart a random number, since others choose the keys */
export class Changes {
  readonly #wall: Pick<Clock, 'wall'>['wall']
  /** The latest change of each entry and pattern. */
  readonly #table: PackedTable<CacheChange, ChangeOrigin>
  readonly #patterns = new Map<string, CacheChange>()
  /** The changes of each slot. */
  readonly #lists = new SlotLists(LISTS)
  /**
   * Of each list, which slot it is for, and the sum of its changes, independent of their order;
   * undefined: nobody has asked since the latest one.
   */
  readonly #numbers = new Float64Array(LISTS).fill(Number.NaN)
  readonly #sums = new Array<string | undefined>(LISTS).fill(undefined)
  #characters = 0
  /** Of the latest pattern: most copies are newer, and need not be compared with any. */
  #invalidatedAt = 0
  /** No slot before it has changes. */
  #first = Number.POSITIVE_INFINITY
  /** The latest slot that ever had changes. */
  #last = Number.NEGATIVE_INFINITY
  /** Slots before it are not complete, for want of room. */
  #lowest = Number.NEGATIVE_INFINITY
  /**
   * The slot of most changes, since it was the present one a moment ago; and the oldest one that
   * was compared then.
   */
  #usual = Number.NaN
  #usualOldest = Number.NEGATIVE_INFINITY

  constructor({ wall }: Pick<Clock, 'wall'>, hashStart = 0) {
    this.#wall = wall
    this.#table = new PackedTable(createChangeCodec(), hashStart, CHANGES_MAX + 1)
    this.#lists.grow(CHANGES_MAX + 1)
  }

  /** False: it was known, or a later one of the same subject is. */
  note(change: CacheChange): boolean {
    this.#forgetAhead()
    const { invalidation_pattern: pattern, source_node: writer, timestamp } = change
    const name = subjectOf(change)
    const hash = this.#table.hash(name)
    const known = this.#table.find(name, hash)
    if (
      known !== NONE &&
      !isLater(timestamp, writer, this.#timeOf(known), this.#table.commonAt(known).writer)
    )
      return false
    const number = slotOf(timestamp)
    if (!this.#isCompared(number)) return true
    if (known === NONE) {
      this.#characters += name.length
      this.#enter(this.#table.add(name, hash, change), number)
    } else {
      this.#leave(known)
      this.#table.replace(known, name, change)
      this.#enter(known, number)
    }
    if (pattern !== '') {
      this.#patterns.delete(name)
      this.#patterns.set(name, change)
      this.#invalidatedAt = Math.max(this.#invalidatedAt, timestamp)
      if (this.#patterns.size > PATTERNS_MAX)
        this.#patterns.delete(this.#patterns.keys().next().value as string)
    }
    if (this.#first < this.#usualOldest || this.#isFull()) this.#forgetOldest(FORGOTTEN_AT_ONCE)
    return true
  }

  /**
   * Notes that an entry was written again, and finds the time for it.
   * @param from the earliest. Undefined: {@link note} it, and nothing happened
   */
  renew(text: string, writer: string, from: number): number | undefined {
    const change = this.#table.slotOf(text)
    if (change === NONE || this.#invalidatedAt > from || !this.#table.hasRoom(change, 0))
      return undefined
    const before = this.#table.commonAt(change)
    if (before.isDeleted || before.writer !== writer || before.key.tags.length > 0) return undefined
    const place = this.#table.placeOf(change)
    const at = timeAfter(from, place.numbers[place.at] as number)
    const number = slotOf(at)
    if (number !== this.#usual) return undefined
    const list = this.#lists.listOf(change)
    if (this.#numbers[list] === number) this.#sums[list] = undefined
    else {
      this.#leave(change)
      this.#enter(change, number)
    }
    place.numbers[place.at] = at
    return at
  }

  /** The latest change of an entry by itself. */
  latest(text: string): CacheChange | undefined {
    this.#forgetAhead()
    const change = this.#find(text)
    return change === NONE ? undefined : this.#table.valueAt(change, text)
  }

  /** A change after which a copy is out of date. */
  outdating(copy: Pick<Copy, 'key' | 'writtenAt' | 'writer'>): CacheChange | undefined {
    const { key, writer, writtenAt } = copy
    this.#forgetAhead()
    const text = keyText(key)
    const change = this.#find(text)
    if (
      change !== NONE &&
      isLater(this.#timeOf(change), this.#table.commonAt(change).writer, writtenAt, writer)
    )
      return this.#table.valueAt(change, text)
    if (this.#invalidatedAt <= writtenAt) return undefined
    for (const invalidation of this.#patterns.values()) {
      if (
        invalidation.timestamp > writtenAt &&
        matchesEntry(invalidation.invalidation_pattern, key)
      )
        return invalidation
    }
    return undefined
  }

  /**
   * When an entry last changed, by itself, or with others at a time that is still to come here.
   * Unix seconds
   */
  changedAt(key: CacheKey): number | undefined {
    this.#forgetAhead()
    const at = this.#changedByItselfAt(key)
    return this.#invalidatedAt === 0 || this.#invalidatedAt <= this.#wall()
      ? at
      : this.#withInvalidations(key, at)
  }

  /** When an entry last changed, by itself or with others. 0: that is not known. Unix seconds */
  outdatedAt(key: CacheKey): number {
    this.#forgetAhead()
    return this.#withInvalidations(key, this.#changedByItselfAt(key)) ?? 0
  }

  /**
   * What another node needs to compare.
   * @param toSlot default: the newest.
   * @param fromSlot default: the oldest that is compared
   */
  sums(toSlot?: number, fromSlot = 0): CacheChangeSums {
    const from_slot = Math.max(this.#oldestCompared(), fromSlot)
    const newest = this.#present() + SLOTS
    const to_slot = toSlot ?? newest
    const found: Record<string, string> = {}
    for (let number = from_slot; number <= Math.min(to_slot, newest); number++) {
      const sum = this.#sumOf(number)
      if (sum !== undefined) found[number] = sum
    }
    return { from_slot, to_slot, sums: found }
  }

  /** The changes known here in slots that differ. */
  differences({ from_slot, sums: theirs, to_slot }: CacheChangeSums): CacheChangeList {
    const from = Math.max(from_slot, this.#oldestCompared())
    const differing: number[] = []
    const changes: CacheChange[] = []
    for (let number = Math.min(to_slot, this.#present() + SLOTS); number >= from; number--) {
      if (this.#sumOf(number) === theirs[number]) continue
      differing.push(number)
      for (const change of this.inSlot(number)) changes.push(change)
      if (changes.length >= LISTED_MIN && number > from)
        return { from_slot: number, slots: differing, changes }
    }
    return { from_slot, slots: differing, changes }
  }

  /**
   * Sums of a slot in as many parts as make a question and its answer short together. Empty: it has
   * few changes.
   */
  parts(number: number): readonly string[] {
    const list = this.#listOf(number)
    let size = 0
    for (const _ of list === NONE ? [] : this.#lists.slots(list)) size++
    return size < PARTED_MIN
      ? []
      : this.#sumsIn(list, 2 ** Math.round(Math.log2(size * (CHANGE_BYTES / SUM_BYTES)) / 2))
  }

  /** The changes known here in parts that differ. */
  differencesInParts(theirs: CacheChangeParts): CacheChangeList {
    const oldest = this.#oldestCompared()
    const slots: number[] = []
    const parts: Record<string, readonly number[]> = {}
    const changes: CacheChange[] = []
    const asked = Object.keys(theirs).map(Number)
    for (const number of asked.sort((a, b) => b - a)) {
      if (!(number >= oldest && number <= this.#present() + SLOTS)) continue
      const sums = theirs[number] ?? []
      const mine = sums.length === 0 ? [] : this.#sumsIn(this.#listOf(number), sums.length)
      const differing = sums.flatMap((sum, part) => (sum === mine[part] ? [] : [part]))
      slots.push(number)
      if (sums.length > 0) parts[number] = differing
      for (const change of this.inSlot(number, sums.length, differing)) changes.push(change)
      if (changes.length >= LISTED_MIN) return { from_slot: number, slots, parts, changes }
    }
    return { from_slot: 0, slots, parts, changes }
  }

  /** @param chosen among so many parts; default: all */
  inSlot(number: number, parts = 0, chosen: readonly number[] = []): CacheChange[] {
    const list = this.#listOf(number)
    const found: CacheChange[] = []
    if (list === NONE) return found
    const wanted = new Set(chosen)
    for (const change of this.#lists.slots(list)) {
      const name = this.#table.keyAt(change)
      if (parts === 0 || wanted.has(partOf(name, parts)))
        found.push(this.#table.valueAt(change, name))
    }
    return found
  }

  /** How far back it reaches without a gap. */
  get coveredSeconds(): number {
    return (this.#present() - this.#oldest() + 1) * SLOT_SECONDS
  }

  get size(): number {
    return this.#table.size
  }

  #present(): number {
    return slotOf(this.#wall())
  }

  #oldest(): number {
    return Math.max(this.#present() - SLOTS + 1, this.#lowest)
  }

  #isFull(): boolean {
    return this.#table.size > CHANGES_MAX || this.#characters > CHARACTERS_MAX
  }

  /** Neither what nobody compares any more, nor what a wrong clock puts into a far future. */
  #isCompared(number: number): boolean {
    if (number === this.#usual) return true
    const now = this.#present()
    this.#usualOldest = this.#oldest()
    // Not a number is neither.
    if (!(number >= this.#usualOldest && number <= now + SLOTS)) return false
    if (number === now) this.#usual = number
    return true
  }

  /**
   * {@link NONE}: nothing is known, or only from a time that nobody compares: who missed what came
   * after it would believe it for ever.
   */
  #find(text: string): number {
    const change = this.#table.slotOf(text)
    return change !== NONE &&
      (this.#numbers[this.#lists.listOf(change)] as number) < this.#usualOldest
      ? NONE
      : change
  }

  #timeOf(change: number): number {
    const { at, numbers } = this.#table.placeOf(change)
    return numbers[at] as number
  }

  #enter(change: number, number: number): void {
    const list = number & (LISTS - 1)
    if (this.#numbers[list] !== number) {
      while (this.#lists.oldest(list) !== NONE) this.#forget(this.#lists.oldest(list))
      this.#numbers[list] = number
    }
    this.#sums[list] = undefined
    this.#lists.add(change, list)
    if (number < this.#first) this.#first = number
    if (number > this.#last) this.#last = number
  }

  #leave(change: number): void {
    this.#sums[this.#lists.listOf(change)] = undefined
    this.#lists.remove(change)
  }

  #forget(change: number): void {
    const name = this.#table.keyAt(change)
    this.#characters -= name.length
    if (this.#patterns.size > 0) this.#patterns.delete(name)
    this.#leave(change)
    this.#table.remove(change)
  }

  /**
   * The clock was set back: what was noted while it was far ahead is forgotten. It would win over
   * all that happens from now on. AntiEntropy brings back what others know.
   */
  #forgetAhead(): void {
    const newest = this.#present() + SLOTS
    if (this.#last <= newest) return
    for (const [list, number] of this.#numbers.entries())
      if (number > newest)
        while (this.#lists.oldest(list) !== NONE) this.#forget(this.#lists.oldest(list))
    this.#last = newest
    this.#lowest = Math.min(this.#lowest, this.#present())
    this.#usual = Number.NaN
    this.#usualOldest = this.#oldest()
    this.#invalidatedAt = Math.max(
      0,
      ...Array.from(this.#patterns.values(), ({ timestamp }) => timestamp),
    )
  }

  #listOf(number: number): number {
    const list = number & (LISTS - 1)
    return this.#numbers[list] === number && this.#lists.oldest(list) !== NONE ? list : NONE
  }

  /** Forgets some of what is too old, and what is too much. */
  #forgetOldest(max: number): void {
    for (let spare = max; this.#table.size > 0; spare--) {
      while (this.#listOf(this.#first) === NONE) this.#first++
      const isOld = this.#first < this.#usualOldest
      if (!this.#isFull() && (!isOld || spare <= 0)) return
      if (!isOld) {
        this.#lowest = this.#usualOldest = this.#first + 1
        if (this.#usual < this.#lowest) this.#usual = Number.NaN
      }
      this.#forget(this.#lists.oldest(this.#listOf(this.#first)))
    }
  }

  #oldestCompared(): number {
    this.#forgetAhead()
    this.#usualOldest = this.#oldest()
    this.#forgetOldest(FORGOTTEN_A_MINUTE)
    return this.#usualOldest
  }

  /** Independent of the order of the changes. Empty: a part has none. */
  #sumsIn(list: number, parts: number): string[] {
    const found = new Uint32Array(2 * parts)
    for (const change of list === NONE ? [] : this.#lists.slots(list)) {
      const name = this.#table.keyAt(change)
      const [high, low] = hash64(
        `${this.#timeOf(change)} ${this.#table.commonAt(change).writer} ${name}`,
      )
      const at = 2 * partOf(name, parts)
      found[at] = (found[at] as number) ^ high
      found[at + 1] = (found[at + 1] as number) ^ low
    }
    return Array.from({ length: parts }, (_, part) => {
      const [high, low] = [found[2 * part] as number, found[2 * part + 1] as number]
      return high === 0 && low === 0 ? '' : hex64(high, low)
    })
  }

  /** Undefined: it has no changes. */
  #sumOf(number: number): string | undefined {
    const list = this.#listOf(number)
    if (list === NONE) return undefined
    const known = this.#sums[list]
    if (known !== undefined) return known
    const [sum] = this.#sumsIn(list, 1)
    this.#sums[list] = sum
    return sum
  }

  /** The time of the latest change: `at`, or that of a later invalidation. */
  #withInvalidations(key: CacheKey, at: number | undefined): number | undefined {
    let latest = at
    for (const { invalidation_pattern: pattern, timestamp } of this.#patterns.values()) {
      if (timestamp > (latest ?? 0) && matchesEntry(pattern, key)) latest = timestamp
    }
    return latest
  }

  #changedByItselfAt(key: CacheKey): number | undefined {
    const change = this.#find(keyText(key))
    return change === NONE ? undefined : this.#timeOf(change)
  }
}

/** What it is about: changes of one subject replace each other. */
export function subjectOf({ invalidation_pattern: pattern, key }: CacheChange): string {
  return pattern === '' ? keyText(key) : `\n${pattern}`
}

/** The order of copies (`isNewer`), as far as it depends on when and by whom they were written. */
export function isLaterChange(a: CacheChange, b: CacheChange): boolean {
  return isLater(a.timestamp, a.source_node, b.timestamp, b.source_node)
}

function isLater(at: number, by: string, thanAt: number, thanBy: string): boolean {
  return at === thanAt ? compareCodePoints(by, thanBy) > 0 : at > thanAt
}

/** The same at each node. */
function partOf(name: string, parts: number): number {
  return parts === 1 ? 0 : hash64(name)[0] % parts
}

function slotOf(seconds: number): number {
  return Math.floor(seconds / SLOT_SECONDS)
}
