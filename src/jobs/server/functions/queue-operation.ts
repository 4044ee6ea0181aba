/** Turns the entries of the table of queue operations into the functions that a node registers. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { type Call, declareFunction, type FunctionOptions } from '../../../core/rpc/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import {
  QUEUE_OPERATIONS,
  type QueueInput,
  type QueueOperation,
  type QueueOperationName,
  type QueueOutput,
  type RawArgument,
} from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import type { Queue } from '../front/queue.ts'
import { checkCount } from '../front/request-checks.ts'
import type { QueueAccess } from '../serving/queue-access.ts'

/** It may resolve with the unparsed reply of another node. */
type Implementation<Name extends QueueOperationName> = (
  input: QueueInput<Name>,
  call: Call,
) => QueueOutput<Name> | Promise<unknown>

interface OperationOptions<Name extends QueueOperationName> extends FunctionOptions {
  /** Encodes a result for a frame, where that is faster than the general encoder. */
  readonly encode?: (output: QueueOutput<Name>) => RawJson
}

const implementations = new WeakMap<SystemFunction, unknown>()

/** Returns the code behind a function of {@link operation}, which takes and returns values. */
export function implementationOf<Name extends QueueOperationName>(
  fn: SystemFunction,
  _fun: Name,
): Implementation<Name> {
  return implementations.get(fn) as Implementation<Name>
}

/** Implements an operation that finds the right node itself. */
export function operation<Name extends QueueOperationName>(
  fun: Name,
  run: Implementation<Name>,
  { encode, ...options }: OperationOptions<Name> = {},
): SystemFunction {
  const { input: params, output, summary }: QueueOperation = QUEUE_OPERATIONS[fun]
  const names = Object.keys(params)
  const restAt = Object.values(params).findIndex(({ kind }) => kind === 'var_positional')
  const invoke = (call: Call, ...values: unknown[]) => {
    const input: Record<string, unknown> = {}
    for (let at = 0; at < names.length; at++)
      input[names[at] as string] = at === restAt ? values.slice(at) : values[at]
    if (input.subscriber_id === null) input.subscriber_id = params.subscriber_id?.default
    const answer = run(input as QueueInput<Name>, call)
    if (encode === undefined) return answer
    return andThen(answer, (value) =>
      value instanceof RawJson ? value : encode(value as QueueOutput<Name>),
    )
  }
  const fn = declareFunction(fun, summary, output.type, params, invoke, options)
  implementations.set(fn, run)
  return fn
}

/** The inputs that {@link operationAtQueue} handles itself. Only the first two are always there. */
interface CommonInput {
  queue_name: string
  local_only: boolean
  limit?: number
  max_bytes?: number | null
  target_cluster?: string | null
  token?: string | null
  keep_for_retry?: boolean
}

/**
 * Implements an operation on one existing queue. An omitted `target_cluster` defaults to the
 * caller's cluster, and `max_bytes` is capped at what the caller's connection can carry.
 * @param run Called on the node that has the queue.
 * @param more.admit Throws if the caller is not allowed to make the call.
 */
export function operationAtQueue<Name extends QueueOperationName>(
  access: QueueAccess,
  fun: Name,
  run: (
    queue: Queue,
    input: QueueInput<Name>,
    call: Call,
  ) => QueueOutput<Name> | Promise<QueueOutput<Name>>,
  { admit, ...options }: FunctionOptions & { readonly admit?: (call: Call) => void } = {},
): SystemFunction {
  const { input: params } = QUEUE_OPERATIONS[fun]
  const hasBytes = 'max_bytes' in params
  const hasCluster = 'target_cluster' in params
  const find = (named: QueueInput<Name>, call: Call) => {
    const input = named as unknown as CommonInput
    const { limit, local_only: isLocal, max_bytes: bytes = null, queue_name: name } = input
    admit?.(call)
    checkCount(name, 'limit', limit, 0)
    checkCount(name, 'max_bytes', bytes)
    if (hasBytes) input.max_bytes = access.bytesFor(call, bytes)
    const cluster = hasCluster ? access.clusterFor(call, input.target_cluster ?? null) : undefined
    if (cluster !== undefined) input.target_cluster = cluster
    const kwargs = () => {
      const { keep_for_retry, local_only: _isLocal, queue_name: _name, token, ...others } = input
      // Earlier releases refuse an argument that they do not know.
      return { ...others, ...(token && { token }), ...(keep_for_retry && { keep_for_retry }) }
    }
    return access.at(name, isLocal, call, kwargs, (queue) => run(queue, named, call), cluster)
  }
  return operation(fun, find, options)
}

export function parsed<T>(given: RawArgument<T>): T | null {
  return given instanceof RawJson ? (given.parse() as T) : given
}
