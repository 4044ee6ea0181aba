/**
 * Estimates the size of messages as JSON, because links and consumers limit how many bytes they
 * accept at a time. The estimate is an upper bound. Only the payload, which is usually most of the
 * size, is measured exactly.
 */
import type { DeadLetter, QueueMessage } from '../../wire/index.ts'
import { QueueMessageTooLargeError } from './errors.ts'

/** The parts of a message that can be large. */
export type Sized = Pick<QueueMessage, 'topic' | 'payload' | 'options'>

/** The allowance for field names, numbers and the id. */
const FIELDS_BYTES = 1_024
/**
 * The maximum size of one character of a string, which occurs when it is escaped as in `\u0001`.
 */
const CHARACTER_BYTES = 6
/** The maximum size in UTF-8 of one character of text that is already JSON. */
const RAW_CHARACTER_BYTES = 3

export function messageBytes(message: Sized): number {
  return besidesPayload(message) + Buffer.byteLength(message.payload.text)
}

/**
 * Whether a message exceeds `bytesMax`. The payload is measured only if its length alone does not
 * prove that it fits.
 */
export function exceeds(message: Sized, bytesMax: number): boolean {
  return (
    besidesPayload(message) + message.payload.text.length * RAW_CHARACTER_BYTES > bytesMax &&
    messageBytes(message) > bytesMax
  )
}

export function letterBytes({ detail, last_delivered_to, message }: DeadLetter): number {
  let characters = detail?.length ?? 0
  for (const subscriber of last_delivered_to) characters += subscriber.length + 1
  return messageBytes(message) + FIELDS_BYTES + characters * CHARACTER_BYTES
}

/**
 * Returns as many of the first messages as fit in `bytesMax` bytes.
 * @throws {QueueMessageTooLargeError} If not even the first message fits.
 */
export function fitting<M extends QueueMessage>(
  queue: string,
  messages: readonly M[],
  bytesMax = Number.POSITIVE_INFINITY,
): M[] {
  if (bytesMax === Number.POSITIVE_INFINITY) return [...messages]
  let bytes = 0
  const end = messages.findIndex((message) => {
    bytes += messageBytes(message)
    return bytes > bytesMax
  })
  if (end === 0)
    throw new QueueMessageTooLargeError(queue, messages[0]?.message_id ?? '', bytes, bytesMax)
  return messages.slice(0, end === -1 ? undefined : end)
}

function besidesPayload({ options, topic }: Sized): number {
  const { fair_key = '', headers, order_key = '', replace_key = '' } = options
  let characters = topic.length + fair_key.length + order_key.length + replace_key.length
  for (const name in headers) characters += name.length + (headers[name]?.length ?? 0) + 1
  return FIELDS_BYTES + characters * CHARACTER_BYTES
}
