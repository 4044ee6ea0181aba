/**
 * Zeroes the unused bytes of pages, directly in a database file. An instance is valid only while
 * its caller holds the write lock and the write-ahead log is empty. See README.md.
 */
import { readSync, writeSync } from 'node:fs'
import {
  checkLayout,
  childrenOf,
  isBtreeType,
  type OverflowChain,
  WORD,
  zeroUnused,
} from './btree-page.ts'

/** Offsets in the file's header: https://www.sqlite.org/fileformat2.html#the_database_header */
const HEADER = { reserved: 20, firstTrunk: 32, freePages: 36, autoVacuum: 52 }
const HEADER_BYTES = 100
const POINTER_MAP_ENTRY_BYTES = 5
/** The page at this offset holds no data, and on Windows it cannot be read. */
const LOCK_BYTE = 2 ** 30
/**
 * An overflow page begins with a page number. Below this number, its first byte is therefore 0 or
 * 1, which is not the type of any B-tree page.
 */
export const TYPED_PAGES_MAX = 2 ** 25

export interface FileSize {
  readonly pages: number
  readonly pageBytes: number
}

/** The constructor and `scrub` throw a `RangeError` instead of writing to a malformed structure. */
export class LockedPages {
  /** It has a 1 at the number of each trunk and leaf of the freelist. */
  readonly free: Uint8Array
  #written = 0
  readonly #file: number
  readonly #size: FileSize
  /** The number of bytes in use in each trunk of the freelist. */
  readonly #trunks = new Map<number, number>()
  /** It has a 1 at the number of each B-tree page, if the roots were given. */
  readonly #trees: Uint8Array | undefined
  readonly #hasPointerMaps: boolean
  /** Both buffers leave out the bytes that a file can reserve at the end of each page. */
  readonly #page: Buffer
  readonly #original: Buffer

  /** @param roots The first pages of all trees. A file needs them from {@link TYPED_PAGES_MAX}. */
  constructor(file: number, size: FileSize, roots?: readonly number[]) {
    const header = Buffer.alloc(HEADER_BYTES)
    readSync(file, header, 0, HEADER_BYTES, 0)
    this.#hasPointerMaps = header.readUInt32BE(HEADER.autoVacuum) !== 0
    this.#file = file
    this.#size = size
    this.#page = Buffer.alloc(size.pageBytes - header.readUInt8(HEADER.reserved))
    this.#original = Buffer.alloc(this.#page.length)
    this.free = new Uint8Array(size.pages + 1)
    this.#readFreelist()
    this.#trees = roots && this.#readTrees(roots)
  }

  /** The number of pages that it has changed. */
  get written(): number {
    return this.#written
  }

  /** An overflow page is scrubbed with the page of its cell, which alone knows its length. */
  scrub(number: number): void {
    if (number > this.#size.pages || this.#offsetOf(number) === LOCK_BYTE) return
    if (this.#isPointerMap(number)) return
    const page = this.#read(number)
    const header = headerOf(number)
    if (this.free[number] === 1) {
      page.fill(0, this.#trunks.get(number) ?? 0)
      this.#write(number)
    } else if (this.#trees?.[number] !== 0 && isBtreeType(page.readUInt8(header))) {
      const overflows = zeroUnused(page, header)
      this.#write(number)
      for (const overflow of overflows) this.#scrubTail(overflow)
    } else checkLayout(page.readUInt32BE(0) <= this.#size.pages, 'a page has an unknown type')
  }

  #scrubTail({ bytes, firstPage }: OverflowChain): void {
    const capacity = this.#page.length - WORD
    if (bytes % capacity === 0) return
    checkLayout(bytes < this.#size.pages * capacity, 'a row is larger than the file')
    let last = firstPage
    let next = firstPage
    for (let left = bytes; left > 0; left -= capacity) {
      checkLayout(next > 1 && this.free[next] === 0, 'an overflow chain is broken')
      last = next
      next = this.#read(last).readUInt32BE(0)
    }
    checkLayout(next === 0, 'an overflow chain is too long')
    this.#page.fill(0, WORD + (bytes % capacity))
    this.#write(last)
  }

  /** See https://www.sqlite.org/fileformat2.html#pointer_map_or_ptrmap_pages */
  #isPointerMap(number: number): boolean {
    if (!this.#hasPointerMaps || number < 2) return false
    const distance = Math.floor(this.#page.length / POINTER_MAP_ENTRY_BYTES) + 1
    const map = number - ((number - 2) % distance)
    return number === (this.#offsetOf(map) === LOCK_BYTE ? map + 1 : map)
  }

  /** All leaves of a tree have the same depth, so the siblings of a leaf need not be read. */
  #readTrees(roots: readonly number[]): Uint8Array {
    const trees = new Uint8Array(this.free.length)
    const visit = (siblings: readonly number[]): void => {
      for (const number of siblings) {
        checkLayout(trees[number] === 0 && this.free[number] === 0, 'a tree is malformed')
        trees[number] = 1
      }
      for (const number of siblings) {
        const children = childrenOf(this.#read(number), headerOf(number))
        if (children.length === 0) return
        visit(children)
      }
    }
    for (const root of roots) visit([root])
    return trees
  }

  #readFreelist(): void {
    const header = this.#read(1)
    let missing = header.readUInt32BE(HEADER.freePages)
    for (let trunk = header.readUInt32BE(HEADER.firstTrunk); trunk !== 0;) {
      this.#noteFree(trunk)
      const page = this.#read(trunk)
      const leaves = page.readUInt32BE(WORD)
      const end = (2 + leaves) * WORD
      for (let at = 2 * WORD; at < end; at += WORD) this.#noteFree(page.readUInt32BE(at))
      this.#trunks.set(trunk, end)
      missing -= 1 + leaves
      trunk = page.readUInt32BE(0)
    }
    checkLayout(missing === 0, 'the freelist has the wrong length')
  }

  #noteFree(number: number): void {
    checkLayout(number > 1 && this.free[number] === 0, 'the freelist is malformed')
    this.free[number] = 1
  }

  #read(number: number): Buffer {
    const { length } = this.#page
    const read = readSync(this.#file, this.#original, 0, length, this.#offsetOf(number))
    checkLayout(read === length, 'the file is truncated')
    this.#page.set(this.#original)
    return this.#page
  }

  /** Writes the page that was read last, if it has changed. */
  #write(number: number): void {
    const page = this.#page
    if (page.equals(this.#original)) return
    for (let at = 0; at < page.length;)
      at += writeSync(this.#file, page, at, page.length - at, this.#offsetOf(number) + at)
    this.#written++
  }

  #offsetOf(number: number): number {
    return (number - 1) * this.#size.pageBytes
  }
}

function headerOf(number: number): number {
  return number === 1 ? HEADER_BYTES : 0
}
