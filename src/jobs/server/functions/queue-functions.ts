/**
 * Exposes queues as RPC functions, so that a client in any language can use them without a
 * dedicated library. Every node that has queues offers them. A call for a queue on another node is
 * forwarded to that node (see {@link QueueAccess.at}).
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import type { Call } from '../../../core/rpc/index.ts'
import { NodeJobs } from '../jobs/node-jobs.ts'
import { NodeLimits } from '../limits/node-limits.ts'
import { QueueAccess, type QueueFunctionsDeps } from '../serving/queue-access.ts'
import { clusterFunctions } from './cluster-functions.ts'
import { consumerFunctions, noteFunction } from './consumer-functions.ts'
import { controlFunctions } from './control-functions.ts'
import { creationFunctions, QueueCreation } from './creation-functions.ts'
import { ClusterDeclaration } from './declarations/cluster-declaration.ts'
import { countFunction, inspectFunctions } from './inspect-functions.ts'
import { jobFunctions } from './job-functions.ts'
import { limitFunctions } from './limit-functions.ts'
import { mergeFunction } from './merge-function.ts'
import { QueuePort } from './port.ts'
import { scheduleFunctions } from './schedule-functions.ts'
import { sendFunctions } from './send-functions.ts'
import { topicFunctions } from './topic-functions.ts'
import { transactionFunction } from './transaction-function.ts'

/** @returns The functions, and their background components, which the node starts and closes. */
export function queueFunctions(deps: QueueFunctionsDeps): {
  readonly functions: SystemFunction[]
  readonly port: QueuePort
  readonly jobs: NodeJobs
  readonly limits: NodeLimits
  readonly declaration: ClusterDeclaration
} {
  const { host, queues } = deps
  const access = new QueueAccess(deps)
  const jobs = new NodeJobs(host.env, queues, access)
  const limits = new NodeLimits(host)
  const creation = new QueueCreation(access, deps)
  const declaration = new ClusterDeclaration(access, deps, creation)
  const functions = [
    ...creationFunctions(access, deps, creation),
    ...sendFunctions(deps),
    transactionFunction(access, deps.meters, jobs.priorities),
    noteFunction(access, deps.meters),
    ...consumerFunctions(access, deps),
    ...jobFunctions(access, jobs, deps),
    ...limitFunctions(access, host, limits),
    ...inspectFunctions(access, deps),
    countFunction(access, deps),
    ...controlFunctions(access, queues),
    ...topicFunctions(access, deps),
    ...scheduleFunctions(access, queues, jobs),
    ...clusterFunctions(access, deps.anywhere),
    mergeFunction(access, deps.claims),
  ]
  return {
    functions: functions.map((fn) => onceFound(access, fn)),
    port: new QueuePort(access, functions),
    jobs,
    limits,
    declaration,
  }
}

/** Returns the function itself if it is not about one queue. */
function onceFound(access: QueueAccess, fn: SystemFunction): SystemFunction {
  const [first] = Object.keys(fn.options.params ?? {})
  if (first !== 'queue_name') return fn
  const atOnce = fn.run as (call: Call, ...args: unknown[]) => unknown
  const run = (call: Call, queue: string, ...rest: unknown[]) =>
    access.whenFound(queue, call, () => atOnce(call, queue, ...rest))
  return { ...fn, run }
}
