/**
 * Stores bytes outside the heap, in chains of fixed-size blocks. Writing and freeing them creates
 * no garbage, so memory use matches the amount stored, whereas a heap grows to several times that
 * amount before it is collected.
 */
import { grown } from './slots.ts'

export const BLOCK_BYTES = 256
/** Memory is allocated from the operating system in segments of this many blocks. */
const SEGMENT_BLOCKS = 4096
/**
 * The first segment is smaller, because many tables stay nearly empty. The block indexes between
 * its end and the second segment are unused.
 */
const FIRST_SEGMENT_BLOCKS = 128
const END = -1

export class ByteBlocks {
  readonly #segments: Buffer[] = []
  readonly #numbers: Float64Array[] = []
  /** The successor of each block, either in its chain or in the free list. */
  #next = new Int32Array(0)
  #free = END

  /**
   * Copies bytes into a new chain of blocks.
   * @returns The first block of the chain.
   */
  write(bytes: Buffer, length: number): number {
    const first = this.#take()
    let block = first
    for (let at = 0; ; at += BLOCK_BYTES) {
      const start = (block % SEGMENT_BLOCKS) * BLOCK_BYTES
      bytes.copy(
        this.#segments[Math.floor(block / SEGMENT_BLOCKS)] as Buffer,
        start,
        at,
        Math.min(length, at + BLOCK_BYTES),
      )
      if (at + BLOCK_BYTES >= length) break
      const next = this.#take()
      this.#next[block] = next
      block = next
    }
    this.#next[block] = END
    return first
  }

  /** Returns the segment that contains a block. {@link startOf} gives the block's offset in it. */
  bytesOf(block: number): Buffer {
    return this.#segments[Math.floor(block / SEGMENT_BLOCKS)] as Buffer
  }

  /** Returns the same segment as {@link bytesOf}, viewed as numbers. */
  numbersOf(block: number): Float64Array {
    return this.#numbers[Math.floor(block / SEGMENT_BLOCKS)] as Float64Array
  }

  startOf(block: number): number {
    return (block % SEGMENT_BLOCKS) * BLOCK_BYTES
  }

  read(first: number, into: Buffer, length: number): void {
    let block = first
    for (let at = 0; at < length; at += BLOCK_BYTES) {
      const start = (block % SEGMENT_BLOCKS) * BLOCK_BYTES
      const part = Math.min(BLOCK_BYTES, length - at)
      ;(this.#segments[Math.floor(block / SEGMENT_BLOCKS)] as Buffer).copy(
        into,
        at,
        start,
        start + part,
      )
      block = this.#next[block] as number
    }
  }

  free(first: number): void {
    let last = first
    while (this.#next[last] !== END) last = this.#next[last] as number
    this.#next[last] = this.#free
    this.#free = first
  }

  #take(): number {
    if (this.#free === END) this.#extend()
    const block = this.#free
    this.#free = this.#next[block] as number
    return block
  }

  #extend(): void {
    const from = this.#segments.length * SEGMENT_BLOCKS
    const blocks = from === 0 ? FIRST_SEGMENT_BLOCKS : SEGMENT_BLOCKS
    const to = from + blocks
    // The buffer is not shared with any thread. It is a SharedArrayBuffer because V8 counts
    // ordinary buffers towards its next full collection, and would run one every few megabytes
    // while a cache fills.
    const segment = new SharedArrayBuffer(blocks * BLOCK_BYTES)
    this.#segments.push(Buffer.from(segment))
    this.#numbers.push(new Float64Array(segment))
    if (to > this.#next.length) this.#next = grown(this.#next, 2 * to)
    for (let block = from; block < to; block++) this.#next[block] = block + 1 < to ? block + 1 : END
    this.#free = from
  }
}
