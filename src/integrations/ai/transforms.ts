/** Runs the application's transforms so that they see what they would see without MPREG. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { StreamTextTransform, TextStreamPart, ToolSet } from 'ai'
import type { AnswerOptions } from './chat-api.ts'

type StreamPart = TextStreamPart<ToolSet>
type PartTransform = TransformStream<StreamPart, StreamPart>

/**
 * It follows the content of a reply through the SDK, which may delay that content. A ping is the
 * one kind of part that leaves no trace in the result.
 */
export const END_OF_REPLY = { type: 'ping', isEndOfReply: true } as const

export function isEndOfReply(part: object): boolean {
  return 'isEndOfReply' in part
}

export class Transforms {
  #isStopped = false
  #entrance: TransformStreamDefaultController<StreamPart> | undefined

  /** Whether a transform has called `stopStream`. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** Adds a part before the first transform. */
  insert(part: StreamPart): void {
    if (!this.#isStopped) this.#entrance?.enqueue(part)
  }

  around(given: AnswerOptions['experimental_transform']): StreamTextTransform<ToolSet>[] {
    const first = (): PartTransform =>
      new TransformStream({
        start: (entrance) => {
          this.#entrance = entrance
        },
        transform: (part) => this.insert(part),
      })
    const others = [given ?? []].flat().map(
      (create): StreamTextTransform<ToolSet> =>
        (options) => {
          const stopStream = () => {
            this.#isStopped = true
            options.stopStream()
          }
          return withBypass(create({ ...options, stopStream }))
        },
    )
    return [first, ...others]
  }
}

/** Leads {@link END_OF_REPLY} around a transform, which might drop it or hold it back. */
function withBypass({ readable, writable }: PartTransform): PartTransform {
  const writer = writable.getWriter()
  let forwarded: Promise<void>
  return new TransformStream({
    start(output) {
      const sink = new WritableStream<StreamPart>({ write: (part) => output.enqueue(part) })
      forwarded = readable.pipeTo(sink).catch((error: unknown) => output.error(error))
    },
    async transform(part, output) {
      if (!isEndOfReply(part)) return writer.write(part)
      // The transform has handled all earlier parts, and its results arrive within this turn.
      await nextTurn()
      output.enqueue(part)
    },
    async flush() {
      // A transform that has terminated itself cannot be closed. Errors arrive through `readable`.
      await writer.close().catch(() => {})
      await forwarded
    },
  })
}
