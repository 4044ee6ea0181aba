/** The entries of `QUEUE_OPERATIONS` for jobs, and for the steps of workflows. */

import type { RawJson } from '../../core/wire/codec/json.ts'
import type { RunMatch } from './events.ts'
import type { OutputBatch, OutputChange, OutputPage, OutputPosition } from './job-output.ts'
import type { CheckpointAnswer, Closing, JobHistoryPage } from './job-steps.ts'
import {
  type DependencyFailurePolicy,
  JOB_FAILURE_LEASE_SECONDS,
  JOB_RESULT_CHARACTERS_MAX,
  type JobFailure,
  type JobReport,
} from './jobs.ts'
import {
  attempt,
  local_only,
  max_bytes,
  nullable,
  optional,
  options,
  output,
  payload,
  payloads,
  QUEUE_WAIT_SECONDS_MAX,
  type QueueOperation,
  queue_name,
  type RawArgument,
  rejection,
  required,
  subscriber_id,
  token,
  topic,
} from './queue-parameters.ts'
import type { RequestReport } from './run-answers.ts'
import type { RunExportPage } from './run-export.ts'
import type { RunPage } from './run-list.ts'
import type { JobWaits, Lender } from './run-slots.ts'
import {
  LIMITS_QUEUE,
  type LimitAnswer,
  type LimitRequest,
  type LimitStatus,
  type StepLimit,
} from './step-limits.ts'

/** The maximum number of jobs in one status call, and of dependencies of one job. */
export const JOBS_PER_CALL_MAX = 1_000

const job_id = required<string>('str')
const value = optional<unknown>(
  'Any',
  `at most ${JOB_RESULT_CHARACTERS_MAX} characters as JSON`,
  null,
)
const records = required<string>('str', 'a JSON list of records')
/** Names the attempt that a worker is running. */
const claim = { queue_name, job_id, subscriber_id, attempt: required<number>('int') }
const atLimits = {
  queue_name: optional<string>('str', 'only nodes pass it', LIMITS_QUEUE),
  local_only,
}
const parentToken = nullable<string>('str', 'the delivery of the parent run that asks, as JSON')
const match = nullable<RawArgument<RunMatch>>(
  'dict',
  'what the event of `token` demands of the run',
)
const signal = {
  queue_name,
  job_id,
  name: required<string>('str', 'the name that the run waits for'),
  value,
  signal_id: nullable<string>('str', 'a run takes one signal under each id'),
  local_only,
}
const asOfMs = nullable<number>('int', 'when the delivery of its event began, in Unix milliseconds')
const lateSignal = {
  ...signal,
  keep_for_retry: optional<boolean>('bool', 'a failed or expired run stores it too', false),
}
const skipped = {
  steps: optional<number>('int', 'the number of lists of steps to skip', 0),
  signals: optional<number>('int', 'the number of signals to skip', 0),
  max_bytes,
}

const steps = {
  ...claim,
  place: required<number>('int', 'the number of lists that the job already has'),
  records,
  local_only,
  token,
}

export const JOB_OPERATIONS = {
  queue_job_submit: {
    summary: 'Sends a message to a queue as a job, whose outcome the queue keeps.',
    input: {
      queue_name,
      payload,
      topic,
      options,
      job_id: nullable<string>('str', 'a job whose id the queue knows is not submitted again'),
      after: nullable<RawArgument<readonly unknown[]>>(
        'list[dict]',
        'jobs to wait for, each as {queue_name, job_id}',
      ),
      local_only,
      on_dependency_failure: nullable<DependencyFailurePolicy>(
        'str',
        'fail (the default), run or wait',
      ),
      must_exist: optional<boolean>(
        'bool',
        'fail instead of creating a queue that does not exist',
        false,
      ),
    },
    output: output<object>(),
  },
  queue_job_submit_many: {
    summary: 'Submits jobs to a queue, each as queue_job_submit does with a payload only.',
    input: { queue_name, payloads },
    output: output<readonly object[]>('list[dict]'),
  },
  queue_job_status: {
    summary:
      'Reports the state, progress and outcome of jobs. With wait_seconds, it reports only those that have ended or changed, as soon as there is one.',
    input: {
      queue_name,
      job_ids: required<readonly string[]>('list[str]', `1 to ${JOBS_PER_CALL_MAX}`),
      wait_seconds: optional<number>('float', `at most ${QUEUE_WAIT_SECONDS_MAX}`, 0),
      versions: nullable<Readonly<Record<string, string>>>(
        'dict',
        'by id, the last version seen: another one ends the wait',
      ),
      max_bytes,
      local_only,
    },
    output: output<readonly JobReport[]>('list[dict]'),
  },
  queue_job_cancel: {
    summary: 'Cancels a job that is blocked, waits or runs. It is not delivered again.',
    input: {
      queue_name,
      job_id,
      reason: nullable<string>('str', 'why; whoever waits for the job reads it'),
      local_only,
      force: optional<boolean>(
        'bool',
        'end a run of a workflow at once, without its cleanup',
        false,
      ),
      token: parentToken,
      match,
    },
    output: output<object>(),
  },
  queue_job_complete: {
    summary: 'Acknowledges a job, and keeps its result.',
    input: {
      queue_name,
      job_id: required<string>('str', 'the id of its message'),
      result: value,
      subscriber_id,
      attempt,
      local_only,
      token,
    },
    output: output<{ readonly acknowledged: boolean }>(),
  },
  queue_job_complete_many: {
    summary: 'Acknowledges jobs, and keeps their results.',
    input: {
      queue_name,
      messages: required<
        readonly (readonly [id: string, attempt: number, result: string, token?: string])[]
      >(
        'list[list]',
        'of each its id, its attempt, its result as JSON text, and optionally its token',
      ),
      subscriber_id,
      local_only,
    },
    output: output<{ readonly not_acknowledged: readonly string[] }>(),
  },
  queue_job_fail: {
    summary: 'Gives a job back like queue_nack, and stores the error that its handler threw.',
    input: {
      ...rejection,
      error: nullable<object>('dict', '{name, message, code, stack, cause, is_postponed}'),
      local_only,
      token,
    },
    output: output<{ readonly rejected: boolean }>(),
  },
  queue_job_list: {
    summary: 'Lists the jobs of a queue without their payloads and results, the newest first.',
    input: {
      queue_name,
      query: nullable<object>('dict', 'state, id, key, tags, error, since, until, limit, cursor'),
      local_only,
    },
    output: output<object>(),
  },
  queue_run_list: {
    summary: 'Lists the runs of all workflows of the cluster, the newest first.',
    input: { query: nullable<object>('dict', 'workflow, and the filters of queue_job_list') },
    output: output<RunPage>(),
  },
  queue_job_details: {
    summary:
      'Describes a job with its attempts, parents and children. The answer is null for an unknown job.',
    input: {
      queue_name,
      job_id,
      with_data: optional<boolean>(
        'bool',
        'include the payload, the result and stack traces',
        true,
      ),
      local_only,
    },
    output: output<object | null>('dict | None'),
  },
  queue_job_retry: {
    summary:
      'Runs a failed, cancelled or expired job again. Jobs that failed because of it wait again.',
    input: {
      queue_name,
      job_id,
      cause: nullable<object>('dict', 'retry only if the job failed because of this dependency'),
      local_only,
      token: parentToken,
    },
    output: output<{ readonly retried: boolean }>(),
  },
  queue_job_dependencies: {
    summary: 'Reads how the dependencies of a job have ended, as many as fit in one answer.',
    input: {
      queue_name,
      job_id,
      offset: optional<number>('int', 'the place in after of the first one', 0),
      max_bytes,
      local_only,
    },
    output: output<{ readonly dependencies: unknown }>(),
  },
  queue_job_link: {
    summary:
      'Tells jobs that another job waits for them. Nodes call this when that job is submitted.',
    input: {
      queue_name,
      job_ids: required<readonly string[]>('list[str]'),
      parent: required<object>('dict', '{queue_name, job_id}'),
      local_only,
    },
    output: output<object>(),
  },
  queue_job_hold: {
    summary:
      'Keeps jobs from being pruned, or ends that. Nodes call this for the jobs that wait for them.',
    input: {
      queue_name,
      holds: required<readonly unknown[]>('list[dict]', 'each as {job_id, key}'),
      change: required<string>('str', 'place or release'),
      local_only,
    },
    output: output<object>(),
  },
  queue_job_take_failure: {
    summary: `Takes a job that has failed for good. It is handed out again after ${JOB_FAILURE_LEASE_SECONDS} seconds, unless queue_job_settle_failure is called.`,
    input: { queue_name, local_only },
    output: output<{ readonly failure: JobFailure | null }>(),
  },
  queue_job_settle_failure: {
    summary: 'Reports that a failure has been handled, or asks for more time.',
    input: {
      queue_name,
      job_id,
      receipt: required<string>('str'),
      is_handled: optional<boolean>('bool', 'false: more time', true),
      local_only,
    },
    output: output<object>(),
  },
  queue_job_output: {
    summary:
      'Reads a page of the output of a job. With wait_seconds, it waits until there is anything new.',
    input: {
      queue_name,
      job_id,
      after: optional<number>('int', 'an offset, or after of the previous page', 0),
      revision: optional<number>('int', 'revision of the previous page', 0),
      wait_seconds: optional<number>('float', `at most ${QUEUE_WAIT_SECONDS_MAX}`, 0),
      max_bytes,
      local_only,
    },
    output: output<OutputPage>(),
  },
  queue_job_output_mark: {
    summary: 'Notes that an attempt begins to write output, has finished, or has failed.',
    input: {
      ...claim,
      change: required<OutputChange>('dict', '{key, offset, begin, discard}'),
      local_only,
      token,
    },
    output: output<OutputPosition>(),
  },
  queue_job_output_publish: {
    summary: 'Passes chunks of output to their live readers, without storing them.',
    input: {
      queue_name,
      batches: required<readonly OutputBatch[]>('list[list]', 'each as [job_id, after, lines]'),
      local_only,
    },
    output: output<object>(),
  },
  queue_job_output_store: {
    summary: 'Stores chunks of output, if the attempt is still in flight.',
    input: {
      ...claim,
      after: required<number>('int', 'the offset before the first chunk'),
      lines: required<string>('str', 'for each chunk, the id of its attempt, a space and its JSON'),
      local_only,
      token,
    },
    output: output<{ readonly stored: boolean }>(),
  },
  queue_job_history: {
    summary: 'Reads the stored steps and signals of a job, as many as fit in one answer.',
    input: { queue_name, job_id, ...skipped, local_only },
    output: output<JobHistoryPage>(),
  },
  queue_job_export: {
    summary:
      'Reads a run with its input, steps and signals for a replay, as much as fits in one answer. The answer is null for an unknown run.',
    input: { queue_name, job_id, ...skipped, local_only },
    output: output<RunExportPage<RawJson> | null>(),
  },
  queue_job_read: {
    summary:
      'Reads the steps and signals of a job, and says whether the attempt is still in flight.',
    input: { ...claim, ...skipped, local_only, token },
    output: output<JobHistoryPage>(),
  },
  queue_job_step: {
    summary: 'Stores steps of a job. It stores nothing unless the attempt is still in flight.',
    input: steps,
    output: output<{ readonly stored: boolean }>(),
  },
  queue_job_answer: {
    summary: 'Stores steps like queue_job_step, and the outcomes of requests that they contain.',
    input: steps,
    output: output<{ readonly stored: boolean }>(),
  },
  queue_job_checkpoint: {
    summary: 'Reads or replaces the checkpoint of a step, if the attempt is still in flight.',
    input: {
      ...claim,
      step: required<string>('str', 'the name of the step'),
      generation: required<number>('int', 'how often the run has continued as a new one'),
      version: nullable<number>(
        'int',
        'null reads; a write needs a higher one than the last answer had',
      ),
      text: optional<string>('str', 'the checkpoint as JSON, or empty if it is undefined', ''),
      local_only,
      token,
    },
    output: output<CheckpointAnswer>(),
  },
  queue_job_suspend: {
    summary: 'Ends an attempt without counting it. The job waits for a time or for a signal.',
    input: {
      ...claim,
      signals: required<number>('int', 'the number of signals that the consumer has read'),
      wake_at: nullable<number>('float', 'Unix seconds; null waits only for a signal'),
      local_only,
      wait: nullable<object>('dict', 'what the job waits for, to be shown to operators'),
      token,
    },
    output: output<{ readonly outcome: string }>(),
  },
  queue_job_restart: {
    summary:
      'Replaces all steps of a job with one list, and deletes the signals that it has used. With a token, it also ends the delivery.',
    input: {
      ...claim,
      records,
      dropped: required<readonly number[]>('list[int]', 'the places of the signals to delete'),
      local_only,
      token,
    },
    // A worker of 0.8.0 suspends the run with a further request unless it gets `is_over`.
    output: output<{ readonly stored: boolean; readonly is_over?: boolean }>(),
  },
  queue_job_close: {
    summary:
      'Makes a run that is about to complete refuse further signals, unless it has one that its worker has not read.',
    input: {
      ...claim,
      signals: required<number>('int', 'the number of signals that the consumer has read'),
      local_only,
      token,
    },
    output: output<{ readonly outcome: Closing }>(),
  },
  queue_job_unwound: {
    summary: 'Ends a job as cancelled once its cleanup is over, if the attempt is still in flight.',
    input: { ...claim, reason: required<string>('str'), local_only, token },
    output: output<{ readonly cancelled: boolean }>(),
  },
  queue_job_admit: {
    summary: 'Lets a run begin above the limit of its key.',
    input: { queue_name, job_id, local_only },
    output: output<object>(),
  },
  queue_job_lend: {
    summary:
      'Tells a run which open runs are waiting for it, so that it can use one of their slots.',
    input: {
      queue_name,
      job_id,
      relay: required<string>('str', 'the id of the relay through which its parent waits'),
      lenders: required<readonly Lender[]>(
        'list[dict]',
        'each as {queue_name, job_id, fair_key, is_firm}; they replace the earlier ones of this relay',
      ),
      local_only,
    },
    output: output<object>(),
  },
  queue_job_obstacles: {
    summary:
      'Names the jobs of which one must go on before this one can. Nodes call this to find deadlocks.',
    input: { queue_name, job_id, local_only },
    output: output<JobWaits>(),
  },
  queue_job_start_or_signal: {
    summary:
      'Sends a signal to the open run with this id. If there is none, it starts one with that signal, in place of any that has ended.',
    input: {
      ...signal,
      payload: optional<unknown>('Any', 'the input of a new run', null),
      options,
      is_from_hook: optional<boolean>('bool', 'whether the hook of the ended run calls', false),
      as_of_ms: asOfMs,
    },
    output: output<object>(),
  },
  queue_job_signal: {
    summary: 'Sends a signal to a run of a workflow, which keeps it until it waits for it.',
    input: {
      ...lateSignal,
      is_starting: optional<boolean>('bool', 'treat it as a signal of startOrSignal', false),
      token: nullable<string>('str', 'the delivery of the event that sends it, as JSON'),
      as_of_ms: asOfMs,
      match,
      age_ms: nullable<number>('int', 'how long ago the application sent it'),
      seen_ms: nullable<number>('int', 'the now_ms of the answer to its first request'),
    },
    output: output<{ readonly state: string; readonly now_ms?: number }>(),
  },
  queue_job_request: {
    summary:
      'Sends a request to a run of a workflow, and reports its outcome. Ask again while that is pending or unsent.',
    input: {
      queue_name,
      job_id,
      name: required<string>('str', 'the name of the request'),
      request_id: required<string>('str', 'a run handles one request under each name and id'),
      value,
      is_sent: optional<boolean>('bool', 'only read the outcome', false),
      checks_loss: optional<boolean>(
        'bool',
        'also check that the run still has the request',
        false,
      ),
      local_only,
    },
    output: output<RequestReport>(),
  },
  queue_job_prepare_start: {
    summary:
      'Checks a call of queue_job_start_or_signal, and stores nothing. The caller passes queue_id and row to mpreg.signal_prepared() within its own transaction.',
    input: {
      ...signal,
      payload: optional<unknown>('Any', 'the input of a new run', null),
      options,
    },
    output: output<object>(),
  },
  queue_job_prepare_signal: {
    summary:
      'Checks a signal, and stores nothing. The caller passes queue_id and row to mpreg.signal_prepared() within its own transaction.',
    input: lateSignal,
    output: output<object>(),
  },
  queue_limit: {
    summary: 'Takes, renews or releases a permit of a limit that the steps of workflows share.',
    input: {
      limit: required<StepLimit>('dict', '{name, perSecond, concurrency}'),
      request: required<LimitRequest>('dict', '{to, permit, ticket, queue, run, pauseMs}'),
      ...atLimits,
    },
    output: output<LimitAnswer>(),
  },
  queue_limit_resume: {
    summary: 'Ends the pause that a Retry-After header has caused in a limit of steps.',
    input: { name: required<string>('str', 'the name of the limit'), ...atLimits },
    output: output<{ readonly unchanged?: true }>(),
  },
  queue_limit_list: {
    summary: 'Lists the limits that steps are using, with their permits and pauses.',
    input: atLimits,
    output: output<readonly LimitStatus[]>('list[dict]'),
  },
} as const satisfies Readonly<Record<string, QueueOperation>>
