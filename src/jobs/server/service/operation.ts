/** Ties an entry of the table of queue operations to the code that implements it. */

import type { Call, Caller } from '../../../core/rpc/calls.ts'
import { RawJson } from '../../../core/wire/index.ts'
import {
  QUEUE_OPERATIONS,
  type QueueInput,
  type QueueOperation,
  type QueueOperationName,
  type QueueOutput,
  type RawArgument,
  type ReceivedQueueMessage,
} from '../../wire/index.ts'
import type { KnownConsumer } from '../front/counts/known-consumer.ts'
import type { MessageMeters } from '../front/counts/message-meters.ts'
import type { Queue } from '../front/queue.ts'
import { checkCount } from '../front/request-checks.ts'
import type { QueueAccess, ServiceHost } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'

/** It may resolve with the unparsed reply of another node. */
type Implementation<Name extends QueueOperationName> = (
  input: QueueInput<Name>,
  call: Call,
) => QueueOutput<Name> | Promise<unknown>

interface OperationOptions<Name extends QueueOperationName> {
  /** Whether its arguments may stay JSON text, so that their numbers are stored unchanged. */
  readonly raw?: true
  /** Encodes a result for a frame, where that is faster than the general encoder. */
  encode?(output: QueueOutput<Name>): RawJson
  /** A node registers the operation's function with these options. */
  readonly authorize?: (call: Call, args: readonly unknown[]) => boolean | Promise<boolean>
  readonly scope?: 'local'
  readonly tags?: readonly string[]
}

export interface Operation extends OperationOptions<QueueOperationName> {
  readonly name: QueueOperationName
  /** Whether its first parameter names a queue. */
  readonly isAboutQueue: boolean
  run(input: Input, call: Call): unknown
}

/** The arguments of any operation. */
export type Input = QueueInput<QueueOperationName>

export interface JobServiceDeps {
  readonly host: ServiceHost
  readonly queues: QueueRegistry
  /** Undefined if the process takes no measurements. */
  readonly meters?: MessageMeters | undefined
  /**
   * Called when a consumer asks for messages.
   * @param waits Whether the consumer also waits for messages that arrive later.
   * @returns Undefined if the process does not monitor its consumers.
   */
  asked?(queue: string, consumer: string, caller: Caller, waits: boolean): KnownConsumer | undefined
  /** Returns the messages that the consumer gets, and gives the others back to their queue. */
  readonly screen?:
    | ((
        input: QueueInput<'queue_receive'>,
        received: readonly ReceivedQueueMessage[],
      ) => Promise<readonly ReceivedQueueMessage[]>)
    | undefined
}

/** Implements an operation that finds its queue itself. */
export function operation<Name extends QueueOperationName>(
  name: Name,
  run: Implementation<Name>,
  options?: OperationOptions<Name>,
): Operation {
  const [first] = Object.keys(QUEUE_OPERATIONS[name].input)
  return { name, isAboutQueue: first === 'queue_name', run, ...options } as Operation
}

/** Returns a function that names the arguments of a call, given in the order of the parameters. */
export function inputReader(name: QueueOperationName): (values: readonly unknown[]) => Input {
  const { input: params }: QueueOperation = QUEUE_OPERATIONS[name]
  const names = Object.keys(params)
  const restAt = Object.values(params).findIndex(({ kind }) => kind === 'var_positional')
  return (values) => {
    const input: Record<string, unknown> = {}
    for (let at = 0; at < names.length; at++)
      input[names[at] as string] = at === restAt ? values.slice(at) : values[at]
    if (input.subscriber_id === null) input.subscriber_id = params.subscriber_id?.default
    return input as Input
  }
}

/** The inputs that {@link operationAtQueue} handles itself. Only the first two are always there. */
interface CommonInput {
  queue_name: string
  local_only: boolean
  limit?: number
  max_bytes?: number | null
  target_cluster?: string | null
}

/**
 * Implements an operation on one existing queue. An omitted `target_cluster` defaults to the
 * caller's cluster, and `max_bytes` is capped at what the caller's connection can carry.
 * @param run Called on the node that has the queue.
 */
export function operationAtQueue<Name extends QueueOperationName>(
  access: QueueAccess,
  fun: Name,
  run: (
    queue: Queue,
    input: QueueInput<Name>,
    call: Call,
  ) => QueueOutput<Name> | Promise<QueueOutput<Name>>,
  options?: OperationOptions<Name>,
): Operation {
  const { input: params } = QUEUE_OPERATIONS[fun]
  const hasBytes = 'max_bytes' in params
  const hasCluster = 'target_cluster' in params
  const find = (named: QueueInput<Name>, call: Call) => {
    const input = named as unknown as CommonInput
    const { limit, local_only: isLocal, max_bytes: bytes = null, queue_name: name } = input
    checkCount(name, 'limit', limit, 0)
    checkCount(name, 'max_bytes', bytes)
    if (hasBytes) input.max_bytes = access.bytesFor(call, bytes)
    const cluster = hasCluster ? access.clusterFor(call, input.target_cluster ?? null) : undefined
    if (cluster !== undefined) input.target_cluster = cluster
    const kwargs = () => {
      const { local_only: _isLocal, queue_name: _name, ...others } = input
      return others
    }
    return access.at(name, isLocal, call, kwargs, (queue) => run(queue, named, call), cluster)
  }
  return operation(fun, find, options)
}

export function parsed<T>(given: RawArgument<T>): T | null {
  return given instanceof RawJson ? (given.parse() as T) : given
}
