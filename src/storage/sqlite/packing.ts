/**
 * Calls and answers on their way between threads. What is posted is cloned, and that takes many times as long for a list of objects as for one text
 * and one array of numbers. So the frequent ones, new messages and removals, become numbers after one that says what follows, and their bodies
 * one text.
 */
import type { Call } from '../calls.ts'
import type { Failure } from '../errors.ts'
import type { Added, NewMessage, QueueChange } from '../queue-store.ts'

export type PostedAnswer = { readonly value: unknown } | { readonly failure: Failure }

/** @property others names of queues, and what is not frequent; numbers name their place */
export interface Packed {
  readonly numbers: Float64Array<ArrayBuffer>
  readonly text: string
  readonly others: readonly unknown[]
}

const ANYTHING = 0
const ADD = 1
const REMOVE = 2
const ADD_WITH_KEY = 3
const ADDED = 1
const DONE = 2

export function packCalls(calls: readonly Call[]): Packed {
  const numbers = createNumbers()
  const others: unknown[] = []
  let text = ''
  let queueAt = -1

  function placeOf(queue: unknown): number {
    // Most calls are about the queue of the one before.
    if (others[queueAt] !== queue) queueAt = others.push(queue) - 1
    return queueAt
  }

  for (const call of calls) {
    const [, method, queue, given] = call
    if (method === 'add' && isFrequent(given as NewMessage)) {
      const { body, dueMs, keep, rank, repeatKey, sentMs } = given as NewMessage
      const kind = repeatKey === undefined ? ADD : ADD_WITH_KEY
      text += body
      numbers.add(
        kind,
        placeOf(queue),
        body.length,
        rank,
        sentMs,
        dueMs ?? Number.NaN,
        Number(keep),
      )
      if (repeatKey === undefined) continue
      text += repeatKey.text
      numbers.add(repeatKey.text.length, repeatKey.endsMs)
    } else if (method === 'change' && (given as readonly QueueChange[]).every(isRemoval)) {
      numbers.add(REMOVE, placeOf(queue), (given as readonly QueueChange[]).length)
      for (const [, id] of given as readonly QueueChange[]) numbers.add(id as number)
    } else numbers.add(ANYTHING, others.push(call) - 1)
  }
  return { numbers: numbers.all(), text, others }
}

function isFrequent({ fingerprint, replaceable }: NewMessage): boolean {
  return fingerprint === undefined && replaceable === undefined
}

function isRemoval([what]: QueueChange): boolean {
  return what === 'remove'
}

export function unpackCalls({ numbers, others, text }: Packed): Call[] {
  const calls: Call[] = []
  let at = 0
  let textAt = 0
  const next = (): number => numbers[at++] as number
  const nextText = (): string => {
    const from = textAt
    textAt += next()
    return text.slice(from, textAt)
  }
  while (at < numbers.length) {
    const kind = next()
    const other = others[next()]
    if (kind === ANYTHING) calls.push(other as Call)
    else if (kind === ADD || kind === ADD_WITH_KEY) {
      const body = nextText()
      const [rank, sentMs, due, keep] = [next(), next(), next(), next() === 1]
      const dueMs = Number.isNaN(due) ? null : due
      const message: NewMessage = { body, rank, sentMs, dueMs, keep }
      const repeatKey = kind === ADD ? undefined : { text: nextText(), endsMs: next() }
      calls.push(['queues', 'add', other, repeatKey ? { ...message, repeatKey } : message])
    } else {
      const changes: QueueChange[] = []
      for (let left = next(); left > 0; left--) changes.push(['remove', next()])
      calls.push(['queues', 'change', other, changes])
    }
  }
  return calls
}

export function packAnswers(answers: readonly PostedAnswer[]): Packed {
  const numbers = createNumbers()
  const others: unknown[] = []
  for (const answer of answers) {
    const value = 'value' in answer ? answer.value : null
    if (value === undefined) numbers.add(DONE)
    else if (isAdded(value) && value.previous === undefined)
      numbers.add(ADDED, value.id, Number(value.isKept))
    else numbers.add(ANYTHING, others.push(answer) - 1)
  }
  return { numbers: numbers.all(), text: '', others }
}

function isAdded(value: unknown): value is Added {
  return typeof value === 'object' && value !== null && 'isKept' in value
}

export function unpackAnswers({ numbers, others }: Packed): PostedAnswer[] {
  const answers: PostedAnswer[] = []
  for (let at = 0; at < numbers.length; ) {
    const kind = numbers[at++]
    if (kind === DONE) answers.push({ value: undefined })
    else if (kind === ADDED)
      answers.push({ value: { id: numbers[at++], isKept: numbers[at++] === 1 } })
    else answers.push(others[numbers[at++] as number] as PostedAnswer)
  }
  return answers
}

const SCRATCH_NUMBERS = 1_024
/** A larger one is not kept: a single burst may have needed it. */
const SCRATCH_NUMBERS_MAX = 65_536
/** Used again and again: only one list is made at a time. */
let scratch = new Float64Array(SCRATCH_NUMBERS)

/** A list that is an array of the machine's numbers from the beginning. */
function createNumbers() {
  let count = 0
  return {
    add(...values: readonly number[]): void {
      if (count + values.length > scratch.length) {
        const larger = new Float64Array(2 * (count + values.length))
        larger.set(scratch)
        scratch = larger
      }
      for (const value of values) scratch[count++] = value
    },
    all(): Float64Array<ArrayBuffer> {
      const numbers = scratch.slice(0, count)
      if (scratch.length > SCRATCH_NUMBERS_MAX) scratch = new Float64Array(SCRATCH_NUMBERS)
      return numbers
    },
  }
}
