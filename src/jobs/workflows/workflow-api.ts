/**
 * The types for workflows. A run of a workflow is a job of the queue `workflow.NAME` whose steps
 * are stored. After a crash or a wait, its function runs again from the top and gets the stored
 * results.
 *
 * worker.ts consumes the queue, execution.ts drives the function, and run.ts is what the function
 * calls. open-step.ts and its subclasses define the kinds of step, branches.ts the tree that they
 * form, and run-store.ts stores them.
 */

import type { User } from '../../core/base/index.ts'
import type { CallTarget } from '../../core/client/call-frame.ts'
import type { Callable } from '../../core/client/callable.ts'
import type {
  CheckpointStep,
  CheckpointValue,
  EventData,
  EventName,
  FunctionName,
  FunctionsOf,
  JobResult,
  QueueName,
  RequestInput,
  RequestName,
  RequestResult,
  SentPayload,
  SignalName,
  SignalValue,
  WorkflowChunk,
  WorkflowInput,
  WorkflowName,
  WorkflowProgress,
  WorkflowResult,
} from '../../core/client/contract/api-types.ts'
import type { Stored } from '../../core/client/contract/stored-type.ts'
import type { SubmitOptions } from '../client/job-api.ts'
import type { JobError } from '../client/job-errors.ts'
import type { QueueOptions } from '../client/management-api.ts'
import type { OutputWriter } from '../client/output/output-api.ts'
import type { StepLimit, Tags } from '../wire/browser.ts'
import type { EventOptions, TriggerOptions } from './event-api.ts'
import type { StartOptions, WorkflowClient } from './start-api.ts'

export type { Workflows } from './start-api.ts'

/**
 * One limit, or up to four. List the narrowest first, such as the tenant's before the provider's.
 */
export type StepLimits = StepLimit | readonly StepLimit[]

/** @template Limit Steps take {@link StepLimits} for it. */
export interface StepOptions<Limit = StepLimit> {
  /**
   * How often the step is tried again after it has thrown. Default 3. An error with `Retry-After`
   * and the status 429, 503 or 529 uses no retry, unless this is 0.
   */
  readonly retries?: number | undefined
  /**
   * Returns the delay in milliseconds after a failed attempt, or false to give up at once. By
   * default, the delay starts at about a second and doubles up to five minutes.
   */
  readonly retryDelayMs?: number | ((attempt: number, error: unknown) => number | false) | undefined
  /**
   * The time after which an attempt has failed and its `signal` aborts. By default there is none.
   */
  readonly timeoutMs?: number | undefined
  /**
   * How long the run waits for an attempt whose `signal` has aborted, before its cleanup or the
   * next attempt begins. Default 3,000.
   */
  readonly abortGraceMs?: number | undefined
  /**
   * Each attempt first waits for its turn under this limit, which the whole cluster shares. If an
   * attempt throws an error with `Retry-After`, the limit pauses for that time.
   */
  readonly limit?: Limit | undefined
}

/** What the function of a step receives. */
export interface Step<Chunk = unknown> {
  /**
   * It is the same for every attempt of this step of this run. Pass it to services that drop
   * repeated requests, because a step runs again if its process ends before its result is stored.
   */
  readonly idempotencyKey: string
  /** The number of this attempt, starting at 1. An attempt that crashed is not counted. */
  readonly attempt: number
  /**
   * Aborts when the attempt times out, its branch or its run is cancelled, or another worker has
   * taken the run.
   */
  readonly signal: AbortSignal
  /** Adds to the run's output. If this attempt fails, its chunks are taken back. */
  readonly output: OutputWriter<Chunk>
}

/** What the function of a step with the option `checkpoint` receives. */
interface ResumableStep<Value, Saved = Value> extends Omit<Step, 'output'> {
  /** The value that an earlier attempt has saved last, or else the value of the option. */
  readonly checkpoint: Value
  /** Replaces the checkpoint with up to 64,000 characters of JSON. Resolves once that is stored. */
  saveCheckpoint(value: Saved): Promise<void>
}

export interface AnswerOptions<Input = unknown> extends WaitOptions {
  /**
   * Returns the reason to refuse a request, which its caller gets. The run then goes on waiting. It
   * may read the function's variables, but must not change them or begin a step.
   */
  readonly refuse?: ((input: Input) => string | false | undefined) | undefined
}

interface Answered<A, W, R> {
  readonly input: RequestInput<A, W, R, 'output'>
  readonly result: RequestResult<A, W, R>
}

type RequestHandler<A, W, R> = (
  input: RequestInput<A, W, R, 'output'>,
) => RequestResult<A, W, R> | PromiseLike<RequestResult<A, W, R>>

export interface WaitOptions {
  /** The time after which the wait resolves with undefined. By default there is no limit. */
  readonly timeoutMs?: number | undefined
  /** The name of the step, for a run that waits for one signal more than once. */
  readonly step?: string | undefined
}

interface Detachable {
  /** If true, it goes on when its branch or its run ends or is cancelled. */
  readonly detached?: boolean | undefined
}

export type StepJobOptions = Omit<SubmitOptions, 'messageId' | 'transaction'> & Detachable

export type ChildOptions = Omit<StartOptions, 'replaceKey' | 'transaction'> & Detachable

/** What `continueAsNew` gives. The function must return it. */
export interface Continuation {
  readonly isContinuation: true
}

/** One of the signals `S`, with its name. */
type NamedSignal<A, W, S> = S extends unknown
  ? { readonly name: S; readonly value: SignalValue<A, W, S, 'output'> }
  : never

/** The name and the result of the branch that has won a race. */
type RaceWinner<Branches extends Record<string, (branch: never) => unknown>> = {
  [Name in keyof Branches & string]: {
    readonly name: Name
    readonly value: Awaited<ReturnType<Branches[Name]>>
  }
}[keyof Branches & string]

/** Only the workflows of a contract have rich values. */
type StepResult<T, A> = Stored<
  T,
  A extends { readonly richValues: true; readonly workflows: object } ? true : false
>

/**
 * What the function of a workflow or of a branch receives. Each step has a name that is unique
 * within its run. A step that has failed for good rejects with a `StepFailedError`.
 *
 * The code between steps runs again at each replay. It must decide in the same way each time, and
 * must await only steps.
 */
export interface RunContext<A = unknown, W = string> {
  readonly id: string
  /**
   * The id by which a handle reaches this run, for links and callbacks. It differs from `id` once
   * the run is kept under another id, so read it only in a step.
   */
  readonly currentId: string
  /** The application's user for whom the run was started. It has no `data`. */
  readonly user: User | undefined
  /** It is undefined if there are none. Pass it on as `tags` to the work that a step sends. */
  readonly tags?: Tags | undefined
  /** If a schedule has started the run, the time at which it was due, however late it runs. */
  readonly scheduledFor: Date | undefined
  /** The event that has started the run. For a debounce or a batch, it is the last one. */
  readonly event: { readonly name: EventName<A>; readonly id: string } | undefined
  /** Whether this branch or the run has been cancelled, so that the code is cleaning up. */
  readonly isCancelled: boolean
  /**
   * Runs a long function that saves checkpoints, from which its next attempt goes on. The option
   * `checkpoint` is the value for the first attempt.
   */
  step<T, Name extends CheckpointStep<A, W>>(
    name: Name,
    work: (
      step: ResumableStep<
        CheckpointValue<A, W, Name, 'output'>,
        CheckpointValue<A, W, Name, 'input'>
      >,
    ) => T,
    options: StepOptions<StepLimits> & {
      readonly checkpoint: CheckpointValue<A, W, Name, 'input'>
    },
  ): Promise<StepResult<Awaited<T>, A>>
  /** If the API does not declare the checkpoint of a step, the option gives it its type. */
  step<T, Value, Name extends string = string>(
    name: Name extends CheckpointStep<A, W> ? never : Name,
    work: (step: ResumableStep<StepResult<Value, A>>) => T,
    options: StepOptions<StepLimits> & { readonly checkpoint: Value },
  ): Promise<StepResult<Awaited<T>, A>>
  /** Runs a function, and stores its result. The result is the stored one, decoded again. */
  step<T>(
    name: string,
    work: (step: Step<WorkflowChunk<A, W>>) => T,
    options?: StepOptions<StepLimits>,
  ): Promise<StepResult<Awaited<T>, A>>
  /** Calls a function of the fabric as a step. */
  call<K extends FunctionName<A>>(
    name: string,
    fun: K,
    ...args: Callable<FunctionsOf<A>, K>['args']
  ): Promise<StepResult<Callable<FunctionsOf<A>, K>['result'], A>>
  /** Like `call`, with the options of a step and of a call. */
  callWith<K extends FunctionName<A>>(
    options: StepOptions<StepLimits> & CallTarget,
    name: string,
    fun: K,
    ...args: Partial<Callable<FunctionsOf<A>, K>['args']>
  ): Promise<StepResult<Callable<FunctionsOf<A>, K>['result'], A>>
  /** Submits a job once, and waits for its result without a worker. Its queue retries it. */
  job<Q extends QueueName<A>>(
    name: string,
    queue: Q,
    payload: SentPayload<A, Q>,
    options?: StepJobOptions,
  ): Promise<StepResult<JobResult<A, Q>, A>>
  /** Starts a run of another workflow once, and waits for its result without a worker. */
  child<C extends WorkflowName<A>>(
    name: string,
    workflow: C,
    input: WorkflowInput<A, C, 'input'>,
    options?: ChildOptions,
  ): Promise<StepResult<WorkflowResult<A, C>, A>>
  /** Sends an event once, as a step. It inherits the run's tags. Resolves with the event's id. */
  sendEvent<E extends EventName<A>>(
    name: string,
    event: E,
    data: EventData<A, E>,
    options?: Omit<EventOptions, 'transaction'>,
  ): Promise<string>
  /** Waits without a worker, for a number of milliseconds or until a time. */
  sleep(name: string, time: SleepTime): Promise<void>
  /** Waits for the oldest of several signals, and uses only that one. */
  waitFor<S extends SignalName<A, W>>(
    signals: readonly S[],
    options?: WaitOptions & { readonly timeoutMs?: undefined },
  ): Promise<NamedSignal<A, W, S>>
  waitFor<S extends SignalName<A, W>>(
    signals: readonly S[],
    options: WaitOptions,
  ): Promise<NamedSignal<A, W, S> | undefined>
  /**
   * Waits without a worker for the oldest signal of this name that the run has not used yet. It
   * resolves with undefined if none has arrived by the timeout.
   */
  waitFor<S extends SignalName<A, W>>(
    signal: S,
    options?: WaitOptions & { readonly timeoutMs?: undefined },
  ): Promise<SignalValue<A, W, S, 'output'>>
  waitFor<S extends SignalName<A, W>>(
    signal: S,
    options: WaitOptions,
  ): Promise<SignalValue<A, W, S, 'output'> | undefined>
  /**
   * Waits without a worker for the oldest request of this name, and answers it with what `handle`
   * returns. `handle` is code of the workflow: it may await steps, and runs again at each replay.
   * This resolves with undefined if no request has arrived by the timeout. It needs a worker on
   * Node.js.
   */
  answer<R extends RequestName<A, W>>(
    request: R,
    handle: RequestHandler<A, W, R>,
    options?: AnswerOptions<RequestInput<A, W, R, 'output'>> & { readonly timeoutMs?: undefined },
  ): Promise<Answered<A, W, R>>
  answer<R extends RequestName<A, W>>(
    request: R,
    handle: RequestHandler<A, W, R>,
    options: AnswerOptions<RequestInput<A, W, R, 'output'>>,
  ): Promise<Answered<A, W, R> | undefined>
  /**
   * Runs branches until the first one ends, and cancels the others: their steps abort, their waits
   * use no signal, and their jobs and children are cancelled. It settles like the first branch,
   * once all have cleaned up. Each branch must begin its steps through its own argument.
   */
  race<Branches extends Record<string, (branch: RunContext<A, W>) => unknown>>(
    branches: Branches,
  ): Promise<RaceWinner<Branches>>
  /**
   * Runs a branch that no cancellation interrupts. If one has come meanwhile, this rejects with it
   * when the branch has ended. Use it for cleanup that also runs without a cancellation.
   */
  shield<T>(define: (branch: RunContext<A, W>) => T): Promise<Awaited<T>>
  /** A step that stores the present time of the storage, in Unix milliseconds. */
  now(name: string): Promise<number>
  /** A step that stores a random UUID. */
  uuid(name: string): Promise<string>
  /**
   * Returns false if the run may already have passed this place on code without this call, and
   * otherwise true. All the steps of a run belong to the same side of a change.
   */
  patched(change: string): boolean
  /**
   * When the function returns this, it starts again with a new input and without steps. The run
   * keeps its id and its unused signals.
   */
  continueAsNew(input: WorkflowInput<A, W, 'input'>): Continuation
  /** Reports any JSON value of up to 1,000 characters. A replay does not repeat its reports. */
  reportProgress(progress: WorkflowProgress<A, W, unknown>): void
}

/** Another name of {@link RunContext}. */
export type WorkflowRun<A = unknown, W = string> = RunContext<A, W>

/** Another name of {@link RunContext}. */
export type EventRunContext<A = unknown, W = string> = RunContext<A, W>

/** A run that has failed or was cancelled, as a hook receives it. */
export interface EndedRun<Input = unknown> {
  readonly id: string
  readonly input: Input
  readonly user: User | undefined
  /** The error with which `result()` rejects. For a failure, its `cause` is what was thrown. */
  readonly error: JobError & { readonly cause?: Error }
}

export interface WorkflowOptions<Input = unknown, Limit = StepLimit> {
  /**
   * Called at least once for each run that has failed or expired, even if its worker crashed. If it
   * throws or its process ends, it is called again within 30 seconds.
   */
  readonly onFailed?: ((run: EndedRun<Input>) => unknown) | undefined
  /** Like `onFailed`, for a run that has ended as cancelled. */
  readonly onCancelled?: ((run: EndedRun<Input>) => unknown) | undefined
  /** How many runs this worker drives at the same time. Waiting runs do not count. Default 10. */
  readonly concurrency?: number | undefined
  /** The defaults for the steps of the workflow. */
  readonly steps?: StepOptions<Limit> | undefined
  /** The options of the workflow's queue, such as `keepJobsSeconds` or `fairShare`. */
  readonly queue?: QueueOptions | undefined
  /**
   * Called when a run fails in this worker, or its queue cannot be used. By default it is logged.
   */
  readonly onError?: ((error: unknown, runId?: string) => void) | undefined
}

export interface WorkflowWorker extends AsyncDisposable {
  /** Resolves when the workflow's queue is declared, so that other applications can start runs. */
  readonly ready: Promise<void>
  /** Waits for the running steps, and hands their runs to other workers. Never rejects. */
  stop(): Promise<void>
}

/** The methods for workflows that clients and nodes share. */
export interface WorkflowMethods<A = unknown> {
  /** Defines a workflow: it declares the workflow's queue, and works on its runs. */
  workflow<W extends WorkflowName<A>>(
    name: W,
    define: (
      run: RunContext<A, W>,
      input: WorkflowInput<A, W, 'output'>,
    ) => WorkflowResult<A, W> | Continuation | PromiseLike<WorkflowResult<A, W> | Continuation>,
    options?: WorkflowOptions<WorkflowInput<A, W, 'output'>, StepLimits> &
      TriggerOptions<A, WorkflowInput<A, W, 'input'>>,
  ): WorkflowWorker
  /** Starts, finds and schedules runs. */
  readonly workflows: WorkflowClient<A>
}

/** The same without an API, where the function declares the type of its input. */
export interface UntypedWorkflowMethods extends Pick<WorkflowMethods, 'workflows'> {
  /** Defines a workflow: it declares the workflow's queue, and works on its runs. */
  workflow<Input = unknown>(
    name: string,
    define: (run: RunContext, input: Input) => unknown,
    options?: WorkflowOptions<Input, StepLimits> & TriggerOptions,
  ): WorkflowWorker
}

/**
 * A number is a duration in milliseconds. `until` takes a time as a run stores it: in Unix
 * milliseconds, as from `run.now`, or as an ISO 8601 string with an offset, as a `Date` becomes.
 */
export type SleepTime = number | Date | { readonly until: Date | number | string }
