/** Declares functions that act on one queue, whichever node has it. */
import type { Call, FunctionOptions, ParameterInit } from '../../../rpc/index.ts'
import type { SystemFunction } from '../../contract/index.ts'
import type { Queue } from '../core/queue.ts'
import { checkCount } from '../core/request-checks.ts'
import { declare, localOnly, name, type QUEUE_FUNCTIONS } from './function-parts.ts'
import type { QueueAccess } from './queue-access.ts'

/** Numeric arguments with these names are validated before the queue is looked up. */
const CHECKS: Readonly<Record<string, typeof checkCount>> = {
  limit: (queue, what, given) => checkCount(queue, what, given, 0),
  max_bytes: checkCount,
}

/**
 * @param params The parameters between `queue_name` and `local_only`. An omitted `target_cluster`
 *   defaults to the caller's cluster, and `max_bytes` is capped at what the caller's connection can
 *   carry.
 * @param run Called on the node that has the queue, with the values of `params`.
 * @param more.admit Throws if the caller is not allowed to make the call.
 */
export function queueFunction(
  access: QueueAccess,
  fun: keyof typeof QUEUE_FUNCTIONS,
  summary: string,
  params: Readonly<Record<string, ParameterInit>>,
  run: (queue: Queue, call: Call, ...values: never[]) => unknown,
  { admit, ...options }: FunctionOptions & { readonly admit?: (call: Call) => void } = {},
): SystemFunction {
  const names = Object.keys(params)
  const clusterAt = names.indexOf('target_cluster')
  const bytesAt = names.indexOf('max_bytes')
  return declare(
    fun,
    summary,
    'dict',
    { queue_name: name, ...params, local_only: localOnly },
    (call: Call, queueName: string, ...values: unknown[]) => {
      const isLocal = values.pop() as boolean
      admit?.(call)
      for (const [at, what] of names.entries())
        CHECKS[what]?.(queueName, what, values[at] as number)
      if (bytesAt >= 0) values[bytesAt] = access.bytesFor(call, values[bytesAt] as number | null)
      let cluster: string | undefined
      if (clusterAt >= 0) {
        cluster = access.clusterFor(call, values[clusterAt] as string | null)
        values[clusterAt] = cluster
      }
      return access.at(
        queueName,
        isLocal,
        call,
        () => Object.fromEntries(names.map((what, at) => [what, values[at]])),
        (queue) => run(queue, call, ...(values as never[])),
        cluster,
      )
    },
    options,
  )
}
