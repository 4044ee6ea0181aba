/**
 * Queues as functions, so that any client can use them, whatever its language and without a library of its own. A node that has queues offers
 * them; a call about a queue of another node is passed on to it ({@link QueueAccess.at}).
 */
import type { SystemFunction } from '../../../system/index.ts'
import { clusterFunctions } from './cluster-functions.ts'
import { consumerFunctions } from './consumer-functions.ts'
import { controlFunctions } from './control-functions.ts'
import { countFunction } from './count-function.ts'
import { creationFunctions } from './creation-functions.ts'
import { inspectFunctions } from './inspect-functions.ts'
import { mergeFunction } from './merge-function.ts'
import { QueueAccess, type QueueFunctionsDeps } from './queue-access.ts'
import { scheduleFunctions } from './schedule-functions.ts'
import { sendFunctions } from './send-functions.ts'
import { topicFunctions } from './topic-functions.ts'
import { transactionFunction } from './transaction-function.ts'

export function queueFunctions(deps: QueueFunctionsDeps): SystemFunction[] {
  const { host, queues } = deps
  const access = new QueueAccess(deps)
  return [
    ...creationFunctions(access, deps),
    ...sendFunctions(host, queues),
    transactionFunction(access),
    ...consumerFunctions(access, deps),
    ...inspectFunctions(access, deps),
    countFunction(access, deps),
    ...controlFunctions(access),
    ...topicFunctions(access, deps),
    ...scheduleFunctions(access, queues),
    ...clusterFunctions(access, queues),
    mergeFunction(access),
  ]
}
