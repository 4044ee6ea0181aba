/** The erasures of a node, and the function through which other nodes erase from its queues. */
import { forNodes } from '../../../core/rpc/index.ts'
import { openMemoryStorage, type QueueStorage } from '../../storage/index.ts'
import type { Tags } from '../../wire/index.ts'
import { Erasures } from '../erasure/erasures.ts'
import type { EvidenceRequest } from '../erasure/evidence-erasure.ts'
import { followEvidenceRequests } from '../erasure/evidence-requests.ts'
import { queueStorageOf } from '../front/queue-storage.ts'
import type { JobService } from '../service/job-service.ts'
import { type Operation, operation, operationAtQueue } from '../service/operation.ts'
import type { FabricAccess, QueueFunctionsDeps } from '../serving/fabric-access.ts'
import { FOREIGN_QUEUES, foreignQuestions } from './foreign-questions.ts'
import { eraseEvidenceFromNode } from './node-evidence.ts'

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
  const evidence = (request: EvidenceRequest) =>
    eraseEvidenceFromNode(host, access.joined?.fabric, request)
  function followRequests() {
    const shared = storage()
    if (!('shared' in shared)) return undefined
    return followEvidenceRequests(host.env, shared, host.nodeId(), evidence)
  }
  const isShared = host.settings.persistenceConfig?.mode === 'postgres'
  return new Erasures({
    env: host.env,
    access,
    queues,
    jobs: service.jobs,
    host: {
      isShared,
      isNode: true,
      mayMissQueues: async () => false,
      keys: () => storage().clusterKeys ?? storage().keys,
      ownName: async () => 'this node',
      audit: async (attempt) => host.audit?.(attempt),
      isAudited: async (id, since) => host.isAudited?.(id, since) ?? true,
      rewriteFiles: async () => storage().rewriteFiles?.(),
      eraseEvidence: evidence,
      fabric: foreignQuestions(host, access, isShared),
      ...(isShared && host.work && { followRequests }),
      leaveLimit: (name, ticket) =>
        service.call('queue_limit', { limit: { name }, request: { to: 'leave', ticket } }, CALL),
    },
  })
}

/**
 * A client could use it to bypass the audit log, so only nodes may call it. Those of another
 * cluster may only ask whether a queue to which they can send has some tags.
 */
export function erasureStepFunction(access: FabricAccess, erasures: Erasures): Operation {
  const atQueue = operationAtQueue(access, 'queue_erase_step', (queue, { input, step }) =>
    erasures.steps.run(queue, step, input),
  )
  return operation(
    'queue_erase_step',
    (given, call) => {
      const { input, queue_name: name, step } = given
      if (call.caller.viewerCluster !== access.clusterId) {
        if (step !== 'holds' || !access.shows(name, call))
          throw new Error('only the nodes of its own cluster may erase from a queue')
        access.checkSender(call)
      }
      if (step !== FOREIGN_QUEUES) return atQueue.run(given, call)
      return erasures.foreign.queuesWith((input as { tags: Tags }).tags)
    },
    { authorize: forNodes((id) => access.joined?.fabric.links.isConnected(id) === true) },
  )
}
