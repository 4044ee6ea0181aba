/**
 * The part of the wire module that clients use. It only encodes and decodes text and has no
 * validators, so that it also runs in a browser.
 */

export { fitsInList } from './codec/carried-text.ts'
export {
  EncodingError,
  encodeJson,
  encodeValidated,
  float,
  JSON_DEPTH_MAX,
  parseJson,
  quoted,
  RawJson,
} from './codec/json.ts'
export { sliceAt } from './codec/json-scan.ts'
export {
  HandlerTimeoutError,
  InvalidOptionError,
  MpregError,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
} from './errors.ts'
export { MISSING_FUNCTION_TEXT, RETRY_AFTER_TEXT, SIZE_LIMIT_TEXT } from './fixed-texts.ts'
export {
  attributesFrom,
  attributesOfScope,
  type CaseAttribute,
  countAttributes,
  FIRST_RELEASE,
  frameOf,
  sizeOfResult,
} from './monitoring/case-attributes.ts'
export type { ClientLoss } from './monitoring/work.ts'
export { type BacklogNotice, type Gap, withCursor } from './pubsub/backlog-notices.ts'
export {
  BATCH_CHARACTERS_MAX,
  encodePublishBatch,
  offeringBatches,
  type RefusedRow,
  type Row,
} from './pubsub/batch-client.ts'
export {
  encodePresenceWatch,
  presenceJoinEncoder,
  type SubscribeEncoder,
} from './pubsub/presence-client.ts'
export {
  encodePublish,
  encodeSubscribe,
  encodeUnsubscribe,
  type MessageParts,
  NO_HEADERS_TEXT,
} from './pubsub/pubsub-client.ts'
export { withCaller } from './rpc/caller-member.ts'
export {
  followCancel,
  followedFrame,
  followTaken,
  type WaitFor,
  type WaitTarget,
} from './rpc/follow-client.ts'
export {
  CALL_INTERRUPTED,
  MACHINE_HELLO,
  MACHINE_HOLDING,
  machineRepeat,
  numberedCall,
  REPEAT_UNKNOWN,
} from './rpc/machine-frames.ts'
export { NestedCallError } from './rpc/nested-call.ts'
export {
  CALL_LABEL,
  encodeLabelledCall,
  encodePlainCall,
  scanPlainResult,
} from './rpc/plain-call.ts'
export {
  answeredError,
  messageWithCause,
  NODE_STOPPING,
  remoteFailure,
  thrownClassOf,
} from './rpc/remote-failure.ts'
export { type CommandInit, encodeRpcRequest, type RequestInit } from './rpc/rpc-client.ts'
export { type Conforming, conformReceived, SchemaError, type SchemaIssue } from './schema-error.ts'
export {
  CACHE_KEY_VERSION_DEFAULT,
  type CacheKeyParts,
  cacheKeyParts,
  shortCacheKey,
} from './systems/cache-key.ts'
export {
  CONSUMER_STOPPED,
  consumerId,
  isConsumerTraffic,
  type ProgramName,
} from './systems/consumer-id.ts'
export {
  CoordinationDeniedError,
  CoordinationInputError,
  coordinationError,
  HistoryGoneError,
  NoMajorityError,
  OutcomeUnknownError,
} from './systems/coordination-errors.ts'
export {
  OUTPUT_BATCH_CHARACTERS,
  OUTPUT_BYTES_MAX,
  OUTPUT_CHUNK_CHARACTERS_MAX,
  type OutputChange,
  type OutputPage,
  type OutputPosition,
} from './systems/job-output.ts'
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
  RUN_TIMED_OUT,
  RUN_WAIT_NAMES_MAX,
  type RunNote,
  type RunStart,
  type RunWait,
  type SignalRecord,
  type StepKind,
  type StepRecord,
  type Suspension,
} from './systems/job-steps.ts'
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
} from './systems/jobs.ts'
export type { QueueConfig, QueueInfo, QueueSchedule, RouteStrategy } from './systems/queue.ts'
export type {
  ListedQueueMessage,
  QueueDeclared,
  QueueKwargs,
  QueueOperationName,
  QueueOutput,
} from './systems/queue-operations.ts'
export {
  creationRefusalOf,
  DUPLICATE_TEXT,
  idTakenText,
  type QueueRefusalCode,
  readQueueRefusal,
} from './systems/queue-refusals.ts'
export { carriedPause, retryAfterMs } from './systems/retry-after.ts'
export {
  REQUEST_NAME_CHARACTERS_MAX,
  REQUEST_SIGNAL_PREFIX,
  type RequestReport,
  type RequestSignal,
} from './systems/run-answers.ts'
export type { ForkAnswer, ForkPlan } from './systems/run-forks.ts'
export {
  LENDERS_MAX,
  LENDERS_SIGNAL,
  type Lender,
  type LendersSignal,
  RUN_ANCESTORS_HEADER,
  RUN_LENT_HEADER,
} from './systems/run-slots.ts'
export type { ScheduledJob } from './systems/schedule-operations.ts'
export {
  CLEANUP_LANE,
  LANE_CHARACTERS,
  type LimitAnswer,
  type LimitRequest,
  type LimitWaiter,
  PERMIT_LEASE_MS,
  STEP_LIMIT_RULES,
  type StepLimit,
} from './systems/step-limits.ts'
export {
  type JobFailureReport,
  type RestoredError,
  restoredError,
  type StoredError,
  storedError,
  storedErrorText,
} from './systems/stored-error.ts'
export { storedOriginOf } from './systems/stored-origin.ts'
export { ownerOfJob, userJobId } from './systems/user-jobs.ts'
export { workflowOfQueue, workflowQueue } from './systems/workflow-names.ts'
export type { TraceHop } from './trace-context.ts'
export { traceContextOf } from './trace-context.ts'
export { encodeTokenRenewal } from './user-frames.ts'
