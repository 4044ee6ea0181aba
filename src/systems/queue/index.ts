/**
 * queue: messages that wait for a consumer and come back until one acknowledges them. A queue knows
 * its messages, subscribers and receivers; the queues of a node are made and counted together;
 * federation sends to queues of other nodes and receives their messages. Knows no sockets and no
 * clients. Start at core/queue-front.ts, then local/queues.ts and remote/federation.ts.
 */

export { deliveriesMax, isMessageId } from './core/config.ts'
export { errorOf } from './core/dead-letters.ts'
export type { Queue } from './core/queue.ts'
export { describeJob, isJobCursor, listJobs, mergedPages } from './jobs/job-inspection.ts'
export type { NodeQueues } from './local/node-queues.ts'
export type { QueuesSnapshot } from './local/queues.ts'
export type { ScheduleInit } from './local/schedules.ts'
export type { QueueNodeFacts } from './observability/doctor.ts'
export type { QueueFault } from './observability/faults.ts'
export type { QueueSystemSnapshot } from './observability/metrics.ts'
export type { HeldMessage } from './operations/message-operations.ts'
export type { QueueFederationSnapshot } from './remote/federation.ts'
export { LostQueues } from './remote/lost-queues.ts'
export { queueSystem } from './system.ts'
