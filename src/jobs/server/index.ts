/**
 * Message queues: messages wait for a consumer, and are redelivered until one acknowledges them. A
 * queue holds its messages, subscribers and receivers. The queues of a node are created and counted
 * together. Federation sends messages to the queues of other nodes, and receives messages from
 * them. This module knows nothing about sockets or clients. Start at service/job-service.ts, then
 * read front/queue-front.ts, registry/queue-registry.ts and remote/federation.ts.
 */

export type { QueueNodeFacts } from './diagnosis/doctor.ts'
export type { QueueFault } from './diagnosis/faults.ts'
export { type EventsQuery, reportEvents } from './events/events-report.ts'
export { deliveriesMax, isMessageId } from './front/config.ts'
export type { KnownConsumer } from './front/counts/known-consumer.ts'
export type { OpenGroup } from './front/counts/open-groups.ts'
export { openWaits } from './front/counts/open-work.ts'
export { errorOf } from './front/dead-letters.ts'
export type { InFlightMessage } from './front/message-operations.ts'
export { letterNotes } from './front/message-operations.ts'
export type { Queue } from './front/queue.ts'
export { peekTagged } from './front/tagged-messages.ts'
export {
  describeJob,
  hasOutput,
  isJobCursor,
  listJobs,
  mergedPages,
  unsuccessfulJobs,
} from './jobs/job-inspection.ts'
export type { QueuesObserver } from './registry/open-queues.ts'
export type { QueuesSnapshot } from './registry/queue-registry.ts'
export type { ClusterSendInit } from './remote/cross-cluster/cluster-send-options.ts'
export type { VoteDecider } from './remote/cross-cluster/cluster-votes.ts'
export type { QueueFederationSnapshot, RemoteSendInit } from './remote/federation.ts'
export type { GlobalSubscriptionInit } from './remote/global-subscriptions.ts'
export { LostQueues } from './remote/lost-queues.ts'
export type { DirectCall } from './service/direct-values.ts'
export type { QueueSystemSnapshot } from './serving/metrics.ts'
export type { QueueApi } from './serving/queue-api.ts'
export { queueSystem } from './system.ts'
