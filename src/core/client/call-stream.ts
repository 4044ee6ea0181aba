/**
 * Streams the partial results of a call to a loop. The function can run ahead of the loop by a
 * bounded number of parts, and is cancelled if the loop ends early.
 */
import { ResultInbox, type ResultStream } from '../base/index.ts'
import { CallCancelledError } from './errors.ts'
import type { PartReceiver } from './followed-requests.ts'
import type { StreamOptions } from './options.ts'

export type Follow = (
  options: StreamOptions & { readonly signal: AbortSignal },
  receiver: PartReceiver,
) => Promise<unknown>

const PARTS_AHEAD = 100
/**
 * The client reports what it has consumed after this many characters. The node pauses a function
 * once a few times this amount is unacknowledged.
 */
const UNREPORTED_CHARACTERS_MAX = 256 * 1024

export function streamCall(
  follow: Follow,
  fun: string,
  { onProgress, partsMax = PARTS_AHEAD, signal, ...options }: StreamOptions,
): ResultStream {
  const controller = new AbortController()
  const abort = (): void => controller.abort(signal?.reason)
  let report = (_count: number): void => {}
  let reported = 0
  let characters = 0
  const stream = new ResultInbox({
    taken(count, isEmpty) {
      if (count - reported < partsMax / 2 && !(isEmpty && characters >= UNREPORTED_CHARACTERS_MAX))
        return
      reported = count
      characters = 0
      report(count)
    },
    cancel: () =>
      controller.abort(
        new CallCancelledError(`the loop over the parts of '${fun}' ended before the function did`),
      ),
  })
  const receiver: PartReceiver = {
    partsAhead: partsMax,
    onProgress,
    received(parts, length, taken) {
      report = taken
      characters += length
      for (const part of parts) stream.put(part)
    },
  }
  if (signal?.aborted === true) abort()
  else signal?.addEventListener('abort', abort, { once: true })
  follow({ ...options, signal: controller.signal }, receiver)
    .then(
      (result) => stream.finish(result),
      (error: unknown) => stream.fail(error),
    )
    .finally(() => signal?.removeEventListener('abort', abort))
  return stream
}
