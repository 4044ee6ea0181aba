/** The jobs of a queue, as the management API shows them. */
import {
  count,
  flag,
  list,
  mapOf,
  nullable,
  oneOf,
  optional,
  type ReadOnly,
  record,
  text,
  time,
} from './monitoring-fields.ts'

const jobLink = record({ queue_name: text, job_id: text })
export type JobLink = ReadOnly<typeof jobLink>

/** A payload or a result as JSON text. If `is_cut` is true, the text is only its beginning. */
const jobValue = record({ json: text, is_cut: flag })
export type JobValue = ReadOnly<typeof jobValue>

export const jobRow = record({
  job_id: text,
  /** The state as the job functions report it, such as `waiting`, `running` or `failed`. */
  state: text,
  /** The job's order key, or else its fair key, or else its replace key. */
  key: nullable(text),
  trace_id: nullable(text),
  submitted_at: time,
  ended_at: nullable(time),
  /** The number of deliveries since the job was submitted or last retried. */
  attempts: count,
  error: nullable(text),
  /** It is absent if the job has no tags. */
  tags: optional(mapOf(text)),
})
export type JobRow = ReadOnly<typeof jobRow>

/** Each list has at most 20 groups, the largest first, and no empty one. */
export const jobCounts = record({
  /** `waiting` and `running` include the messages of the queue that are not jobs. */
  states: list(record({ state: text, count })),
  /** What the open jobs wait for, with the one that has waited longest if it is known. */
  waits: list(record({ reason: text, count, since: nullable(time), job_id: nullable(text) })),
  /** The failed jobs, by their error without its ids. A search for `pattern` finds the group. */
  errors: list(record({ error: text, pattern: text, count, last_at: time })),
  /**
   * True if so many jobs ended without a result that only the newest were counted. The number of
   * completed jobs is then unknown.
   */
  is_partial: flag,
  /** The first 20 of the queue's `schedule_count` schedules to be due. Paused ones come last. */
  schedules: optional(
    list(record({ name: text, cron: text, time_zone: text, due_at: time, paused: optional(flag) })),
  ),
  schedule_count: optional(count),
})
export type JobCounts = ReadOnly<typeof jobCounts>

/** A page of the output of a job. */
export const jobOutput = record({
  /** If it is set, the reader first drops the chunks that have a higher offset. */
  rewind: nullable(count),
  chunks: list(record({ offset: count, json: text })),
  /** The next request passes these two. */
  after: count,
  revision: count,
  /** It is set once the job has ended and the reader has all chunks. */
  end: nullable(record({ state: text, error: nullable(text) })),
})
export type JobOutput = ReadOnly<typeof jobOutput>

/** A step of a workflow's run. */
const runStep = record({
  name: text,
  /** `step` runs code, `call` a function and `job` another job. `wait` waits for a signal. */
  kind: oneOf(['step', 'call', 'job', 'sleep', 'wait'] as const),
  state: oneOf(['waiting', 'completed', 'failed', 'timed_out'] as const),
  started_at: time,
  ended_at: nullable(time),
  /** For a waiting step, when its sleep ends, its wait times out, or its next attempt begins. */
  wake_at: nullable(time),
  error: nullable(text),
  /** The latest stack trace of the step, followed by its causes, unless it is withheld. */
  stack_trace: optional(text),
  /** The innermost of those causes, if it says more than the error. */
  cause: optional(text),
  /** The attempts that have ended, oldest first. */
  attempts: list(record({ started_at: time, ended_at: time, error: nullable(text) })),
  job: nullable(jobLink),
  /** It is null if it is withheld, and if it is large. */
  result: nullable(jobValue),
  /** The name of the request, if the step is a wait for one. */
  request: optional(text),
  /** The names of up to 20 signals for which the step waits, or had to wait. */
  signal_names: optional(list(text)),
  /** The names of the branches of races around the step, the outermost first. */
  branches: optional(list(text)),
  /** The name of the step whose work has begun this one. */
  inside: optional(text),
  /** The name of the limit for which the step is waiting. */
  limit: optional(text),
  /** Set while the step waits because its latest attempt was answered with `Retry-After`. */
  is_retry_after: optional(flag),
})
export type RunStep = ReadOnly<typeof runStep>

export const jobDetail = record({
  ...jobRow.properties,
  /** The latest attempts, oldest first. */
  attempt_log: list(
    record({
      attempt: count,
      /** The consumer's application, process id and host if it reported them, or else its id. */
      worker: text,
      started_at: time,
      /** It is null while the attempt runs, and if the queue's node crashed during the attempt. */
      ended_at: nullable(time),
      error: nullable(text),
    }),
  ),
  /**
   * The stack trace of the attempt that ended last, followed by its causes, unless it is withheld.
   */
  stack_trace: optional(text),
  /** The innermost of those causes, if it says more than the error. */
  cause: optional(text),
  /** The latest progress reports, oldest first. A report that is not a string is JSON text. */
  progress: list(text),
  /** The jobs that wait or waited for this one. */
  parents: list(jobLink),
  /** The jobs that this one depends on. `is_awaited` marks those that still block it. */
  children: list(record({ ...jobLink.properties, is_awaited: flag })),
  /** For a run of a workflow, the latest of its `step_count` steps, and its latest signals. */
  steps: list(runStep),
  step_count: count,
  signals: list(record({ name: text, at: time, is_unused: optional(flag) })),
  /** The releases of the workers that have stored steps of the run, the earliest first. */
  releases: optional(list(text)),
  /** When the run was last asked to clean up and end. */
  cancel_asked_at: optional(time),
  /**
   * What a suspended run waits for, in words that fit after "waits for". It is set for a start
   * delay, a slot, a run with the same `replaceKey`, other code and a queue that does not exist.
   */
  wait_reason: optional(text),
  /** When the start delay of a suspended run ends. */
  delayed_until: optional(time),
  /**
   * Set while `maxOpenPerKey` or a `replaceKey` keeps a run from beginning, also during its start
   * delay. It has the ids of up to 20 runs that are in its way.
   */
  slot_holders: optional(list(text)),
  /** It is absent if the job has never written output. */
  has_output: optional(flag),
  can_retry: flag,
  can_cancel: flag,
  /**
   * It is null if it is withheld, and once the job has completed or was removed. A run with steps
   * keeps the beginning of its input.
   */
  payload: nullable(jobValue),
  /** It is null if it is withheld, and unless the job has completed. */
  result: nullable(jobValue),
  /** A sentence that says why payloads and results are withheld, or null if they are shown. */
  withheld: nullable(text),
  commands: list(text),
})
export type JobDetail = ReadOnly<typeof jobDetail>
