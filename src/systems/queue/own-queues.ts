/**
 * What only a node with queues of its own needs. It is loaded for the first such node of a process.
 */
import { queueFunctions } from './functions/queue-functions.ts'
import { createNodeQueues } from './local/node-queues.ts'
import { QueueMerging } from './merging/merging.ts'
import { TransferredMessages } from './merging/transferred-messages.ts'
import { ConsumerWatch } from './observability/consumer-watch.ts'
import { withSendsMeasured } from './observability/measured-sends.ts'
import { createQueueMeter } from './observability/meter.ts'

export type OwnQueues = typeof ownQueues

export const ownQueues = {
  createNodeQueues,
  createQueueMeter,
  queueFunctions,
  withSendsMeasured,
  QueueMerging,
  ConsumerWatch,
  TransferredMessages,
}
