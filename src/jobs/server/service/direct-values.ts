/**
 * Copies the arguments and results of the calls that a process makes to its own job service. The
 * application and the queue never share an object, and each sees what a frame would have carried.
 */

import {
  bindArguments,
  declaredParameters,
  type Signature,
  signatureOf,
} from '../../../core/rpc/calls.ts'
import {
  encodeJson,
  encodeValidated,
  fitsInList,
  isLossy,
  parseJson,
  RawJson,
  refuseUnfit,
  wholeCharacters,
} from '../../../core/wire/index.ts'
import { QUEUE_OPERATIONS, type QueueOutput, type QueueParameter } from '../../wire/index.ts'
import type { Arguments } from '../registry/queue-access.ts'
import { type Input, inputReader, type Operation } from './operation.ts'

/** A call whose arguments have been copied. */
export interface DirectCall {
  readonly name: string
  /** The copies, for a node that must pass the call to its middleware after all. */
  readonly args: readonly unknown[]
  readonly kwargs: Arguments
  /** @throws {ArgumentError} If the arguments do not match the parameters. */
  input(): Input
  /** Returns the caller's copy of an answer. */
  read(answer: unknown): unknown
}

const asItIs = <T>(answer: T): T => answer

/** The operations that every message, job or step needs, each with the copier of its answer. */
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

/** Stands for an argument that needs the general copy. */
const UNFIT = Symbol('unfit')

type Copy = (given: unknown) => unknown

export class DirectValues {
  readonly #operation: Operation
  readonly #parameters: readonly (readonly [name: string, QueueParameter<unknown>, Copy])[]
  readonly #readFast: DirectCall['read'] | undefined
  readonly #inputOf: ReturnType<typeof inputReader>
  #signature: Signature | undefined

  constructor(operation: Operation) {
    const { input } = QUEUE_OPERATIONS[operation.name]
    this.#operation = operation
    this.#parameters = Object.entries<QueueParameter<unknown>>(input).map(
      ([name, parameter]) => [name, parameter, copyFor(name, parameter)] as const,
    )
    this.#readFast = ANSWERS[operation.name as keyof typeof ANSWERS] as
      | DirectCall['read']
      | undefined
    this.#inputOf = inputReader(operation.name)
  }

  /**
   * Copies any arguments, and checks them as a node checks those of a frame.
   * @throws {EncodingError} If one cannot be encoded as JSON.
   */
  copy(given: readonly unknown[], named: Arguments = {}): DirectCall {
    const { encode, name, raw } = this.#operation
    const args = given.map(copied)
    const kwargs: Record<string, unknown> = {}
    for (const key in named) if (named[key] !== undefined) kwargs[key] = copied(named[key])
    this.#signature ??= signatureOf(name, declaredParameters(QUEUE_OPERATIONS[name].input), true)
    const signature = this.#signature
    return {
      name,
      args,
      kwargs,
      input: () => this.#inputOf(bindArguments(signature, args, kwargs, raw)),
      read: (answer) => parseJson(encodeJson(encode?.(answer) ?? answer)),
    }
  }

  /** Like {@link copy}, for arguments that the client has built. It encodes only users' values. */
  copyBuilt(given: readonly unknown[], named: Arguments = {}): DirectCall {
    const read = this.#readFast
    if (read === undefined) return this.copy(given, named)
    const values: Record<string, unknown> = {}
    let args: readonly unknown[] = []
    for (const [at, [name, parameter, copy]] of this.#parameters.entries()) {
      let value: unknown
      if (parameter.kind === 'var_positional') {
        const rest = given.slice(at).map(carried)
        args = [values.queue_name, ...rest]
        value = rest.includes(UNFIT) ? UNFIT : rest
      } else if (at >= given.length) value = argumentOf(parameter, named[name], copy)
      else value = name === 'payload' ? carried(given[at]) : copy(given[at])
      if (value === UNFIT) return this.copy(given, named)
      values[name] = value
    }
    const kwargs = args.length > 0 ? {} : values
    return { name: this.#operation.name, args, kwargs, input: () => values as Input, read }
  }
}

function copied(value: unknown): unknown {
  const text = wholeCharacters(encodeValidated(encodeJson, value)).toWellFormed()
  refuseUnfit(text, '')
  return isLossy(text) ? new RawJson(text) : JSON.parse(text)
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
