/**
 * The stored form of a durable queue's message: one line of JSON with its metadata, followed by its
 * payload unchanged. A store that was taken over from a Python node also contains messages in the
 * Python format.
 */

import { copiedText } from '../../../core/base/index.ts'
import { encodeJson, memberStarts, quoted, RawJson, valueText } from '../../../core/wire/index.ts'
import { JOB_BODY_START } from '../../storage/index.ts'
import type { ConcreteQueueOptions, QueueMessage, QueueMessageGuarantee } from '../../wire/index.ts'
import { isJob } from './jobs/job-store.ts'

type Head = [
  id: string,
  topic: string,
  guarantee: QueueMessageGuarantee,
  createdAt: number,
  /** Null stands for the queue's default options. */
  options: ConcreteQueueOptions | null,
]

/** Consecutive jobs usually have the same options, which are then encoded and parsed only once. */
interface KnownOptions {
  readonly options: ConcreteQueueOptions | null
  /** The end of a head with these options. */
  readonly end: string
}

const DEFAULT_OPTIONS: KnownOptions = { options: null, end: ',null]' }
/** This text occurs nowhere else in a head, because the quotes inside strings are escaped. */
const OPTIONS_START = ',{"priority":'
let written = DEFAULT_OPTIONS
let read = DEFAULT_OPTIONS

function headEnd(options: ConcreteQueueOptions): string {
  if (written.options !== options) written = { options, end: `,${JSON.stringify(options)}]` }
  return written.end
}

function headIn(line: string): Head {
  const { end, options } = read
  // V8 compares two strings many times faster than `endsWith` does with a slice of a longer one.
  if (options !== null && line.slice(-end.length) === end) {
    const head = JSON.parse(`${line.slice(0, -end.length)},null]`) as Head
    head[4] = options
    return head
  }
  const head = JSON.parse(line) as Head
  const start = head[4] === null ? -1 : line.indexOf(OPTIONS_START)
  if (start !== -1) read = { options: head[4], end: copiedText(line.slice(start)) }
  return head
}

export function storedText(message: QueueMessage, defaults: ConcreteQueueOptions): string {
  const { created_at, options, payload } = message
  const end = options === defaults ? DEFAULT_OPTIONS.end : headEnd(options)
  return `${headStart(message)}${created_at}${end}\n${payload.text}`
}

/** Returns the part of the stored text that comes before the time of creation. */
export function headStart(message: QueueMessage): string {
  const { delivery_guarantee, message_id, topic } = message
  const start = isJob(message) ? JOB_BODY_START : '['
  return `${start}${quoted(message_id)},${quoted(topic)},"${delivery_guarantee}",`
}

export function messageIn(text: string, defaults: ConcreteQueueOptions): QueueMessage {
  if (text.startsWith('{')) return pythonMessage(text)
  const end = text.indexOf('\n')
  const [message_id, topic, delivery_guarantee, created_at, options] = headIn(text.slice(0, end))
  return {
    message_id,
    topic,
    payload: new RawJson(text.slice(end + 1)),
    delivery_guarantee,
    options: options ?? defaults,
    created_at,
  }
}

const OPTIONS = [
  'priority',
  'delay_seconds',
  'visibility_timeout_seconds',
  'max_retries',
  'acknowledgment_timeout_seconds',
  'required_acknowledgments',
  'headers',
] as const satisfies readonly (keyof ConcreteQueueOptions)[]

/**
 * Parses a message in the Python format. It has all of its options, because a Python node fills in
 * the defaults when the message is sent.
 */
function pythonMessage(text: string): QueueMessage {
  const fields = JSON.parse(text) as Omit<QueueMessage, 'message_id' | 'options' | 'payload'> &
    ConcreteQueueOptions & { id: { id: string } }
  const options = Object.fromEntries(OPTIONS.map((name) => [name, fields[name]]))
  return {
    message_id: fields.id.id,
    topic: fields.topic,
    payload: new RawJson(valueText(text, memberStarts(text, 0).get('payload') ?? 0)),
    delivery_guarantee: fields.delivery_guarantee,
    options: options as unknown as ConcreteQueueOptions,
    created_at: fields.created_at,
  }
}

/**
 * Returns a payload as JSON text, which is how queues keep it.
 * @throws {EncodingError} If the payload cannot be encoded.
 */
export function rawOf(payload: unknown): RawJson {
  return payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
}
