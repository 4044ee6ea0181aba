/**
 * A table that stores keys and values as bytes outside the heap, for caches of hundreds of
 * megabytes. The process grows by little more than the stored data, and the garbage collector never
 * visits it. Each read decodes the value again, which takes less than half a microsecond.
 */
import { BLOCK_BYTES, ByteBlocks } from './byte-blocks.ts'
import type { EntryTable } from './entry-table.ts'
import { hashOf, SlotIndex } from './slot-index.ts'
import { NONE } from './slot-lists.ts'
import { grown, SLOTS_MIN } from './slots.ts'

/** Converts values to bytes and back. */
export interface Codec<V, Common> {
  /** How many numbers are stored with each value. */
  readonly numbers: number
  /**
   * Writes a value's numbers and its text.
   * @returns The part that the value shares with others, which remains an object on the heap.
   */
  encode(value: V, into: Scratch): Common
  decode(from: Place, key: string, common: Common): V
}

/**
 * The location of an entry's numbers, key and text, which are stored in that order. The parts that
 * are compared first are thus in the entry's first cache line.
 */
export interface Place {
  readonly numbers: Float64Array
  /** The index of the entry's first number in `numbers`. */
  readonly at: number
  readonly bytes: Buffer
  readonly textStart: number
  readonly textEnd: number
}

/** A reusable buffer for encoding one entry, and for reading an entry that spans several blocks. */
export class Scratch {
  bytes: Buffer = Buffer.alloc(0)
  /** The same memory as `bytes`, viewed as numbers. */
  numbers: Float64Array = new Float64Array(0)
  length = 0

  constructor() {
    this.reserve(4096)
  }

  /** Grows the buffer to at least `length` bytes, preserving its contents. */
  reserve(length: number): void {
    if (length <= this.bytes.length) return
    const larger = new ArrayBuffer(2 ** Math.ceil(Math.log2(length)))
    const bytes = Buffer.from(larger)
    this.bytes.copy(bytes, 0, 0, this.length)
    this.bytes = bytes
    this.numbers = new Float64Array(larger)
  }

  /**
   * Appends a string.
   * @returns The number of bytes written.
   */
  write(text: string): number {
    this.reserve(this.length + 3 * text.length)
    const written = this.bytes.write(text, this.length)
    this.length += written
    return written
  }
}

/**
 * A scratch buffer that a large value has grown beyond this size is released before the next write.
 */
const SCRATCH_MAX = 2 ** 20
const COMMONS_SHIFT = 12
const COMMONS = 1 << COMMONS_SHIFT

const BYTES_PER_NUMBER = 8
/** The number of integers per slot in `#spans`. One of them is unused. */
const SPAN = 4
/** The position of the integer that holds the entry's first block. */
const START = 0
const LENGTH = 1
const KEY_LENGTH = 2

/** Returns the memory that an entry of `length` bytes uses in a table. */
export function packedBytes(length: number): number {
  return Math.ceil(length / BLOCK_BYTES) * (BLOCK_BYTES + 4)
}

export class PackedTable<V, Common> implements EntryTable<V> {
  readonly #codec: Codec<V, Common>
  readonly #hashStart: number
  readonly #blocks = new ByteBlocks()
  readonly #free: number[] = []
  /**
   * The shared object of each slot. They are stored in chunks of {@link COMMONS}, because a single
   * array would be copied as a whole each time it grows.
   */
  readonly #commons: (Common | undefined)[][] = []
  readonly #index: SlotIndex
  /**
   * The {@link START}, {@link LENGTH} and {@link KEY_LENGTH} of each slot, interleaved because they
   * are read together.
   */
  #spans: Int32Array
  #scratch = new Scratch()
  /** The slot whose bytes are currently in the scratch buffer. */
  #loaded = NONE
  #size = 0
  /** The number of slots that have ever held an entry. */
  #used = 0
  /**
   * The most recently hashed key. Its hash is cached because a write looks up the same key several
   * times.
   */
  #hashed: string | undefined
  #hash = 0

  /**
   * @param hashStart The hash seed; see {@link hashOf}.
   * @param capacity The number of entries that fit before the per-slot arrays have to be copied
   *   into larger ones.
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

  /** @param ending A suffix of the key; see {@link find}. */
  hash(key: string, ending = ''): number {
    if (ending !== '') return hashOf(key, this.#hashStart, ending)
    if (key !== this.#hashed) {
      this.#hash = hashOf(key, this.#hashStart)
      this.#hashed = key
    }
    return this.#hash
  }

  /**
   * @param ending A suffix of the key. It is passed separately because concatenating the two
   *   strings would take longer than the lookup.
   */
  find(key: string, hash: number, ending = ''): number {
    const part = this.#index.part(hash)
    for (let place = part.first(hash); ; place = part.next(place)) {
      const slot = part.slotAt(place)
      if (slot === NONE || (part.hashAt(place) === hash && this.#hasKey(slot, key, ending)))
        return slot
    }
  }

  /**
   * Loads the entries that are needed next into the CPU cache. They are scattered in memory, so
   * reading them one by one would stall on each. The iterations of each loop here are independent,
   * which lets the CPU fetch many entries in parallel.
   * @param hashes The hashes of the entries' keys. The array is overwritten.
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
      // A cache line holds eight numbers, and most entries span at most three lines.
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

  /** Returns whether an entry's text can be replaced in place by a text of `bytes` bytes. */
  hasRoom(slot: number, bytes: number): boolean {
    return this.#textAt(slot) + bytes <= BLOCK_BYTES && this.#spanOf(slot, LENGTH) <= BLOCK_BYTES
  }

  /**
   * Replaces an entry's text in place, leaving its numbers unchanged. The caller must check
   * {@link hasRoom} first.
   */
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
    // Every eviction reads a key, so read only the first block. The value's other blocks are
    // scattered in memory and are not needed.
    const first = this.#spanOf(slot, START)
    const end = this.#blocks.startOf(first) + textAt
    return this.#blocks.bytesOf(first).toString('utf8', end - keyLength, end)
  }

  valueAt(slot: number, key: string): V {
    return this.read(slot, key, this.#codec.decode)
  }

  /** Reads part of a value, using the given decoder. */
  read<T>(slot: number, key: string, decode: Codec<T, Common>['decode']): T {
    return decode(this.placeOf(slot), key, this.commonAt(slot))
  }

  commonAt(slot: number): Common {
    return (this.#commons[slot >>> COMMONS_SHIFT] as Common[])[slot & (COMMONS - 1)] as Common
  }

  /** Returns the location of an entry. It is valid until another entry is read or written. */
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
    // The stored key has as many bytes as the wanted key has characters, so the two can be equal
    // only if each character is one byte.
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
