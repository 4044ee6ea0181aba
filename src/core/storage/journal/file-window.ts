/** Reads a file in large chunks, so that adjacent ranges need only one system call. */
import { readSync } from 'node:fs'

export const PART_BYTES = 2 ** 20

export class FileWindow {
  readonly #file: number
  #part = Buffer.alloc(0)
  #partAt = 0

  constructor(file: number) {
    this.#file = file
  }

  /**
   * Returns `length` bytes, starting at the file offset `place`.
   * @param end The offset at which the file's data ends. The requested range must lie before it.
   */
  bytesAt(place: number, length: number, end: number): Buffer {
    if (place < this.#partAt || place + length > this.#partAt + this.#part.length) {
      const part = Buffer.allocUnsafe(Math.max(length, Math.min(PART_BYTES, end - place)))
      for (let read = 0; read < part.length;)
        read += readSync(this.#file, part, read, part.length - read, place + read)
      this.#part = part
      this.#partAt = place
    }
    return this.#part.subarray(place - this.#partAt, place - this.#partAt + length)
  }
}
