/**
 * Keys and values as bytes outside of the heap, for caches of hundreds of megabytes: the process
 * grows by little more than they hold, and the garbage collector has nothing to do with them.
 * Reading makes a value anew, which takes less than half a microsecond.
 */
import { BLOCK_BYTES, ByteBlocks } from './byte-blocks.ts'
import type { EntryTable } from './entry-table.ts'
import { hashOf, SlotIndex } from './slot-index.ts'
import { NONE } from './slot-lists.ts'
import { grown, SLOTS_MIN } from './slots.ts'

/** How values become bytes. */
export interface Codec<V, Common> {
  /** How many numbers a value has. */
  readonly numbers: number
  /**
   * Writes the numbers of a value, and a text.
   * @returns what it has in common with others, which stays an object
   */
  encode(value: V, into: Scratch): Common
  decode(from: Place, key: string, common: Common): V
}

/**
 * Where an entry is: its numbers, its key, and its text. What is compared first is in the first of
 * its cache lines.
 */
export interface Place {
  readonly numbers: Float64Array
  /** The first of its numbers. */
  readonly at: number
  readonly bytes: Buffer
  readonly textStart: number
  readonly textEnd: number
}

/** Where one entry is written, and read if it takes more than a block. */
export class Scratch {
  bytes: Buffer = Buffer.alloc(0)
  /** The same, as numbers. */
  numbers: Float64Array = new Float64Array(0)
  length = 0

  constructor() {
    this.reserve(4096)
  }

  /** Makes room for as many bytes; what is there stays. */
  reserve(length: number): void {
    if (length <= this.bytes.length) return
    const larger = new ArrayBuffer(2 ** Math.ceil(Math.log2(length)))
    const bytes = Buffer.from(larger)
    this.bytes.copy(bytes, 0, 0, this.length)
    this.bytes = bytes
    this.numbers = new Float64Array(larger)
  }

  /**
   * Appends a text.
   * @returns how many bytes it takes
   */
  write(text: string): number {
    this.reserve(this.length + 3 * text.length)
    const written = this.bytes.write(text, this.length)
    this.length += written
    return written
  }
}

/** Once a large value has passed through, its room is given back. */
const SCRATCH_MAX = 2 ** 20
const COMMONS_SHIFT = 12
const COMMONS = 1 << COMMONS_SHIFT

const BYTES_PER_NUMBER = 8
/** Numbers of a slot, one of them unused. */
const SPAN = 4
/** Its first block. */
const START = 0
const LENGTH = 1
const KEY_LENGTH = 2

/** What an entry of as many bytes takes in a table. */
export function packedBytes(length: number): number {
  return Math.ceil(length / BLOCK_BYTES) * (BLOCK_BYTES + 4)
}

export class PackedTable<V, Common> implements EntryTable<V> {
  readonly #codec: Codec<V, Common>
  readonly #hashStart: number
  readonly #blocks = new ByteBlocks()
  readonly #free: number[] = []
  /** In parts of {@link COMMONS}: an array that grows is copied as a whole. */
  readonly #commons: (Common | undefined)[][] = []
  readonly #index: SlotIndex
  /**
   * Of each slot, side by side since they are read together: {@link START}, {@link LENGTH},
   * {@link KEY_LENGTH}.
   */
  #spans: Int32Array
  #scratch = new Scratch()
  /** The slot whose bytes are in the scratch. */
  #loaded = NONE
  #size = 0
  /** Slots that have had an entry. */
  #used = 0
  /** The latest key that a hash was asked for. Who writes an entry looks for it several times. */
  #hashed: string | undefined
  #hash = 0

  /**
   * @param hashStart see {@link hashOf}
   * @param capacity how many entries it has room for without copying what it knows of them
   */
  constructor(codec: Codec<V, Common>, hashStart: number, capacity: number = SLOTS_MIN) {
    this.#codec = codec
    this.#hashStart = hashStart
    this.#index = new SlotIndex(capacity)
    this.#spans = new Int32Array(SPAN * capacity)
  }

  get size(): number {
    return this.#size
  }

  slotOf(key: string): number {
    return this.find(key, this.hash(key))
  }

  /** @param ending of the key, see {@link find} */
  hash(key: string, ending = ''): number {
    if (ending !== '') return hashOf(key, this.#hashStart, ending)
    if (key !== this.#hashed) {
      this.#hash = hashOf(key, this.#hashStart)
      this.#hashed = key
    }
    return this.#hash
  }

  /** @param ending of the key: to join the two would take longer than to find them */
  find(key: string, hash: number, ending = ''): number {
    const part = this.#index.part(hash)
    for (let place = part.first(hash); ; place = part.next(place)) {
      const slot = part.slotAt(place)
      if (slot === NONE || (part.hashAt(place) === hash && this.#hasKey(slot, key, ending)))
        return slot
    }
  }

  /**
   * Has the processor fetch entries that are needed next. They lie all over the memory, and each
   * would be waited for. No step here depends on the one before it, so many are fetched at the same
   * time.
   * @param hashes of their keys; they are overwritten
   */
  prefetch(hashes: Int32Array, count: number): void {
    if (this.#size === 0) return
    const index = this.#index
    const blocks = this.#blocks
    const spans = this.#spans
    for (let i = 0; i < count; i++) {
      const hash = hashes[i] as number
      const part = index.part(hash)
      hashes[i] = part.slotAt(part.first(hash))
    }
    for (let i = 0; i < count; i++)
      hashes[i] = spans[SPAN * Math.max(0, hashes[i] as number) + START] as number
    for (let i = 0; i < count; i++) {
      const block = hashes[i] as number
      const numbers = blocks.numbersOf(block)
      const at = blocks.startOf(block) / BYTES_PER_NUMBER
      // A cache line has eight, and most entries take up to three lines.
      hashes[i] =
        (numbers[at] as number) + (numbers[at + 8] as number) + (numbers[at + 16] as number)
    }
  }

  add(key: string, hash: number, value: V): number {
    const slot = this.#free.pop() ?? this.#used++
    if (slot >= COMMONS * this.#commons.length)
      this.#commons.push(new Array(COMMONS).fill(undefined))
    if (SPAN * slot >= this.#spans.length) this.#spans = grown(this.#spans, 2 * this.#spans.length)
    this.#store(slot, key, value)
    this.#index.add(slot, hash)
    this.#size++
    return slot
  }

  replace(slot: number, key: string, value: V): void {
    this.#blocks.free(this.#spanOf(slot, START))
    this.#store(slot, key, value)
  }

  /** Whether the text of an entry can be replaced by one of as many bytes where it is. */
  hasRoom(slot: number, bytes: number): boolean {
    return this.#textAt(slot) + bytes <= BLOCK_BYTES && this.#spanOf(slot, LENGTH) <= BLOCK_BYTES
  }

  /** Replaces the text of an entry that {@link hasRoom} for it; its numbers stay. */
  rewrite(slot: number, text: string, bytes: number): void {
    const block = this.#spanOf(slot, START)
    const textAt = this.#textAt(slot)
    this.#blocks.bytesOf(block).write(text, this.#blocks.startOf(block) + textAt)
    this.#spans[SPAN * slot + LENGTH] = textAt + bytes
  }

  remove(slot: number): void {
    this.#blocks.free(this.#spanOf(slot, START))
    this.#setCommon(slot, undefined)
    this.#index.remove(slot)
    this.#free.push(slot)
    this.#size--
    if (this.#loaded === slot) this.#loaded = NONE
  }

  keyAt(slot: number): string {
    const keyLength = this.#spanOf(slot, KEY_LENGTH)
    const textAt = this.#textAt(slot)
    if (textAt > BLOCK_BYTES)
      return this.placeOf(slot).bytes.toString('utf8', textAt - keyLength, textAt)
    // Each eviction asks for a key. The blocks of the value lie all over the memory, and are not
    // read for it.
    const first = this.#spanOf(slot, START)
    const end = this.#blocks.startOf(first) + textAt
    return this.#blocks.bytesOf(first).toString('utf8', end - keyLength, end)
  }

  valueAt(slot: number, key: string): V {
    return this.read(slot, key, this.#codec.decode)
  }

  /** Reads a part of a value. */
  read<T>(slot: number, key: string, decode: Codec<T, Common>['decode']): T {
    return decode(this.placeOf(slot), key, this.commonAt(slot))
  }

  commonAt(slot: number): Common {
    return (this.#commons[slot >>> COMMONS_SHIFT] as Common[])[slot & (COMMONS - 1)] as Common
  }

  /** Where an entry is, until another one is read or written. */
  placeOf(slot: number): Place {
    const length = this.#spanOf(slot, LENGTH)
    const first = this.#spanOf(slot, START)
    const textAt = this.#textAt(slot)
    if (length <= BLOCK_BYTES) {
      const blocks = this.#blocks
      const start = blocks.startOf(first)
      return {
        numbers: blocks.numbersOf(first),
        at: start / BYTES_PER_NUMBER,
        bytes: blocks.bytesOf(first),
        textStart: start + textAt,
        textEnd: start + length,
      }
    }
    const scratch = this.#scratch
    if (this.#loaded !== slot) {
      scratch.length = 0
      scratch.reserve(length)
      this.#blocks.read(first, scratch.bytes, length)
      scratch.length = length
      this.#loaded = slot
    }
    return {
      numbers: scratch.numbers,
      at: 0,
      bytes: scratch.bytes,
      textStart: textAt,
      textEnd: length,
    }
  }

  hashAt(slot: number): number {
    return this.#index.hashOf(slot)
  }

  *slots(): IterableIterator<number> {
    for (let slot = 0; slot < this.#used; slot++) if (this.commonAt(slot) !== undefined) yield slot
  }

  #setCommon(slot: number, common: Common | undefined): void {
    ;(this.#commons[slot >>> COMMONS_SHIFT] as (Common | undefined)[])[slot & (COMMONS - 1)] =
      common
  }

  #store(slot: number, key: string, value: V): void {
    if (this.#scratch.bytes.length > SCRATCH_MAX) this.#scratch = new Scratch()
    const scratch = this.#scratch
    scratch.length = BYTES_PER_NUMBER * this.#codec.numbers
    const spans = this.#spans
    spans[SPAN * slot + KEY_LENGTH] = scratch.write(key)
    this.#setCommon(slot, this.#codec.encode(value, scratch))
    spans[SPAN * slot + LENGTH] = scratch.length
    spans[SPAN * slot + START] = this.#blocks.write(scratch.bytes, scratch.length)
    this.#loaded = slot
  }

  #textAt(slot: number): number {
    return BYTES_PER_NUMBER * this.#codec.numbers + this.#spanOf(slot, KEY_LENGTH)
  }

  #spanOf(slot: number, part: number): number {
    return this.#spans[SPAN * slot + part] as number
  }

  #hasKey(slot: number, key: string, ending: string): boolean {
    const keyLength = this.#spanOf(slot, KEY_LENGTH)
    if (keyLength < key.length + ending.length) return false
    if (keyLength > key.length + ending.length) return this.keyAt(slot) === key + ending
    // As many bytes as characters: each is one, or they differ.
    const { bytes, textStart } = this.placeOf(slot)
    return (
      areBytesOf(key, bytes, textStart - keyLength) &&
      areBytesOf(ending, bytes, textStart - ending.length)
    )
  }
}

function areBytesOf(text: string, bytes: Buffer, start: number): boolean {
  for (let at = 0; at < text.length; at++)
    if (bytes[start + at] !== text.charCodeAt(at)) return false
  return true
}
