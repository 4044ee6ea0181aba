/**
 * The log of recent changes on all nodes. It records which entries changed, when, and on which
 * node, but no values.
 *
 * Nodes compare their logs to find what they missed. The log is divided into slots by write time,
 * and each slot has a checksum of its changes, so nodes with equal checksums do not have to list
 * anything. Changes older than {@link HELD_SECONDS} are no longer compared; a node that was
 * unreachable for longer drops its old entries instead (see presence.ts). The cost therefore
 * depends on the write rate, not on the size of the cache.
 *
 * Every write is recorded and kept for half an hour, so the changes are stored outside the heap. As
 * objects they would cause frequent garbage collection, which delays all other work.
 */
import { type Clock, hash64, hex64 } from '../../../core/base/index.ts'
import { compareCodePoints } from '../../../core/wire/index.ts'
import type {
  CacheChange,
  CacheChangeList,
  CacheChangeParts,
  CacheChangeSums,
  CacheKey,
} from '../../wire/index.ts'
import { type Copy, timeAfter } from '../copies/copy.ts'
import { PackedTable } from '../engine/packed-table.ts'
import { NONE, SlotLists } from '../engine/slot-lists.ts'
import { keyText } from '../keys.ts'
import { matchesEntry } from '../levels.ts'
import { type ChangeOrigin, createChangeCodec } from './held-change.ts'

/** How long deletions and other changes are remembered. */
export const HELD_SECONDS = 1_800
const SLOT_SECONDS = 10
const SLOTS = HELD_SECONDS / SLOT_SECONDS
/** The maximum number of changes in the log, which take about 15 MB. */
const CHANGES_MAX = 50_000
/**
 * The maximum total length of the logged keys and patterns. It is more than a single frame can
 * carry.
 */
const CHARACTERS_MAX = 32 * 2 ** 20
/**
 * The maximum number of remembered invalidation patterns. Incoming copies are matched against each
 * of them.
 */
const PATTERNS_MAX = 1_000
/**
 * The number of old changes discarded with each new one. Discarding them all at once would block
 * other work.
 */
const FORGOTTEN_AT_ONCE = 4
/**
 * The number of old changes discarded at each comparison between nodes, which takes a few
 * milliseconds.
 */
const FORGOTTEN_PER_COMPARISON = 5_000
/** A list of changes ends with the slot that brings it to at least this length. */
const LISTED_MIN = 1_000
/** A slot with fewer changes than this is listed in full instead of being split into parts. */
const PARTED_MIN = 8
/** The average size of a change as text in a message. */
const CHANGE_BYTES = 200
const SUM_BYTES = 19
/**
 * The number of lists in the ring of slots. It is a power of two, and larger than the number of
 * slots that can be compared.
 */
const LISTS = 1_024

/** @param hashStart The hash seed. It should be random, because others choose the keys. */
export class Changes {
  readonly #wall: Pick<Clock, 'wall'>['wall']
  /** The latest change of each entry and of each invalidation pattern. */
  readonly #table: PackedTable<CacheChange, ChangeOrigin>
  readonly #patterns = new Map<string, CacheChange>()
  /** The changes of each slot. */
  readonly #lists = new SlotLists(LISTS)
  /**
   * For each list, the slot that it currently holds (`#numbers`) and the order-independent checksum
   * of its changes (`#sums`). A checksum is undefined if it has not been requested since the slot
   * last changed.
   */
  readonly #numbers = new Float64Array(LISTS).fill(Number.NaN)
  readonly #sums = new Array<string | undefined>(LISTS).fill(undefined)
  #characters = 0
  /**
   * The time of the latest invalidation by pattern. Most copies are newer, so they need not be
   * matched against any pattern.
   */
  #invalidatedAt = 0
  /** No slot before this one has changes. */
  #first = Number.POSITIVE_INFINITY
  /** The latest slot that ever had changes. */
  #last = Number.NEGATIVE_INFINITY
  /** Slots before this one are incomplete, because changes were discarded for lack of space. */
  #lowest = Number.NEGATIVE_INFINITY
  /**
   * The slot that was current at the last check, into which most changes fall (`#currentSlot`), and
   * the oldest slot that was still compared at that time (`#oldestSlot`).
   */
  #currentSlot = Number.NaN
  #oldestSlot = Number.NEGATIVE_INFINITY

  constructor({ wall }: Pick<Clock, 'wall'>, hashStart = 0) {
    this.#wall = wall
    this.#table = new PackedTable(createChangeCodec(), hashStart, CHANGES_MAX + 1)
    this.#lists.grow(CHANGES_MAX + 1)
  }

  /**
   * Records a change. Returns false if this change, or a later one for the same entry or pattern,
   * is already known.
   */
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
    if (this.#first < this.#oldestSlot || this.#isFull()) this.#forgetOldest(FORGOTTEN_AT_ONCE)
    return true
  }

  /**
   * A fast path that records a repeated write of an entry and returns the timestamp for it. If it
   * returns undefined, nothing has changed and the caller must use {@link note}.
   * @param from The earliest acceptable timestamp.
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
    if (number !== this.#currentSlot) return undefined
    const list = this.#lists.listOf(change)
    if (this.#numbers[list] === number) this.#sums[list] = undefined
    else {
      this.#leave(change)
      this.#enter(change, number)
    }
    place.numbers[place.at] = at
    return at
  }

  /** Returns the latest change of an entry, ignoring invalidations by pattern. */
  latest(text: string): CacheChange | undefined {
    this.#forgetAhead()
    const change = this.#find(text)
    return change === NONE ? undefined : this.#table.valueAt(change, text)
  }

  /** Returns a change that makes a copy out of date, if there is one. */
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
   * Returns when an entry last changed, in Unix seconds. Invalidations by pattern are considered
   * only while the latest of them is in the future by this node's clock.
   */
  changedAt(key: CacheKey): number | undefined {
    this.#forgetAhead()
    const at = this.#changedByItselfAt(key)
    return this.#invalidatedAt === 0 || this.#invalidatedAt <= this.#wall()
      ? at
      : this.#withInvalidations(key, at)
  }

  /**
   * Returns when an entry last changed or was invalidated by a pattern, in Unix seconds. Returns 0
   * if no change is known.
   */
  outdatedAt(key: CacheKey): number {
    this.#forgetAhead()
    return this.#withInvalidations(key, this.#changedByItselfAt(key)) ?? 0
  }

  /**
   * Returns the checksums that another node needs for a comparison.
   * @param toSlot The last slot to include. Defaults to the newest.
   * @param fromSlot The first slot to include. Defaults to the oldest that is still compared.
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

  /** Returns this node's changes in the slots whose checksums differ from the other node's. */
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
   * Splits a slot into parts and returns their checksums. The number of parts minimizes the
   * combined size of the request and its response. Returns an empty list if the slot has only a few
   * changes.
   */
  parts(number: number): readonly string[] {
    const list = this.#listOf(number)
    let size = 0
    for (const _ of list === NONE ? [] : this.#lists.slots(list)) size++
    return size < PARTED_MIN
      ? []
      : this.#sumsIn(list, 2 ** Math.round(Math.log2(size * (CHANGE_BYTES / SUM_BYTES)) / 2))
  }

  /** Returns this node's changes in the parts whose checksums differ from the other node's. */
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

  /**
   * Returns the changes in a slot.
   * @param parts The number of parts that the slot is split into. The default, 0, returns all
   *   changes.
   * @param chosen The parts whose changes are returned.
   */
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

  /** How far back the log reaches without a gap. */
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

  /**
   * Returns whether a slot takes part in comparisons. It does not if it is too old, or so far in
   * the future that a clock must have been wrong.
   */
  #isCompared(number: number): boolean {
    if (number === this.#currentSlot) return true
    const now = this.#present()
    this.#oldestSlot = this.#oldest()
    // The condition is negated so that NaN is rejected too.
    if (!(number >= this.#oldestSlot && number <= now + SLOTS)) return false
    if (number === now) this.#currentSlot = number
    return true
  }

  /**
   * Finds the latest change of an entry. Returns {@link NONE} if there is none or if it is too old
   * to be compared, because a node that missed a later change would otherwise trust the old one for
   * ever.
   */
  #find(text: string): number {
    const change = this.#table.slotOf(text)
    return change !== NONE &&
      (this.#numbers[this.#lists.listOf(change)] as number) < this.#oldestSlot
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
   * After the clock has been set back, discards the changes recorded while it was far ahead, which
   * would otherwise win over all new changes. `AntiEntropy` restores those that other nodes know.
   */
  #forgetAhead(): void {
    const newest = this.#present() + SLOTS
    if (this.#last <= newest) return
    for (const [list, number] of this.#numbers.entries())
      if (number > newest)
        while (this.#lists.oldest(list) !== NONE) this.#forget(this.#lists.oldest(list))
    this.#last = newest
    this.#lowest = Math.min(this.#lowest, this.#present())
    this.#currentSlot = Number.NaN
    this.#oldestSlot = this.#oldest()
    this.#invalidatedAt = Math.max(
      0,
      ...Array.from(this.#patterns.values(), ({ timestamp }) => timestamp),
    )
  }

  #listOf(number: number): number {
    const list = number & (LISTS - 1)
    return this.#numbers[list] === number && this.#lists.oldest(list) !== NONE ? list : NONE
  }

  /**
   * Discards up to `max` changes that are too old, and as many more as are needed to stay within
   * the limits.
   */
  #forgetOldest(max: number): void {
    for (let spare = max; this.#table.size > 0; spare--) {
      while (this.#listOf(this.#first) === NONE) this.#first++
      const isOld = this.#first < this.#oldestSlot
      if (!this.#isFull() && (!isOld || spare <= 0)) return
      if (!isOld) {
        this.#lowest = this.#oldestSlot = this.#first + 1
        if (this.#currentSlot < this.#lowest) this.#currentSlot = Number.NaN
      }
      this.#forget(this.#lists.oldest(this.#listOf(this.#first)))
    }
  }

  #oldestCompared(): number {
    this.#forgetAhead()
    this.#oldestSlot = this.#oldest()
    this.#forgetOldest(FORGOTTEN_PER_COMPARISON)
    return this.#oldestSlot
  }

  /**
   * Returns the checksum of each part of a list, which is independent of the order of the changes.
   * A part without changes has an empty string.
   */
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

  /** Returns the checksum of a slot, or undefined if the slot has no changes. */
  #sumOf(number: number): string | undefined {
    const list = this.#listOf(number)
    if (list === NONE) return undefined
    const known = this.#sums[list]
    if (known !== undefined) return known
    const [sum] = this.#sumsIn(list, 1)
    this.#sums[list] = sum
    return sum
  }

  /** Returns `at`, or the time of the latest matching invalidation if that is later. */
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

/**
 * Returns the key or pattern that a change applies to. A later change with the same subject
 * replaces an earlier one.
 */
export function subjectOf({ invalidation_pattern: pattern, key }: CacheChange): string {
  return pattern === '' ? keyText(key) : `\n${pattern}`
}

/** Orders changes by write time and then by writer, as `isNewer` orders copies. */
export function isLaterChange(a: CacheChange, b: CacheChange): boolean {
  return isLater(a.timestamp, a.source_node, b.timestamp, b.source_node)
}

function isLater(at: number, by: string, thanAt: number, thanBy: string): boolean {
  return at === thanAt ? compareCodePoints(by, thanBy) > 0 : at > thanAt
}

/** Returns the part that a subject belongs to. The result is the same on every node. */
function partOf(name: string, parts: number): number {
  return parts === 1 ? 0 : hash64(name)[0] % parts
}

function slotOf(seconds: number): number {
  return Math.floor(seconds / SLOT_SECONDS)
}
