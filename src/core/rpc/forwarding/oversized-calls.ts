/** Fails a call whose request or answer is too large for a link, and names the limit. */
import { orRaise, type RawJson, type SizeLimit } from '../../wire/index.ts'
import { errorValue } from './fabric-calls.ts'
import type { ForwarderParts } from './forwarder-parts.ts'

const TOO_LARGE = 'MessageTooLargeError'

export function oversizedRequest(
  parts: ForwarderParts,
  fun: string,
  bytes: number,
  hop: string,
): RangeError {
  const limit = parts.links.sizeLimit?.(hop)
  const message = `the arguments have about ${bytes} bytes, more than the link to ${hop} carries; send less${orRaise(limit)}`
  if (limit !== undefined) parts.observer.onTooLarge?.(fun, limit)
  return new RangeError(message)
}

/**
 * Returns the error value that is sent in the place of an answer.
 * @param fun A node that relays an answer does not know the function, so the caller adds it.
 */
export function oversizedAnswer(
  { links, observer }: ForwarderParts,
  fun: string | undefined,
  bytes: number,
  hop: string,
): RawJson {
  const limit = links.sizeLimit?.(hop)
  const error = `the answer has about ${bytes} bytes, more than the link to ${hop} carries (${links.frameBytesMax(hop)}); ask for less${orRaise(limit)}`
  if (fun === undefined) return errorValue({ error, command: '', error_type: TOO_LARGE, limit })
  if (limit !== undefined) observer.onTooLarge?.(fun, limit)
  return errorValue({ error, command: fun, error_type: TOO_LARGE })
}

/** Completes the error of a node that could not relay an answer, and returns any other as it is. */
export function withFunction(
  { observer }: ForwarderParts,
  fun: string,
  value: RawJson,
  { command, error, error_type: type, limit }: Readonly<Record<string, unknown>>,
): RawJson {
  const { bytesMax, node } = (limit ?? {}) as Partial<Record<keyof SizeLimit, unknown>>
  const isLimit = typeof node === 'string' && typeof bytesMax === 'number'
  if (type !== TOO_LARGE || command !== '' || typeof error !== 'string' || !isLimit) return value
  observer.onTooLarge?.(fun, { bytesMax, node })
  return errorValue({ error, command: fun, error_type: TOO_LARGE })
}
