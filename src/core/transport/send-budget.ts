/**
 * Decides what a connection does with a message when its send buffer is filling up.
 *
 * Messages that are pushed at a reader, such as notifications, count against `sendBufferBytesMax`.
 * Beyond it the reader is too slow, and the connection is closed.
 *
 * Requests, answers and frames between nodes may wait beyond that limit. A few large ones that are
 * ready together say nothing about the reader, and closing the connection would lose all other
 * calls on it. They have an allowance of their own. When that is used up, only large ones are
 * refused, and small ones count against the ordinary limit.
 */
import { SendBufferFullError } from './errors.ts'

/** The allowance, as a multiple of `sendBufferBytesMax`. */
const ALLOWANCE_FACTOR = 4
/** Messages up to this size, which include all batches of publications, are never refused. */
const SMALL_MESSAGE_BYTES = 128 * 1024

export class SendBudget {
  readonly #bytesMax: number
  /** The part of the waiting bytes that counts against the allowance, at most. */
  #allowedBytes = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /**
   * Returns false if the connection must be closed as too slow.
   * @param bytes of the message
   * @param waiting bytes that the kernel has not taken yet
   * @throws SendBufferFullError if only this message is refused
   */
  admits(bytes: number, waiting: number, mayWait: boolean): boolean {
    this.#allowedBytes = Math.min(this.#allowedBytes, waiting)
    const allowance = this.#bytesMax * ALLOWANCE_FACTOR
    if (mayWait && waiting <= allowance) {
      this.#allowedBytes += bytes
      return true
    }
    if (mayWait && bytes > SMALL_MESSAGE_BYTES)
      throw new SendBufferFullError(bytes, waiting, allowance)
    return waiting - this.#allowedBytes <= this.#bytesMax
  }
}
