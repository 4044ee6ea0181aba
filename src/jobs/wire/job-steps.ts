/**
 * The steps and signals of a job. A run of a workflow is a job of the queue `workflow.NAME`, and
 * its worker appends a {@link StepRecord} to the job whenever a step changes.
 */
import type { StoredError } from '../../core/wire/systems/stored-error.ts'

/** The number of steps, and also the number of signals, that one job can have. */
export const JOB_STEPS_MAX = 10_000

/** The length of {@link StepRecord.input}. An input of this length is taken to be cut. */
export const RUN_INPUT_KEPT = 1_000

/** No list of records and no signal has this place, so a read from there on returns none. */
export const JOB_PLACE_MAX = 10_000_000

/**
 * Marks a blocked job that is never delivered. When its one dependency has ended, the node signals
 * the outcome to the job that the header names, and forgets the blocked job.
 */
export const JOB_RELAY_HEADER = 'x-mpreg-job-relay'
/** The start of the ids of such jobs. The id is also the name of the signal. */
export const JOB_RELAY_PREFIX = 'mpreg-relay/'

/**
 * The name of the signal that asks a run to unwind. Its value is a {@link CancelRequest}. No relay
 * can have this name, because an id has no spaces.
 */
export const CANCEL_SIGNAL = `${JOB_RELAY_PREFIX}cancel run`

export interface CancelRequest {
  readonly reason: string
  /** The value of the job's retry header. The request does not apply to a later retry. */
  readonly retry?: string | undefined
  /** Set if it applies to all retries, as that of an event does with `keep_failed_runs`. */
  readonly is_lasting?: true | undefined
}

/** The `timeoutMs` of a run. A sender passes it as the option `run_timeout_ms`. */
export const RUN_TIMEOUT_HEADER = 'x-mpreg-run-timeout'

/** The most characters that the checkpoint of a step has as JSON. */
export const CHECKPOINT_CHARACTERS_MAX = 64_000

export interface CheckpointAnswer {
  readonly is_held: boolean
  /** The next write must have a higher version than this one. */
  readonly version: number
  /** The checkpoint as JSON, if a read has found one. */
  readonly text?: string | undefined
}

/** `step` runs code, `call` a function and `job` another job. `wait` waits for a signal. */
export type StepKind = 'step' | 'call' | 'job' | 'sleep' | 'wait'

/**
 * A step is `waiting` for a time, a signal, a job or its next attempt. Only a `wait` can be
 * `timed_out`. An attempt is recorded when it ends, so a running step has no record yet, unless
 * it has one with `is_begun`.
 */
export type StepState = 'waiting' | 'completed' | 'failed' | 'timed_out'

/**
 * A record with a note belongs to the run and not to a step.
 *
 * - `start`: the run has begun. Its result is a {@link RunStart}.
 * - `patch`: the run takes the new side of a change.
 * - `unpatched`: it takes the old side. Of these two notes, the later one counts.
 * - `cancellation`: the function has been told of its cancellation at this place.
 * - `unwound`: its cleanup is over.
 * - `trial`: the run was delivered again without a reason that it knows, perhaps after a crash.
 * - `survived`: the worker has outlived such a trial.
 * - `interrupted`: a delivery may have ended inside a step, and there is no `trial` that says so.
 * - `thrown`: the function has thrown an error of its own, so it was inside no step.
 * - `unfit`: a worker has handed the run back, because its code does not fit these records.
 * - `declined`: it has refused a request, or has failed to answer it. See
 *   {@link StepRecord.answer}.
 */
export type RunNote =
  | 'start'
  | 'patch'
  | 'unpatched'
  | 'cancellation'
  | 'unwound'
  | 'trial'
  | 'survived'
  | 'interrupted'
  | 'thrown'
  | 'unfit'
  | 'declined'

export interface RunStart {
  /** How often the run has continued as a new one. */
  readonly generation?: number | undefined
  /** After a continuation, it replaces the payload of the job. */
  readonly input?: unknown
  /** What the contract made of the input, if that differs from the input. */
  readonly validated?: unknown
}

/** All times are Unix seconds on the clock of the job's storage. */
export interface StepRecord {
  readonly name: string
  readonly kind: StepKind
  readonly state: StepState
  /** When the attempt or the wait began. */
  readonly started_at: number
  /** When the record was made. */
  readonly at: number
  /** How many of the job's records the workflow had seen when the step began. */
  readonly after: number
  /** The number of the attempt that has ended, for the kinds `step` and `call`. */
  readonly attempt?: number | undefined
  /** How long that attempt waited for nested calls and dependencies, if it had any. */
  readonly nested_ms?: number | undefined
  /** What the application has said about that attempt and its run with `setAttribute`. */
  readonly attributes?: Readonly<Record<string, string | number | boolean>> | undefined
  /** The release on which the run began, if that attempt ran on another. Null if it had no name. */
  readonly first_release?: string | null | undefined
  readonly result?: unknown
  /** The id of that attempt in the run's output. Storing it makes the attempt's chunks count. */
  readonly output?: number | undefined
  readonly error?: StoredError | undefined
  readonly wake_at?: number | undefined
  /** The place of the job's signal with which the step has ended. */
  readonly signal?: number | undefined
  /** Set if a wait has taken its signal without being awaited for certain. */
  readonly may_have_lost?: true | undefined
  /** Set beside that if it had lost a race for certain, and has taken the signal as a listener. */
  readonly has_lost?: true | undefined
  /** Earlier steps whose outcome, and thereby whose signal, the function is known to have heard. */
  readonly heard?: readonly string[] | undefined
  /** Set if a wait is open again, and the signal at this place is unused again. */
  readonly returned_signal?: number | undefined
  readonly job?: { readonly queue_name: string; readonly job_id: string } | undefined
  /** The user whose prefix the submission adds to the id of `job`. A stored plan may lack it. */
  readonly user?: string | undefined
  /** The name of the signal that will bring the outcome of `job`. */
  readonly relay?: string | undefined
  /** Whether `job` is known to have been submitted. */
  readonly is_submitted?: boolean | undefined
  /** The slots that the run has offered to `job`. The hash tells whether they have changed. */
  readonly lent?: { readonly hash: string; readonly is_firm: boolean } | undefined
  /** Set if the step had ended, and waits again for the signal at this place. */
  readonly reopened_for?: number | undefined
  /**
   * Set on the note of a cancellation that came as the function returned. A replay learns of it
   * before the outcome at this place.
   */
  readonly before?: number | undefined
  /** It is set after a continuation. */
  readonly generation?: number | undefined
  /** The value of the job's retry header, if it has been retried. */
  readonly retry?: string | undefined
  /** Set when the run has failed with this step's error. It names a step that ran in between. */
  readonly followed_by?: string | undefined
  /** Set with the state `failed` if the step was ended together with its branch. */
  readonly is_cancelled?: true | undefined
  /** Set for a job that is cancelled if the run ends before it does. */
  readonly is_tied?: true | undefined
  /** Set if `job` is the child of an earlier try of the step, which is retried and not started. */
  readonly is_resumed?: true | undefined
  /** Set if the step began before the function had come to all the steps that were stored. */
  readonly is_inserted?: true | undefined
  /** Set with the state `waiting` if the record only says that the first attempt may have begun. */
  readonly is_begun?: true | undefined
  /**
   * The changes that the run had taken, and for which the code that began this step did not ask.
   */
  readonly unasked?: readonly string[] | undefined
  /**
   * A fingerprint of the step's function, or of the name of the function or queue that it calls.
   */
  readonly work?: string | undefined
  /** The changes that the source of the step's function passes to `patched`. */
  readonly asks?: readonly string[] | undefined
  /** The name of the step whose work has begun this step, or has asked for this change. */
  readonly inside?: string | undefined
  /** What a worker without an async context has inferred in place of `inside`. */
  readonly assumed_inside?: string | undefined
  /** The branches of races around the step, the outermost first. Only operators read it. */
  readonly branches?: readonly string[] | undefined
  /** The names of the signals, in the record that begins a wait. Only operators read it. */
  readonly signal_names?: readonly string[] | undefined
  /**
   * The attempts so far that have used no retry, and their total wait. They were told to wait, or
   * were interrupted by the end of `work({ forMs })`. `late` counts the latter since any progress.
   */
  readonly postponed?:
    | { readonly count: number; readonly ms: number; readonly late?: number }
    | undefined
  /** Set if the latest refusal says that the queue of `job` does not exist. */
  readonly lacks_queue?: true | undefined
  /** How often in a row the queue of `job` has refused it. */
  readonly refusals?: number | undefined
  /** Set while the step waits for a permit. */
  readonly limit?: LimitWait | undefined
  /** Set if the record ends a request. `result` is then the answer, or the reason for none. */
  readonly answer?:
    | { readonly key: string; readonly outcome: 'answered' | 'refused' | 'failed' }
    | undefined
  /** In the `start` note, the number of requests that the previous generation has ended, if any. */
  readonly answered?: number | undefined
  /** The name of the request, if the step waits for one instead of a signal. */
  readonly request?: string | undefined
  /** Set if the step may have a checkpoint, which the node deletes when the step completes. */
  readonly has_checkpoint?: true | undefined
  readonly note?: RunNote | undefined
  /** The release of the worker, in the first record that it adds. Only operators read it. */
  readonly release?: string | undefined
  /**
   * The beginning of the run's input as JSON, in its first record. It is there for operators,
   * because a completed job has no payload.
   */
  readonly input?: string | undefined
  /**
   * What else a replay or a fork of the completed run needs, if anything. It stands beside `input`,
   * or in the `start` note of a later generation.
   */
  readonly origin?: StoredOrigin | undefined
}

/** Updates the places of a run's used signals for its next record. */
export function noteUsedSignal(used: Set<number>, { returned_signal, signal }: StepRecord): void {
  if (signal !== undefined) used.add(signal)
  if (returned_signal !== undefined) used.delete(returned_signal)
}

export interface StoredOrigin {
  /** The whole input as JSON, if the record's `input` is cut. A very large one is not kept. */
  readonly input?: string | undefined
  /** The values of the headers `schedule` and `due_at`. */
  readonly schedule?: string | undefined
  readonly due_at?: string | undefined
  /** The priority of the run, unless it is 0. */
  readonly priority?: number | undefined
  /** Set for a fork. It names the original run, and the first step that was not copied. */
  readonly fork_of?: { readonly job_id: string; readonly step: string } | undefined
  /**
   * Set for a fork that has taken the place of its original. It has the id of that request, and the
   * jobs of the original that must be cancelled. Those that were being submitted have a relay.
   */
  readonly replacement?:
    | {
        readonly id: string
        readonly abandoned: readonly (NonNullable<StepRecord['job']> & Pick<StepRecord, 'relay'>)[]
      }
    | undefined
}

interface LimitWait {
  readonly name: string
  readonly ticket: string
  /** The number of attempts that have failed before this wait. */
  readonly failures: number
  /** When the step asks again, unless it is called earlier. */
  readonly ask_at: number
  /** What was wrong with the limit when the step last asked. */
  readonly trouble?: 'paused' | 'unreachable'
}

export interface SignalRecord {
  readonly name: string
  readonly at: number
  readonly value?: unknown
  /** Set by `startOrSignal`. A run that would complete over this signal begins again instead. */
  readonly start?: { readonly input: unknown }
}

/** The start of the ids that clients generate for signals. They sort by their time. */
export const GENERATED_SIGNAL_ID = '~'

/**
 * Identifies a run that `startOrSignal` has begun, because an earlier run may have had its id. It
 * is a part of the idempotency keys of its steps.
 */
export const RUN_INSTANCE_HEADER = 'x-mpreg-run-instance'

/** A part of the history of a job. Its members are JSON texts, as they were stored. */
export interface JobHistoryPage {
  /** Each text is a list of {@link StepRecord}s that were stored together. */
  readonly steps: readonly string[]
  /** Each text is a {@link SignalRecord}. */
  readonly signals: readonly string[]
  readonly is_complete: boolean
  /** The time of the storage before it was read. */
  readonly now: number
  /** Whether the attempt that asks is in flight. Only `queue_job_read` checks that. */
  readonly is_held?: boolean
  /** The job's fair key, if it has one and `is_held` is true. */
  readonly fair_key?: string
  /** When the run is going to be cancelled, in Unix seconds, if `is_held` is true. */
  readonly deadline?: number
}

/** What a run waits for when it is suspended. It is shown to operators. */
export interface RunWait {
  /** `queue` is a queue that does not exist, and `code` is a worker whose code fits the run. */
  readonly kind: 'signal' | 'request' | 'job' | 'retry' | 'timer' | 'limit' | 'queue' | 'code'
  /**
   * The names of the signals, of the request, of the job's queue, of the step that is retried, or
   * of the change that the code must have. For a limit, they are its name and its trouble.
   */
  readonly names: readonly string[]
  /** When the wait began, in Unix seconds. */
  readonly since: number
  /** The signals of all open waits of the run. It is empty if they are too many to list. */
  readonly signals: readonly string[]
  /** The run waits for a signal or a request and for no child, so it can yield a borrowed slot. */
  readonly yields_slot?: true
}

/** The most names that each list of a {@link RunWait} has. */
export const RUN_WAIT_NAMES_MAX = 20

/** `signalled`: the job has a signal that its worker has not seen. `lost`: the attempt is over. */
export type Suspension = 'suspended' | 'signalled' | 'lost'

/** Like {@link Suspension}. `pending`: an open transaction may have signalled the run. */
export type Closing = 'closed' | 'signalled' | 'pending' | 'lost'

/** A step in the details of a job. */
export interface JobStep<Value = unknown> {
  readonly name: string
  readonly kind: StepKind
  readonly state: StepState
  /** Unix seconds. */
  readonly started_at: number
  /** It is null while the step waits. */
  readonly ended_at: number | null
  /** For a waiting step, when its sleep ends, its wait times out, or its next attempt begins. */
  readonly wake_at: number | null
  /** Set while the step waits because its latest attempt was answered with `Retry-After`. */
  readonly is_retry_after?: boolean
  /** The name of the request, if the step is a wait for one. */
  readonly request?: string
  /** The names of up to 20 signals for which the step waits, or had to wait. */
  readonly signal_names?: readonly string[]
  /** The names of the branches of races around the step, the outermost first. */
  readonly branches?: readonly string[]
  /** The name of the step whose work has begun this one. */
  readonly inside?: string
  /** The name of the limit for which the step is waiting, if it is. */
  readonly limit?: string
  /** The error of the latest attempt, unless the step has completed. */
  readonly error: string | null
  /**
   * The latest error of the step that has a stack trace, even if a later attempt has succeeded. It
   * is left out if no data was asked for, and for earlier steps if the errors are large in total.
   */
  readonly error_details?: StoredError
  /** The attempts of a `step` or a `call`, oldest first. At most 50 are listed. */
  readonly attempts: readonly StepAttempt[]
  /** For the kind `job`, the job that it has submitted. */
  readonly job: { readonly queue_name: string; readonly job_id: string } | null
  /** It is null if no data was asked for, and for large results. */
  readonly result: Value | null
}

export interface StepAttempt {
  readonly started_at: number
  readonly ended_at: number
  readonly error: string | null
}

/** A signal in the details of a job. */
export interface JobSignal {
  readonly name: string
  /** When it arrived, in Unix seconds. */
  readonly at: number
  /** Set if no step of the run has used it so far. */
  readonly is_unused?: true | undefined
}

/**
 * A `JobNotRetryableError` with these words is temporary. They are a part of the protocol, because
 * the `explanation` of an error does not survive a hop between nodes.
 */
export const RETRY_LATER = 'ask again'
