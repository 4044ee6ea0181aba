/**
 * A text that is joined from bytes of many values. To make a text of each one first would take
 * three times as long.
 */
import { Buffer } from 'node:buffer'

const BYTES_MIN = 64 * 1024
/** Once a long text was joined, its room is given back. */
const BYTES_MAX = 2 ** 20
const UTF8_BYTES_MAX = 3

export class JoinedText {
  #bytes = Buffer.allocUnsafeSlow(BYTES_MIN)
  #length = 0

  /** Begins anew, whatever is there. */
  clear(): void {
    this.#length = 0
  }

  /** @param code of a character below 128 */
  addCharacter(code: number): void {
    this.#reserve(1)
    this.#bytes[this.#length++] = code
  }

  /** @param text also one with characters of several bytes */
  add(text: string): void {
    this.#reserve(UTF8_BYTES_MAX * text.length)
    this.#length += this.#bytes.write(text, this.#length)
  }

  addBytes(from: Buffer, start: number, end: number): void {
    this.#reserve(end - start)
    this.#length += from.copy(this.#bytes, this.#length, start, end)
  }

  /** The whole text; the next one begins. */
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
