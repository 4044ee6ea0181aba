/** The erasures of a node, and the function through which other nodes erase from its queues. */
import { forNodes } from '../../../core/rpc/index.ts'
import { openMemoryStorage, type QueueStorage } from '../../storage/index.ts'
import { Erasures } from '../erasure/erasures.ts'
import { queueStorageOf } from '../front/queue-storage.ts'
import type { JobService } from '../service/job-service.ts'
import { type Operation, operationAtQueue } from '../service/operation.ts'
import type { FabricAccess, QueueFunctionsDeps } from '../serving/fabric-access.ts'

const CALL = { timeoutMs: 10_000 }

export function createErasures(
  access: FabricAccess,
  service: JobService,
  { host, queues }: QueueFunctionsDeps,
): Erasures {
  let opened: QueueStorage | undefined
  function storage(): QueueStorage {
    opened ??= queueStorageOf(host) ?? openMemoryStorage()
    return opened
  }
  return new Erasures({
    env: host.env,
    access,
    queues,
    jobs: service.jobs,
    host: {
      isShared: host.settings.persistenceConfig?.mode === 'postgres',
      isNode: true,
      mayMissQueues: async () => false,
      keys: () => storage().clusterKeys ?? storage().keys,
      ownName: async () => 'this node',
      audit: async (attempt) => host.audit?.(attempt),
      isAudited: async (id, since) => host.isAudited?.(id, since) ?? true,
      rewriteFiles: async () => storage().rewriteFiles?.(),
      leaveLimit: (name, ticket) =>
        service.call('queue_limit', { limit: { name }, request: { to: 'leave', ticket } }, CALL),
    },
  })
}

/** A client could use it to bypass the audit log, so only the nodes of this cluster may call it. */
export function erasureStepFunction(access: FabricAccess, erasures: Erasures): Operation {
  return operationAtQueue(
    access,
    'queue_erase_step',
    (queue, { input, step }, { caller }) => {
      if (caller.viewerCluster !== access.clusterId)
        throw new Error('only the nodes of its own cluster may erase from a queue')
      return erasures.steps.run(queue, step, input)
    },
    { authorize: forNodes((id) => access.joined?.fabric.links.isConnected(id) === true) },
  )
}
