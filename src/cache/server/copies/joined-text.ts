/**
 * Builds one string from the bytes of many values. Decoding each value into a string first would
 * take three times as long.
 */
import { Buffer } from 'node:buffer'

const BYTES_MIN = 64 * 1024
/** A buffer that has grown beyond this size is released once its text has been taken. */
const BYTES_MAX = 2 ** 20
const UTF8_BYTES_MAX = 3

export class JoinedText {
  #bytes = Buffer.allocUnsafeSlow(BYTES_MIN)
  #length = 0

  /** Discards the current contents. */
  clear(): void {
    this.#length = 0
  }

  /** @param code The code of an ASCII character (below 128). */
  addCharacter(code: number): void {
    this.#reserve(1)
    this.#bytes[this.#length++] = code
  }

  /** @param text Any string, including one with multi-byte characters. */
  add(text: string): void {
    this.#reserve(UTF8_BYTES_MAX * text.length)
    this.#length += this.#bytes.write(text, this.#length)
  }

  addBytes(from: Buffer, start: number, end: number): void {
    this.#reserve(end - start)
    this.#length += from.copy(this.#bytes, this.#length, start, end)
  }

  /** Returns the whole text and resets the buffer for the next one. */
  take(): string {
    const text = this.#bytes.toString('utf8', 0, this.#length)
    this.#length = 0
    if (this.#bytes.length > BYTES_MAX) this.#bytes = Buffer.allocUnsafeSlow(BYTES_MIN)
    return text
  }

  #reserve(more: number): void {
    const needed = this.#length + more
    if (needed <= this.#bytes.length) return
    const larger = Buffer.allocUnsafeSlow(2 ** Math.ceil(Math.log2(needed)))
    this.#bytes.copy(larger, 0, 0, this.#length)
    this.#bytes = larger
  }
}
