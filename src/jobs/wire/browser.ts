/** The part of this module that also runs in browsers, because it needs no validators. */

export { EVENT_KEY_TAG } from '../../core/wire/browser.ts'
export { type Erased, ErasureIncompleteError } from './erasure.ts'
export * from './event-fields.ts'
export * from './events.ts'
export {
  OUTPUT_BATCH_CHARACTERS,
  OUTPUT_BYTES_MAX,
  OUTPUT_CHUNK_CHARACTERS_MAX,
  type OutputChange,
  type OutputPage,
  type OutputPosition,
} from './job-output.ts'
export {
  CANCEL_SIGNAL,
  type CancelRequest,
  CHECKPOINT_CHARACTERS_MAX,
  type CheckpointAnswer,
  type Closing,
  GENERATED_SIGNAL_ID,
  JOB_PLACE_MAX,
  JOB_RELAY_HEADER,
  JOB_RELAY_PREFIX,
  JOB_STEPS_MAX,
  type JobHistoryPage,
  type JobSignal,
  type JobStep,
  RETRY_LATER,
  RUN_INPUT_KEPT,
  RUN_INSTANCE_HEADER,
  RUN_WAIT_NAMES_MAX,
  type RunNote,
  type RunStart,
  type RunWait,
  type SignalRecord,
  type StepKind,
  type StepRecord,
  type Suspension,
} from './job-steps.ts'
export {
  type DependencyFailurePolicy,
  type DependencyOutcome,
  isOpenJob,
  JOB_FAILURE_LEASE_SECONDS,
  JOB_HEADER,
  JOB_PROGRESS_KEPT,
  JOB_RESULT_CHARACTERS_MAX,
  JOB_RETRY_HEADER,
  JOB_WAITER_HEADER,
  type JobAttempt,
  type JobDetails,
  type JobFailure,
  type JobPage,
  type JobQuery,
  type JobReference,
  type JobReport,
  type JobState,
  jobWaiterHeaders,
  type ListedJob,
  PAST_VERSION,
} from './jobs.ts'
export { firstIdOf } from './kept-runs.ts'
export { keyIdInToken } from './key-tokens.ts'
export type { QueueConfig, QueueInfo, QueueSchedule, RouteStrategy } from './queue.ts'
export type {
  ListedQueueMessage,
  QueueDeclared,
  QueueKwargs,
  QueueOperationName,
  QueueOutput,
} from './queue-operations.ts'
export {
  REQUEST_NAME_CHARACTERS_MAX,
  REQUEST_SIGNAL_PREFIX,
  type RequestReport,
  type RequestSignal,
} from './run-answers.ts'
export type { ForkAnswer, ForkPlan } from './run-forks.ts'
export type { ListedRun, RunPage, RunQuery } from './run-list.ts'
export {
  LENDERS_MAX,
  LENDERS_SIGNAL,
  type Lender,
  type LendersSignal,
  RUN_ANCESTORS_HEADER,
  RUN_LENT_HEADER,
} from './run-slots.ts'
export type { ScheduledJob } from './schedule-operations.ts'
export {
  CLEANUP_LANE,
  LANE_CHARACTERS,
  type LimitAnswer,
  type LimitRequest,
  type LimitWaiter,
  PERMIT_LEASE_MS,
  STEP_LIMIT_RULES,
  type StepLimit,
} from './step-limits.ts'
export { storedOriginOf } from './stored-origin.ts'
export { STARTER_HEADER, TAGS_HEADER, type Tags, tagsIn } from './tags.ts'
export * from './triggers.ts'
