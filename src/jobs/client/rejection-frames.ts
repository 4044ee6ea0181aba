/**
 * Adds to a message's rejection the stack frame in which its handler threw. Earlier releases refuse
 * that argument, so it is sent only after a node has said that it takes it.
 */
import { describeThrown } from '../../core/base/index.ts'
import { frameOf, storedError } from '../../core/wire/browser.ts'
import type { ConsumerCalls } from './consumer-calls.ts'

const UNKNOWN_FRAME = "unexpected keyword argument 'frame'"

export class RejectionFrames {
  readonly #calls: ConsumerCalls
  /** What the answer to the latest rejection has said. */
  #isTaken = false

  constructor(calls: ConsumerCalls) {
    this.#calls = calls
  }

  /** Calls `queue_nack`, and returns its answer. */
  async reject(kwargs: Readonly<Record<string, unknown>>, thrown: unknown): Promise<unknown> {
    const frame = this.#isTaken ? frameOf(storedError(thrown)) : undefined
    try {
      const answer = await this.#calls.ask('queue_nack', frame ? { ...kwargs, frame } : kwargs)
      this.#isTaken = (answer as { readonly takes_frame?: boolean }).takes_frame === true
      return answer
    } catch (error) {
      if (!frame || !describeThrown(error).message.includes(UNKNOWN_FRAME)) throw error
      // The client has moved to a node of an earlier release since its latest rejection.
      this.#isTaken = false
      return this.#calls.ask('queue_nack', kwargs)
    }
  }
}
