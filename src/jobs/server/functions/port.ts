/**
 * The way from the application that embeds a node to its queues, for the operations that every
 * message, job or step needs. Arguments and results pass as values, so no frame is encoded or
 * parsed. The executor still runs each call, and so applies rights, traces and measurements.
 *
 * The application and the queue never share an object. Its payloads and results are encoded when it
 * makes a call, and parsed anew for each answer. A call with an argument that a node would refuse
 * takes the way of a frame instead, which gives it the usual error.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import {
  encodeJson,
  encodeValidated,
  fitsInList,
  RawJson,
  wholeCharacters,
} from '../../../core/wire/index.ts'
import {
  QUEUE_OPERATIONS,
  type QueueInput,
  type QueueOutput,
  type QueueParameter,
} from '../../wire/index.ts'
import type { QueueAccess } from '../serving/queue-access.ts'
import type { Port, PortCall } from '../serving/queue-api.ts'
import { implementationOf } from './queue-operation.ts'

const asItIs = <T>(answer: T): T => answer

/** The operations of the port, each with the function that copies its answer for the caller. */
const ANSWERS = {
  queue_send: asItIs,
  queue_send_many: asItIs,
  queue_job_submit: asItIs,
  queue_job_submit_many: (answers) => answers.map(parsedIfRaw),
  queue_job_status: (reports) =>
    reports.map((report) => ({ ...report, result: parsedIfRaw(report.result) })),
  queue_receive: (messages) =>
    messages.map((message) => ({
      ...message,
      payload: message.payload.parse(),
      options: { ...message.options, headers: { ...message.options.headers } },
    })),
  queue_ack: asItIs,
  queue_ack_many: asItIs,
  queue_job_complete: asItIs,
  queue_job_complete_many: asItIs,
  queue_job_read: asItIs,
  queue_job_step: asItIs,
} as const satisfies {
  readonly [Name in keyof typeof QUEUE_OPERATIONS]?: (answer: QueueOutput<Name>) => unknown
}

type PortOperation = keyof typeof ANSWERS

interface Entry {
  readonly parameters: readonly (readonly [name: string, QueueParameter<unknown>, Copy])[]
  run(input: QueueInput<PortOperation>, call: Call): unknown
  read(answer: unknown): unknown
}

/** Stands for an argument that the port does not take. */
const UNFIT = Symbol('unfit')

type Copy = (given: unknown) => unknown

export class QueuePort implements Port {
  readonly #access: QueueAccess
  readonly #entries = new Map<string, Entry>()

  constructor(access: QueueAccess, functions: readonly SystemFunction[]) {
    this.#access = access
    for (const fn of functions) {
      if (!Object.hasOwn(ANSWERS, fn.name)) continue
      const fun = fn.name as PortOperation
      const parameters = Object.entries<QueueParameter<unknown>>(QUEUE_OPERATIONS[fun].input).map(
        ([name, parameter]) => [name, parameter, copyFor(name, parameter)] as const,
      )
      const read = ANSWERS[fun] as Entry['read']
      this.#entries.set(fun, { parameters, run: implementationOf(fn, fun), read })
    }
  }

  prepare(
    fun: string,
    given: readonly unknown[],
    named: Readonly<Record<string, unknown>> = {},
  ): PortCall | undefined {
    const entry = this.#entries.get(fun)
    if (entry === undefined) return undefined
    const values: Record<string, unknown> = {}
    let args: readonly unknown[] = []
    for (const [at, [name, parameter, copy]] of entry.parameters.entries()) {
      let value: unknown
      if (parameter.kind === 'var_positional') {
        const rest = given.slice(at).map(carried)
        args = [values.queue_name, ...rest]
        value = rest.includes(UNFIT) ? UNFIT : rest
      } else if (at >= given.length) value = argumentOf(parameter, named[name], copy)
      else value = name === 'payload' ? carried(given[at]) : copy(given[at])
      if (value === UNFIT) return undefined
      values[name] = value
    }
    const input = values as QueueInput<PortOperation>
    return {
      fun,
      args,
      kwargs: args.length > 0 ? {} : values,
      run: (call) => this.#access.whenFound(input.queue_name, call, () => entry.run(input, call)),
      read: entry.read,
    }
  }
}

function argumentOf(parameter: QueueParameter<unknown>, given: unknown, copy: Copy): unknown {
  const isLeftOut = given === undefined || (given === null && parameter.default === null)
  if (!isLeftOut) return copy(given)
  return 'default' in parameter ? parameter.default : UNFIT
}

/** Lists and dictionaries without values of the application are made by the client for one call. */
function copyFor(name: string, { type }: QueueParameter<unknown>): Copy {
  if (type === 'Any') return encoded
  if (name === 'options' || name === 'after') return encodedUnlessEmpty
  if (name === 'messages') return wellFormedRows
  if (type.startsWith('str'))
    return (given) => (typeof given === 'string' ? given.toWellFormed() : UNFIT)
  if (type.startsWith('int')) return (given) => (Number.isInteger(given) ? given : UNFIT)
  if (type.startsWith('float')) return (given) => (Number.isFinite(given) ? given : UNFIT)
  return asItIs
}

/** The rows of a batch of completions have the results as JSON text. */
function wellFormedRows(given: unknown): unknown {
  const rows = given as readonly (readonly unknown[])[]
  const isOdd = (cell: unknown): cell is string => typeof cell === 'string' && !cell.isWellFormed()
  return rows.map((row) =>
    row.some(isOdd) ? row.map((cell) => (isOdd(cell) ? cell.toWellFormed() : cell)) : row,
  )
}

function encoded(value: unknown): unknown {
  try {
    return carried(new RawJson(encodeValidated(encodeJson, value)))
  } catch {
    return UNFIT
  }
}

function encodedUnlessEmpty(value: unknown): unknown {
  for (const _ in value as object) return encoded(value)
  return null
}

/** Takes a payload that is known to be JSON. Lone surrogates are replaced, as in a frame. */
function carried(payload: unknown): unknown {
  if (!(payload instanceof RawJson && fitsInList(payload.text))) return UNFIT
  const text = wholeCharacters(payload.text).toWellFormed()
  return text === payload.text ? payload : new RawJson(text)
}

function parsedIfRaw(value: unknown): unknown {
  return value instanceof RawJson ? value.parse() : value
}
