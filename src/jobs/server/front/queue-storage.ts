import type { StateStorage } from '../../../core/storage/index.ts'
import type { QueueStorage } from '../../storage/index.ts'

/** Every storage that a node opens has the stores of queues, which other systems do not see. */
export function queueStorageOf(host: {
  storage(): StateStorage | undefined
}): QueueStorage | undefined {
  return host.storage() as QueueStorage | undefined
}
