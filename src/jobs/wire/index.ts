/**
 * What clients and nodes send each other about queues, jobs and workflows. Start reading at
 * queue-operations.ts.
 */

export { EVENT_KEY_TAG } from '../../core/wire/browser.ts'
export * from './ciphertext.ts'
export * from './erasure.ts'
export * from './event-fields.ts'
export * from './events.ts'
export * from './job-output.ts'
export * from './job-steps.ts'
export * from './jobs.ts'
export * from './kept-runs.ts'
export * from './key-tokens.ts'
export * from './output-news.ts'
export * from './queue.ts'
export * from './queue-guarantees.ts'
export { JOBS_PER_CALL_MAX } from './queue-job-operations.ts'
export { QUEUE_RECEIVE_MAX } from './queue-message-operations.ts'
export type * from './queue-messages.ts'
export * from './queue-names.ts'
export * from './queue-news.ts'
export * from './queue-operations.ts'
export {
  type Parameter as QueueParameter,
  QUEUE_WAIT_SECONDS_MAX,
  type QueueOperation,
  type RawArgument,
} from './queue-parameters.ts'
export * from './queue-payloads.ts'
export * from './queue-routes.ts'
export * from './read-output-news.ts'
export * from './run-answers.ts'
export type * from './run-export.ts'
export type { ForkAnswer, ForkPlan } from './run-forks.ts'
export type * from './run-list.ts'
export * from './run-slots.ts'
export { BACKFILL_TIMES_MAX, type ScheduledJob } from './schedule-operations.ts'
export { shownJob, shownRow } from './shown-job.ts'
export * from './step-limits.ts'
export * from './stored-origin.ts'
export * from './tag-rules.ts'
export * from './tags.ts'
export * from './triggers.ts'
