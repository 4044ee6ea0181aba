/**
 * Encodes the calls and results that travel between threads. Posted values are cloned, and cloning
 * objects or a typed array takes many times longer than cloning one flat array of numbers and
 * strings. The frequent calls, which add and remove messages, are therefore flattened into such
 * values, each preceded by a numeric type tag.
 */

import type { Failure } from '../../../core/storage/errors.ts'
import type { Call } from '../../../jobs/storage/calls.ts'
import type { Added, NewMessage, QueueChange } from '../../../jobs/storage/queue-store.ts'

export type PostedAnswer = { readonly value: unknown } | { readonly failure: Failure }

export type Packed = readonly unknown[]

const ANYTHING = 0
/** The tag that sets the queue for the calls that follow it. */
const QUEUE = 1
const ADD = 2
const ADD_WITH_KEY = 3
const REMOVE = 4
const ADDED = 1
const DONE = 2

export function packCalls(calls: readonly Call[]): Packed {
  const packed: unknown[] = []
  let current: unknown
  for (const call of calls) {
    const [, method, queue, given, mode] = call
    const isAdd = method === 'add' && isFrequent(given as NewMessage)
    const isChange = method === 'change' && mode !== 'resuming'
    if (!isAdd && !(isChange && (given as readonly QueueChange[]).every(isRemoval))) {
      packed.push(ANYTHING, call)
      continue
    }
    if (queue !== current) packed.push(QUEUE, queue)
    current = queue
    if (isAdd) packMessage(packed, given as NewMessage)
    else packRemovals(packed, given as readonly QueueChange[])
  }
  return packed
}

function isFrequent({ fingerprint, job, replaceable, terms }: NewMessage): boolean {
  return (fingerprint ?? replaceable ?? job ?? terms) === undefined
}

function isRemoval([what]: QueueChange): boolean {
  return what === 'remove'
}

function packMessage(packed: unknown[], message: NewMessage): void {
  const { body, dueMs, keep, rank, repeatKey, sentMs } = message
  packed.push(repeatKey === undefined ? ADD : ADD_WITH_KEY, body, rank, sentMs, dueMs, keep)
  if (repeatKey !== undefined) packed.push(repeatKey.text, repeatKey.endsMs)
}

function packRemovals(packed: unknown[], removals: readonly QueueChange[]): void {
  packed.push(REMOVE, removals.length)
  for (const [, id] of removals) packed.push(id)
}

export function unpackCalls(packed: Packed): Call[] {
  const calls: Call[] = []
  let at = 0
  let queue = ''
  const next = <T>(): T => packed[at++] as T
  while (at < packed.length) {
    const kind = next<number>()
    if (kind === ANYTHING) calls.push(next())
    else if (kind === QUEUE) queue = next()
    else if (kind === REMOVE) {
      const changes: QueueChange[] = []
      for (let left = next<number>(); left > 0; left--) changes.push(['remove', next<number>()])
      calls.push(['queues', 'change', queue, changes])
    } else {
      const message: NewMessage = {
        body: next(),
        rank: next(),
        sentMs: next(),
        dueMs: next(),
        keep: next(),
        repeatKey: kind === ADD ? undefined : { text: next(), endsMs: next() },
      }
      calls.push(['queues', 'add', queue, message])
    }
  }
  return calls
}

export function packAnswers(answers: readonly PostedAnswer[]): Packed {
  const packed: unknown[] = []
  for (const answer of answers) {
    const value = 'value' in answer ? answer.value : null
    if (value === undefined) packed.push(DONE)
    else if (isAdded(value) && value.previous === undefined)
      packed.push(ADDED, value.id, value.isKept)
    else packed.push(ANYTHING, answer)
  }
  return packed
}

function isAdded(value: unknown): value is Added {
  return typeof value === 'object' && value !== null && 'isKept' in value
}

export function unpackAnswers(packed: Packed): PostedAnswer[] {
  const answers: PostedAnswer[] = []
  for (let at = 0; at < packed.length;) {
    const kind = packed[at++]
    if (kind === DONE) answers.push({ value: undefined })
    else if (kind === ADDED) answers.push({ value: { id: packed[at++], isKept: packed[at++] } })
    else answers.push(packed[at++] as PostedAnswer)
  }
  return answers
}
