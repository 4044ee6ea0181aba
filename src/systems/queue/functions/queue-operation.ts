/** Turns the entries of the table of queue operations into the functions that a node registers. */
import type { Call, FunctionOptions, ParameterInit } from '../../../rpc/index.ts'
import {
  QUEUE_OPERATIONS,
  type QueueInput,
  type QueueOperationName,
  type QueueOutput,
} from '../../../wire/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import type { Queue } from '../core/queue.ts'
import { declare } from './function-parts.ts'
import type { QueueAccess } from './queue-access.ts'
import { queueFunction } from './queue-function.ts'

type Params = Readonly<Record<string, ParameterInit>>
type Answer<Name extends QueueOperationName> = QueueOutput<Name> | Promise<QueueOutput<Name>>

/** Gives names to the positional values with which a function is invoked. */
function inputOf<Name extends QueueOperationName>(
  fun: Name,
  values: readonly unknown[],
): QueueInput<Name> {
  const names = Object.keys(QUEUE_OPERATIONS[fun].input)
  return Object.fromEntries(names.map((name, at) => [name, values[at]])) as QueueInput<Name>
}

/**
 * Implements an operation that finds the right node itself.
 * @param run May resolve with the unparsed reply of another node.
 */
export function operation<Name extends QueueOperationName>(
  fun: Name,
  run: (input: QueueInput<Name>, call: Call) => QueueOutput<Name> | Promise<unknown>,
  options?: FunctionOptions,
): SystemFunction {
  const { input, output, summary } = QUEUE_OPERATIONS[fun]
  const invoke = (call: Call, ...values: unknown[]) => run(inputOf(fun, values), call)
  return declare(fun, summary, output.type, input as Params, invoke, options)
}

/**
 * Implements an operation on one existing queue, whose first parameter is `queue_name` and whose
 * last is `local_only`. `run` is called on the node that has the queue.
 */
export function operationAtQueue<Name extends QueueOperationName>(
  access: QueueAccess,
  fun: Name,
  run: (queue: Queue, input: Omit<QueueInput<Name>, 'local_only'>) => Answer<Name>,
  options?: Parameters<typeof queueFunction>[5],
): SystemFunction {
  const { input, output, summary } = QUEUE_OPERATIONS[fun]
  const { local_only: _last, queue_name: _first, ...params } = input as Params
  const invoke = (queue: Queue, _call: Call, ...values: unknown[]) =>
    run(queue, inputOf(fun, [queue.name, ...values]))
  return queueFunction(access, fun, summary, params, invoke, { returns: output.type, ...options })
}
