import type { SystemHost } from '../../../cluster/contract/index.ts'
import type { QueueStorage } from '../../storage/index.ts'

/** Every storage that a node opens has the stores of queues, which other systems do not see. */
export function queueStorageOf(host: Pick<SystemHost, 'storage'>): QueueStorage | undefined {
  return host.storage() as QueueStorage | undefined
}
