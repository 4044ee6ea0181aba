import { snakeCased } from '../../src/core/base/index.ts'
import type { QueueOptions } from '../../src/jobs/client/management-api.ts'
import { queueSystem } from '../../src/jobs/server/system.ts'
import type { QueueConfig } from '../../src/jobs/wire/index.ts'
import type { Node } from '../../src/node/app/index.ts'

/**
 * Creates a queue on exactly this node, as `queue_create` does with `local_only`. Unlike
 * `declareQueue`, it makes no call, so it needs no virtual time and leaves no measurements. The
 * queue retries without back-off. Resolves with false if the node already has such a queue.
 */
export function addQueue(
  node: Pick<Node, 'system'>,
  name: string,
  options: QueueOptions | Partial<QueueConfig> = {},
): Promise<boolean> {
  const queues = node.system(queueSystem)
  if (queues === undefined) throw new Error('the queues of this node are off')
  return queues.registry.create(name, snakeCased(options))
}
