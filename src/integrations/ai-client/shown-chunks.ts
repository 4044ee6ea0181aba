/** Turns the events of a run's output into the chunks that `useChat` shows. */
import type { UIMessageChunk } from 'ai'
import type { AnswerEvent } from './answer-output.ts'

type ChunkEvent = Extract<AnswerEvent, { type: 'chunk' }>

/** These chunks add no part to a message, so it does no harm if they come twice. */
const REPEATABLE = /^(?:start|finish|finish-step|abort|message-metadata|tool-output-.*)$/

/**
 * `useChat` can take back only the parts of the latest model call. That is enough, because the
 * earlier calls are stored steps.
 */
export class ShownChunks {
  /** The chunks that have added parts since the latest `start-step`. */
  #shown: ChunkEvent[] = []
  /** The offset of the latest `start-step`, or undefined if that has been taken back. */
  #stepOffset: number | undefined = 0
  /** The offset of the last chunk that `useChat` can no longer take back. */
  #fixedOffset = 0
  /** It waits for the end of the run, so that the next request finds the answer in the store. */
  #finish: UIMessageChunk = { type: 'finish' }

  take(event: AnswerEvent): UIMessageChunk[] {
    switch (event.type) {
      case 'chunk':
        return this.#add(event)
      case 'rewind':
        return this.#rewind(event.offset)
      case 'end':
        if (event.state === 'completed') return [this.#finish]
        // With any other reason, `sendAutomaticallyWhen` could continue an answer after its Stop.
        if (event.state === 'cancelled') return [{ type: 'finish', finishReason: 'interrupted' }]
        return [{ type: 'error', errorText: event.error ?? `the answer is ${event.state}` }]
    }
  }

  #add(event: ChunkEvent): UIMessageChunk[] {
    const { offset, value: chunk } = event
    if (chunk.type === 'finish') this.#finish = chunk
    if (chunk.type === 'finish' || chunk.type === 'abort') return []
    if (chunk.type === 'start-step') {
      // A reset leaves the beginning of its step in the message, and the next attempt uses that.
      const isShown = this.#stepOffset === undefined
      this.#fixedOffset = this.#shown.at(-1)?.offset ?? this.#fixedOffset
      this.#stepOffset = offset
      this.#shown = []
      return isShown ? [] : [chunk]
    }
    if (!REPEATABLE.test(chunk.type)) this.#shown.push(event)
    return [chunk]
  }

  #rewind(offset: number): UIMessageChunk[] {
    if (offset < this.#fixedOffset)
      return [{ type: 'error', errorText: 'the answer has begun again: reload the page' }]
    if (offset < (this.#stepOffset ?? 0)) this.#stepOffset = undefined
    const kept = this.#shown.filter((event) => event.offset <= offset)
    if (kept.length === this.#shown.length) return []
    this.#shown = kept
    return [{ type: 'reset-step' }, ...kept.map(({ value }) => value)]
  }
}
