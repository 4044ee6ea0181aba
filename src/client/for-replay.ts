/** The parts of the workflow engine with which a replay runs a function on an exported history. */

export { SchemaError } from '../wire/browser.ts'
export type { Contract } from './contract/contract.ts'
export { CHECKS_OWN_PAYLOAD } from './contract/own-payload.ts'
export { type JobLink, JobMessage } from './queue/job-message.ts'
export { withNewDefaults } from './queue/queue-client.ts'
export { type AdviceFacts, type AdviceTopic, adviceText } from './workflows/advice.ts'
export { checkStepOptions, checkWorkflowOptions } from './workflows/check-workflow-options.ts'
export { Execution } from './workflows/execution.ts'
export { noteName, type PlacedRecord } from './workflows/history.ts'
export { type Move, NEVER, type OpenStep, type RunDeps } from './workflows/open-step.ts'
export type { Reading } from './workflows/patch-answers.ts'
export { AnswerStep } from './workflows/request-step.ts'
export { type Definition, RunDriver } from './workflows/run-driver.ts'
export type { RunStore } from './workflows/run-store.ts'
export { Trials } from './workflows/trials.ts'
export { WaitStep } from './workflows/wait-step.ts'
export { storedWorkOf } from './workflows/work-fit.ts'
export type { WorkflowOptions } from './workflows/workflow-api.ts'
export {
  causeOfKind,
  StepFailedError,
  WorkflowDefinitionError,
  WorkflowNotFoundError,
} from './workflows/workflow-errors.ts'
export { ofWorkflow } from './workflows/workflows.ts'
