/** Turns the events of a run's output into the chunks that `useChat` shows. */
import type { UIMessageChunk } from 'ai'
import type { AnswerEvent } from './answer-output.ts'

interface ChunkEvent {
  readonly offset: number
  readonly value: UIMessageChunk
}

/** These chunks add no part to a message, so it does no harm if they come twice. */
const REPEATABLE = /^(?:finish-step|message-metadata|tool-output-.*)$/

/**
 * `useChat` can take back only the parts of the latest model call. That is enough, because the
 * earlier calls are stored steps.
 */
export class ShownChunks {
  /** The chunks that have added or completed parts since the latest `start-step`. */
  #shown: ChunkEvent[]
  /** The offset of the latest `start-step`, or undefined if that has been taken back. */
  #stepOffset: number | undefined = 0
  /** The offset of the last chunk that `useChat` can no longer take back. */
  #fixedOffset = 0
  /** It waits for the end of the run, so that the next request finds the answer in the store. */
  #finish: UIMessageChunk = { type: 'finish' }

  /** @param earlier The chunks of the answer that the run continues. A reset reaches them too. */
  constructor(earlier: readonly UIMessageChunk[]) {
    const from = earlier.findLastIndex(({ type }) => type === 'start-step') + 1
    this.#shown = earlier.slice(from).map((value) => ({ offset: 0, value }))
  }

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
      this.#fixedOffset = this.#shown.findLast(addsPart)?.offset ?? this.#fixedOffset
      this.#stepOffset = offset
      this.#shown = []
      return isShown ? [] : [chunk]
    }
    if (chunk.type !== 'start' && !Object(chunk).transient) this.#shown.push(event)
    return [chunk]
  }

  #rewind(offset: number): UIMessageChunk[] {
    if (offset < this.#fixedOffset)
      return [{ type: 'error', errorText: 'the answer has begun again: reload the page' }]
    if (offset < (this.#stepOffset ?? 0)) this.#stepOffset = undefined
    const kept = this.#shown.filter((event) => event.offset <= offset)
    const isReset = this.#shown.slice(kept.length).some(addsPart)
    this.#shown = kept
    return isReset ? [{ type: 'reset-step' }, ...kept.map(({ value }) => value)] : []
  }
}

function addsPart({ value }: ChunkEvent): boolean {
  return !REPEATABLE.test(value.type)
}
