/**
 * The types with which an application starts, signals, forks and schedules the runs of workflows.
 */

import type {
  RequestInput,
  RequestName,
  RequestResult,
  SignalName,
  SignalValue,
  WorkflowChunk,
  WorkflowInput,
  WorkflowName,
  WorkflowProgress,
  WorkflowResult,
} from '../../core/client/contract/api-types.ts'
import type { Job, JobOwner, JobWaitOptions, SubmitOptions } from '../client/job-api.ts'
import type { ForkPlan, RunPage, RunQuery } from '../wire/browser.ts'

export interface StartOptions
  extends Omit<
    SubmitOptions,
    'after' | 'messageId' | 'onDependencyFailure' | 'topic' | 'orderKey' | 'replaceKey'
  > {
  /**
   * The id of the run. As long as a run with this id is kept, `start` returns that run, and its
   * `isNew` is false.
   */
  readonly id?: string | undefined
  /**
   * Cancels the open runs of this workflow that were started earlier with the same key and the same
   * `user`. The new run begins when they have ended.
   */
  readonly replaceKey?: string | undefined
  /**
   * The run is cancelled if it has not ended this long after its start, wherever it waits. Its
   * `JobCancelledError` then has `details.timedOut`. The time goes on through `continueAsNew`, and
   * begins again at a retry.
   */
  readonly timeoutMs?: number | undefined
}

/**
 * The handle of a run. Its `retry` continues from the failed step, and is refused if a later step
 * has run since.
 */
export interface RunHandle<A = unknown, W = string>
  extends Job<WorkflowResult<A, W>, WorkflowChunk<A, W>, WorkflowProgress<A, W>> {
  /**
   * Sends a signal, which is stored until the run waits for it. It rejects with a
   * `JobNotFoundError` if there is no such run.
   * @param options.id A run takes one signal under each id, so that a sender can repeat it.
   * @param options.transaction The run gets the signal only if this PostgreSQL transaction commits.
   * @returns False if the run has ended. The signal is then not stored, so retry a failed or
   *   expired run first.
   */
  signal<S extends SignalName<A, W>>(
    name: S,
    value: SignalValue<A, W, S, 'input'>,
    options?: { readonly id?: string | undefined } & Pick<StartOptions, 'transaction'>,
  ): Promise<boolean>
  /**
   * Sends a request, which is stored until the run calls `answer`, and resolves with the answer. It
   * rejects with a `RunRequestError` if the run refuses it or cannot answer it, with a
   * `RequestTimeoutError` after the timeout, and with a `JobNotFoundError` if there is no such run.
   */
  request<R extends RequestName<A, W>>(
    name: R,
    input: RequestInput<A, W, R, 'input'>,
    options?: RunRequestOptions,
  ): Promise<RequestResult<A, W, R>>
}

/** Another name of {@link RunHandle}. */
export type WorkflowHandle<A = unknown, W = string> = RunHandle<A, W>

export interface RunRequestOptions extends Pick<JobWaitOptions, 'signal'> {
  /** A run handles one request under each name and id. A repetition gets the same answer. */
  readonly id?: string | undefined
  /**
   * How long to wait for the answer. The run may still handle the request later. Default 30,000.
   */
  readonly timeoutMs?: number | undefined
}

/** The options that a schedule shares with `start` apply to each of its runs. */
export interface WorkflowScheduleOptions<Input = unknown>
  extends Omit<StartOptions, 'id' | 'transaction'> {
  readonly cron: string
  /** An IANA name, such as `Europe/Berlin`. Default UTC. */
  readonly timeZone?: string | undefined
  readonly input?: Input | undefined
}

/** The options that `startOrSignal` shares with `start` apply only to a run that it begins. */
export interface StartOrSignalOptions<Name = string, Value = unknown>
  extends Omit<StartOptions, 'id'> {
  readonly id: string
  readonly signal: Name
  readonly value: Value
  /** The signal is taken only once under this id, so that a sender can repeat it. */
  readonly signalId?: string | undefined
}

/** Starts, signals, lists, forks and schedules runs. */
export interface WorkflowClient<A = unknown> extends WorkflowControl<A> {
  /** Starts a run. It rejects with a `WorkflowNotFoundError` if no worker has ever defined it. */
  start<W extends WorkflowName<A>>(
    name: W,
    input: WorkflowInput<A, W, 'input'>,
    options?: StartOptions,
  ): Promise<RunHandle<A, W>>
  /**
   * Returns the handle of a run, without asking whether it exists. If the run was started with an
   * `id` and a `user`, pass both again.
   */
  get<W extends WorkflowName<A>>(name: W, id: string, options?: JobOwner): RunHandle<A, W>
  /**
   * Signals the open run with this id. If there is none, it starts one with that signal, in place
   * of any that has ended. A run that has waited for signals of this name, and would complete
   * without having used this one, begins again.
   * @returns The handle of the run. Its `isNew` says whether this call has started it.
   */
  startOrSignal<W extends WorkflowName<A>, S extends SignalName<A, W>>(
    name: W,
    input: WorkflowInput<A, W, 'input'>,
    options: StartOrSignalOptions<S, SignalValue<A, W, S, 'input'>>,
  ): Promise<RunHandle<A, W>>
  /**
   * Lists the runs of all workflows of the cluster, such as those with one customer's tag. It
   * rejects if the queue of a workflow cannot be searched.
   */
  list(query?: RunQuery<WorkflowName<A>>): Promise<RunPage<WorkflowName<A>>>
  /** Starts a run at each time of a cron expression. It replaces a schedule of the same name. */
  schedule<W extends WorkflowName<A>>(
    name: W,
    schedule: string,
    options: WorkflowScheduleOptions<WorkflowInput<A, W, 'input'>>,
  ): Promise<{ readonly dueAt: number }>
  /** Resolves with false if there was no such schedule. */
  unschedule(name: WorkflowName<A>, schedule: string): Promise<boolean>
}

/** Another name of {@link WorkflowClient}. */
export type Workflows<A = unknown> = WorkflowClient<A>

/** The part of a node or client that lists runs. */
export interface RunListing<A = unknown> {
  readonly workflows: Pick<WorkflowClient<A>, 'list'>
}

/** The option `user` finds the original, as in `get`. A fork belongs to the original's user. */
export interface ForkOptions extends JobOwner {
  /** The name of the first step that runs again. */
  readonly from: string
  /** The id of the fork. If that fork exists, it is returned, and its `isNew` is false. */
  readonly id?: string | undefined
  /** Whether the fork also gets the signals that no copied step has taken. Default false. */
  readonly copySignals?: boolean | undefined
  /**
   * Whether the fork takes the id and the place of the original, whose later steps are deleted. Its
   * parent, signals and pages then reach the fork. `id` then only makes the call safe to repeat.
   */
  readonly replace?: boolean | undefined
  /** The fork is cancelled after this time, as in `start`. The original's timeout is not copied. */
  readonly timeoutMs?: number | undefined
  /** The headers of the fork. Those of the original are not copied. */
  readonly headers?: Readonly<Record<string, string>> | undefined
}

/** Forks runs and controls schedules. */
export interface WorkflowControl<A = unknown> {
  /**
   * Starts a new run with the input of another, and with a copy of the steps that had ended before
   * a chosen one. The original is not changed, unless you pass `replace`.
   * @returns The handle of the fork. Its `plan` is undefined if the fork existed before.
   */
  fork<W extends WorkflowName<A>>(
    name: W,
    id: string,
    options: ForkOptions,
  ): Promise<RunHandle<A, W> & { readonly plan: ForkPlan | undefined }>
  /** Says what `fork` would copy and repeat, and stores nothing. It rejects where `fork` would. */
  previewFork(
    name: WorkflowName<A>,
    id: string,
    options: Omit<ForkOptions, 'headers' | 'id' | 'timeoutMs'>,
  ): Promise<ForkPlan>
  /**
   * Makes a schedule skip its times, also after it has been declared again.
   * @returns False if it was already paused.
   */
  pauseSchedule(name: WorkflowName<A>, schedule: string): Promise<boolean>
  /**
   * Lets a schedule fire again, from its next time on.
   * @returns False if it was not paused.
   */
  resumeSchedule(name: WorkflowName<A>, schedule: string): Promise<boolean>
  /**
   * Starts one run of a schedule now, even if the schedule is paused.
   * @param options.id The id of the run, as in `start`.
   */
  triggerSchedule<W extends WorkflowName<A>>(
    name: W,
    schedule: string,
    options?: { readonly id?: string | undefined },
  ): Promise<RunHandle<A, W>>
  /**
   * Starts a run for each past time of a schedule that has none, at most 1,000. The range includes
   * both ends, and `to` is the present by default.
   * @param range.allowRepeats Without it, the call rejects if a time may have had a run that can no
   *   longer be found.
   * @returns A handle for each time, oldest first. Its `isNew` is false if the run existed before.
   */
  backfillSchedule<W extends WorkflowName<A>>(
    name: W,
    schedule: string,
    range: {
      readonly from: Date
      readonly to?: Date | undefined
      readonly allowRepeats?: boolean | undefined
    },
  ): Promise<(RunHandle<A, W> & { readonly scheduledFor: Date })[]>
}
