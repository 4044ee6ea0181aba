/**
 * Assembles the job service of a node, and exposes it as RPC functions, so that a client in any
 * language can use them without a dedicated library. Every node that has queues offers them. A call
 * for a queue on another node is forwarded to that node (see {@link FabricAccess.at}).
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { ownCaller } from '../../../core/rpc/calls.ts'
import type { PostgresQueueStorage } from '../../storage/index.ts'
import { EVENTS_QUEUE, LIMITS_QUEUE } from '../../wire/index.ts'
import type { Erasures } from '../erasure/erasures.ts'
import { EVENTS_CONFIG, EventDispatcher } from '../events/event-dispatcher.ts'
import { LeaseExtensions } from '../events/lease-extensions.ts'
import { TriggerLeases } from '../events/trigger-leases.ts'
import { queueStorageOf } from '../front/queue-storage.ts'
import { NodeLimits } from '../limits/node-limits.ts'
import { consumerOperations } from '../service/consumer-operations.ts'
import { erasureOperation } from '../service/erasure-operations.ts'
import { eventOperation } from '../service/event-operation.ts'
import { JobService } from '../service/job-service.ts'
import { limitOperations } from '../service/limit-operations.ts'
import { triggerOperation } from '../service/trigger-operation.ts'
import { FabricAccess, type QueueFunctionsDeps } from '../serving/fabric-access.ts'
import { JobSearch } from '../serving/job-search.ts'
import { clusterFunctions } from './cluster-functions.ts'
import { controlFunctions } from './control-functions.ts'
import { creationFunctions, QueueCreation } from './creation-functions.ts'
import { ClusterDeclaration } from './declarations/cluster-declaration.ts'
import { createErasures, erasureStepFunction } from './erasure-functions.ts'
import { countFunction, inspectFunctions } from './inspect-functions.ts'
import { mergeFunction } from './merge-function.ts'
import { topicFunctions } from './topic-functions.ts'
import { wireFunction } from './wire-function.ts'

/** @returns The functions, and their background components, which the node starts and closes. */
export function queueFunctions(deps: QueueFunctionsDeps): {
  readonly functions: SystemFunction[]
  readonly service: JobService
  readonly limits: NodeLimits
  readonly erasures: Erasures
  readonly dispatcher: EventDispatcher
  readonly declaration: ClusterDeclaration
} {
  const { host, queues } = deps
  const { env, settings, work } = host
  const access = new FabricAccess(deps)
  const service = new JobService(deps, access, {
    createFinder: (reports) => new JobSearch(env, queues, access, reports),
  })
  const timeoutMs = settings.rpcRequestTimeoutSeconds * 1000
  const limits = new NodeLimits({
    env,
    work,
    storage: () => queueStorageOf(host),
    signal: (signal) => service.call('queue_job_signal', signal, { timeoutMs }),
    declareQueue: () => host.call('queue_declare', { queue_name: LIMITS_QUEUE }),
    replaceQueue: () => host.call('queue_create', { queue_name: LIMITS_QUEUE, force: true }),
  })
  service.add([...consumerOperations(access, deps), ...limitOperations(access, limits)])
  const erasures = createErasures(access, service, deps)
  service.add([erasureOperation(access, erasures, env)])
  const declareEvents = () =>
    host.call('queue_declare', { queue_name: EVENTS_QUEUE, config: EVENTS_CONFIG })
  const { keys } = erasures.host
  const leases = new TriggerLeases({ env, queues, keys })
  const table = () => (host.storage() as PostgresQueueStorage).shared.triggerLeases
  // Only local queues have claims on their names.
  const isInPostgres = deps.claims === undefined
  const renewals = isInPostgres
    ? new LeaseExtensions({ clock: env.clock, queues, leases, table })
    : leases
  service.add([
    eventOperation(env, access, service.triggers, declareEvents),
    triggerOperation(access, renewals, declareEvents),
  ])
  const asked = (consumer: string) =>
    deps.asked?.(EVENTS_QUEUE, consumer, ownCaller(access.clusterId), true)
  const creation = new QueueCreation(access, deps)
  const operations = [
    ...creationFunctions(access, deps, creation),
    ...service.operations,
    ...inspectFunctions(access, deps),
    countFunction(access, deps),
    ...controlFunctions(access, queues),
    ...topicFunctions(access, deps),
    ...clusterFunctions(access, deps.anywhere),
    mergeFunction(access, deps.claims, { hasDisk: settings.persistenceConfig?.mode === 'sqlite' }),
    erasureStepFunction(access, erasures),
  ]
  return {
    functions: operations.map((operation) => wireFunction(operation, service)),
    service,
    limits,
    erasures,
    dispatcher: new EventDispatcher({ env, access, asked, keys, queues, service }),
    declaration: new ClusterDeclaration(access, deps, creation),
  }
}
