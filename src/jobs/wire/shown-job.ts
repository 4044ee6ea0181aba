/**
 * Converts a job to the form in which operators see it. Long texts are cut, so that an answer fits
 * in one message between nodes.
 */
import {
  consumerProgram,
  encodeJson,
  errorLine,
  innermostCause,
  type JobDetail,
  type JobValue,
  type RawJson,
  type RunStep,
  type StoredError,
  storedErrorText,
} from '../../core/wire/index.ts'
import { JOB_RELAY_PREFIX, type JobStep } from './job-steps.ts'
import { isOpenJob, type JobDetails, type JobReference, type ListedJob } from './jobs.ts'

/** The maximum lengths of texts, in characters. */
const LENGTH_MAX = { line: 500, error: 2_000, value: 100_000, stepResult: 200 }
/** The maximum length of all steps of a run as JSON. */
const STEPS_LENGTH_MAX = 600_000

export function shownRow(job: ListedJob): ListedJob {
  const { attempts, ended_at, error, job_id, key, state, submitted_at, trace_id } = job
  const texts = { key: cut(key, LENGTH_MAX.line), error: cut(error, LENGTH_MAX.line) }
  return {
    job_id,
    state,
    trace_id,
    submitted_at,
    ended_at,
    attempts,
    ...texts,
    ...(job.tags && { tags: job.tags }),
  }
}

/** Words the line of the innermost cause. It also gets the chain of all causes. */
type CauseForm = (line: string, causes: StoredError | undefined) => string

export function shownJob(
  job: JobDetails,
  causeForm: CauseForm = (line) => line,
): Omit<JobDetail, 'commands' | 'withheld'> {
  const awaited = new Set(job.waits_for.map(keyOf))
  return {
    ...shownRow(job),
    error: cut(job.error, LENGTH_MAX.error),
    ...stackTraceOf(job.error_details, causeForm),
    attempt_log: job.attempt_log.map((attempt) => ({
      ...attempt,
      worker: consumerProgram(attempt.worker) ?? attempt.worker,
      error: cut(attempt.error, LENGTH_MAX.error),
    })),
    // A report that is not a string is stored as a record separator followed by JSON.
    progress: job.progress.map((text) =>
      cut(text.startsWith('\u001e') ? text.slice(1) : text, LENGTH_MAX.error),
    ),
    parents: job.parents.filter(({ job_id }) => !job_id.startsWith(JOB_RELAY_PREFIX)),
    children: job.children.map((child) => ({ ...child, is_awaited: awaited.has(keyOf(child)) })),
    steps: shownSteps(job.steps, causeForm),
    step_count: job.step_count,
    signals: job.signals,
    ...(job.wait_reason !== undefined && { wait_reason: job.wait_reason }),
    ...(job.delayed_until !== undefined && { delayed_until: job.delayed_until }),
    ...(job.slot_holders && { slot_holders: job.slot_holders }),
    can_retry: job.can_retry,
    can_cancel: isOpenJob(job.state),
    releases: job.releases ?? [],
    ...(job.cancel_asked_at !== undefined && { cancel_asked_at: job.cancel_asked_at }),
    payload: job.kept_input ?? shownValue(job.payload, LENGTH_MAX.value),
    result: shownValue(job.result, LENGTH_MAX.value),
  }
}

/** Returns as many of the latest steps as fit. */
function shownSteps(steps: readonly JobStep[], causeForm: CauseForm): RunStep[] {
  const shown: RunStep[] = []
  let length = 0
  for (const { attempts, error, error_details, result, ...rest } of steps.toReversed()) {
    const step = {
      ...rest,
      error: cut(error, LENGTH_MAX.line),
      ...stackTraceOf(error_details, causeForm),
      attempts: attempts.map((one) => ({ ...one, error: cut(one.error, LENGTH_MAX.line) })),
      result:
        result === null ? null : shownValue({ text: encodeJson(result) }, LENGTH_MAX.stepResult),
    }
    length += JSON.stringify(step).length
    if (length > STEPS_LENGTH_MAX) break
    shown.push(step)
  }
  return shown.reverse()
}

function stackTraceOf(
  error: StoredError | undefined,
  causeForm: CauseForm,
): Pick<JobDetail, 'cause' | 'stack_trace'> {
  if (error === undefined) return {}
  const cause = innermostCause(error)
  return {
    stack_trace: storedErrorText(error),
    ...(cause !== error && {
      cause: cut(causeForm(errorLine(cause), error.cause), LENGTH_MAX.line),
    }),
  }
}

function shownValue(value: Pick<RawJson, 'text'> | null, lengthMax: number): JobValue | null {
  return value && { json: value.text.slice(0, lengthMax), is_cut: value.text.length > lengthMax }
}

function cut<Text extends string | null>(text: Text, lengthMax: number): Text | string {
  return text === null || text.length <= lengthMax ? text : `${text.slice(0, lengthMax - 1)}…`
}

function keyOf({ job_id, queue_name }: JobReference): string {
  return `${job_id} ${queue_name}`
}
