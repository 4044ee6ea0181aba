/**
 * The part of the wire module that clients use. It only encodes and decodes text and has no
 * validators, so that it also runs in a browser.
 */

export { fitsInList } from './codec/carried-text.ts'
export { copyValue, KEEP_INSTANCES } from './codec/copy-value.ts'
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
  errorLine,
  HandlerTimeoutError,
  InvalidOptionError,
  MpregError,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
} from './errors.ts'
export {
  MISSING_FUNCTION_TEXT,
  RETRY_AFTER_TEXT,
  RUN_TIMED_OUT,
  SIZE_LIMIT_TEXT,
} from './fixed-texts.ts'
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
  type BatchRow,
  encodePublishBatch,
  offeringBatches,
  type RefusedRow,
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
  isPollFrame,
  POLL_BATCH_ROLE,
  POLLS_PER_BATCH,
  type PollAnswers,
  type PollBatch,
  type PollFrame,
  withPollWait,
} from './rpc/poll-batch.ts'
export {
  answeredError,
  messageWithCause,
  NODE_STOPPING,
  remoteFailure,
  thrownClassOf,
} from './rpc/remote-failure.ts'
export { type CommandInit, encodeRpcRequest, type RequestInit } from './rpc/rpc-client.ts'
export { withSentAt } from './rpc/sent-member.ts'
export { withTraceKey } from './rpc/trace-key-member.ts'
export { isUserFacing } from './rpc/user-messages.ts'
export { type Conforming, conformReceived, SchemaError, type SchemaIssue } from './schema-error.ts'
export {
  CONSUMER_STOPPED,
  consumerId,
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
  applicationTags,
  EVENT_KEY_TAG,
  MATCH_TAG_PREFIX,
  RUN_MATCH_TAG_PREFIX,
} from './systems/event-tags.ts'
export {
  DUPLICATE_TEXT,
  idTakenText,
  type QueueRefusalCode,
  readQueueRefusal,
} from './systems/queue-refusals.ts'
export { carriedPause, retryAfterMs } from './systems/retry-after.ts'
export {
  innermostCause,
  type JobFailureReport,
  type RestoredError,
  restoredError,
  type StoredError,
  storedError,
  storedErrorText,
} from './systems/stored-error.ts'
export { isConsumerPoll, isUpkeepCall } from './systems/upkeep-calls.ts'
export { ownerOfJob, userJobId } from './systems/user-jobs.ts'
export { workflowOfQueue, workflowQueue } from './systems/workflow-names.ts'
export type { TraceHop } from './trace-context.ts'
export { traceContextOf } from './trace-context.ts'
export { encodeTokenRenewal } from './user-frames.ts'
