/** What all kinds of step have in common while the function waits for them. */

import type { Env } from '../../core/base/index.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import type { CallOptions } from '../../core/client/options.ts'
import type { Job, SubmitOptions } from '../client/job-api.ts'
import type { EventChain, RunWait, StepKind, StepRecord } from '../wire/browser.ts'
import type { AdviceFacts, AdviceTopic } from './advice.ts'
import type { Branch, Cancellation, Member } from './branches.ts'
import type { NamedEvent, SentEvent } from './event-api.ts'
import type { PlacedRecord, PlacedSignal } from './history.ts'
import type { RejectionLease } from './rejection-lease.ts'
import type { RunRejections } from './run-rejections.ts'
import type { RunStore } from './run-store.ts'
import type { RunningAttempt, RunningStepAttempts } from './running-attempts.ts'
import type { StepLimits, StepOptions } from './workflow-api.ts'
import { StepFailedError } from './workflow-errors.ts'

/** Hears of the events that its own client has sent. */
export interface EventObserver {
  sent(event: string): void
}

/** What steps need of their client. */
export interface RunClient {
  readonly release?: string | undefined
  readonly checks: ContractChecks | undefined
  /** A replay has none, because no step acts in it. */
  readonly events?: {
    readonly observers: Set<EventObserver>
    store(
      events: readonly NamedEvent[],
      options: { readonly chain: EventChain; readonly token: string | undefined },
    ): Promise<SentEvent[]>
  }
  callFunction(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown>
  callWith(options: CallOptions, fun: string): Promise<unknown>
  submit(queue: string, payload: unknown, options: SubmitOptions): Promise<Job>
}

/** What all runs of one worker share. */
export interface RunDeps {
  readonly env: Env
  readonly client: RunClient
  readonly workflow: string
  /** The option `steps` of the workflow. */
  readonly stepOptions: StepOptions<StepLimits> | undefined
  /** A replay of exported histories has none. */
  readonly triggerWatch?: { awaits(signal: string): void } | undefined
  readonly attempts: RunningStepAttempts
  readonly rejectionLease: RejectionLease
  /** The changes for which the code of this worker has asked in any run. */
  readonly knownChanges: Set<string>
  /** The runs and inner steps that its code has passed by. It does not repeat their outer steps. */
  readonly missedInside: Set<string>
  report(error: unknown, runId: string): void
  /**
   * Logs a piece of advice, unless this worker has already given advice on that topic and change.
   */
  adviseOnce(topic: AdviceTopic, facts?: AdviceFacts): void
}

/**
 * What a signal means to a wait that has lost a race. The wait takes it only in the first case.
 * - `listens`: the code that follows the wait may use it.
 * - `revives`: it would lead the branch that has lost to a step.
 * - `leavesUntil`: a later wait or the next run is going to get it. That holds for later signals of
 *   its name until this wait has begun, or else for the rest of the run.
 */
export type Listening = 'listens' | 'revives' | { readonly leavesUntil: string | undefined }

/** What a step needs of its execution. */
export interface StepHost {
  readonly deps: RunDeps
  readonly store: RunStore
  readonly rejections: RunRejections
  readonly unheard: {
    mayHaveLost(wait: string): boolean
    isFollowedByCode(wait: string): boolean
    claimable(name: string): PlacedSignal | undefined
  }
  /** Whether the execution has halted, so that the error of an attempt says nothing. */
  readonly hasHalted: boolean
  /** Returns the value that the function gets for a step, or a promise of it. */
  resultOf(step: OpenStep, record: StepRecord): unknown
  listeningOf(wait: string, signal: PlacedSignal): Promise<Listening>
  /** The step must be asked for its next move again. */
  review(step: OpenStep): void
  /** The function has done something that changes the step's next move. */
  reconsider(step: OpenStep): void
}

export type StepChange = Omit<StepRecord, 'after' | 'at' | 'kind' | 'name'>

/** What takes a step one stage further. A promise of undefined means that nothing is recorded. */
export type StepMove =
  /** The change needs neither an effect nor a decision. */
  | { readonly to: 'record'; readonly change: StepChange }
  /** An effect on the world. It begins only when all earlier records are stored. */
  | { readonly to: 'act'; act(): Promise<StepChange | undefined> }
  /** A signal or a deadline has come. The earliest of these is decided first. */
  | {
      readonly to: 'decide'
      readonly at: number
      /** The place of the signal, which orders those that have the same time. */
      readonly signal?: number
      decide(): Promise<StepChange | undefined>
    }
  /** The step is asked again after each read. That is due when the storage's time is `until`. */
  | { readonly to: 'pause'; readonly until: number }

export type StepWait = Pick<RunWait, 'kind' | 'names'>

export const NEVER = Number.POSITIVE_INFINITY

const ABORT_GRACE_MS = 3_000

/** The attempt whose work has begun a step. See outer-attempt.ts. */
interface Outer {
  readonly step: OpenStep
  readonly running: RunningAttempt
  readonly heldLimits: readonly string[]
  take(name: string): boolean
}

export interface StepInit {
  readonly outer: Outer | undefined
  readonly host: StepHost
  readonly branch: Branch
  readonly name: string
  readonly kind: StepKind
}

export abstract class OpenStep implements Member {
  protected readonly host: StepHost
  readonly branch: Branch
  /** It is the stored form of the name, in which half of a surrogate pair is replaced. */
  readonly name: string
  readonly kind: StepKind
  /** It changes if a later attempt of the outer step asks for this step while it is open. */
  outer: Outer | undefined
  /** The `after` and `assumed_inside` of its records. The execution sets them. */
  after = 0
  assumedInside: string | undefined
  /** The `is_inserted` and `unasked` of its records. history-fit.ts sets them. */
  isInserted = false
  unasked: readonly string[] | undefined
  /** Its function, or the name of the function or queue that does its work. See work-fit.ts. */
  declare work: string | ((step: never) => unknown) | undefined
  /** What each of its records tells the node about the kind of step. */
  declare marks: Pick<StepRecord, 'has_checkpoint' | 'request'> | undefined
  /** Whether other versions of the code must be able to see that its first attempt has begun. */
  storesBeginning = false
  /** Once it is set, the step ends as soon as it can, and rejects whatever its outcome is. */
  cancellation: Cancellation | undefined
  /** The place up to which the step's records belong to an earlier try that was cancelled. */
  #forgottenPlace = -1
  /** Whether the step is a cleanup that has had to wait. The execution sets it. */
  isDeferred = false
  /** Gives the storage's time once that has been read after the step began. */
  protected time: () => number | undefined
  readonly #settled = Promise.withResolvers<unknown>()

  constructor({ branch, host, kind, name, outer }: StepInit) {
    this.outer = outer
    this.host = host
    this.branch = branch
    this.name = name.toWellFormed()
    this.kind = kind
    this.time = host.store.timeFromNowOn()
    // A parallel step may fail before the function awaits it.
    this.#settled.promise.catch(() => {})
  }

  get latest(): PlacedRecord | undefined {
    const placed = this.host.store.history.latest(this.name)
    return placed !== undefined && placed.place > this.#forgottenPlace ? placed : undefined
  }

  /** The run is about to be suspended with no time to wake it. The step may ask for a review. */
  beforeEndlessWait(): void {}

  /** Only a wait can tell. Ask while the function is idle. */
  async isKnownToBeAwaited(): Promise<boolean> {
    return true
  }

  get inside(): string | undefined {
    return this.outer?.step.name
  }

  /** Whether the work of another step has begun it, and is still running. */
  get isInsideAttempt(): boolean {
    return this.outer?.running.isOver === false
  }

  /** How long the run waits for the step's act once that has been aborted. */
  get graceMs(): number {
    return ABORT_GRACE_MS
  }

  get outcome(): Promise<unknown> {
    return this.#settled.promise
  }

  /** What the step waits for while it pauses. */
  get awaited(): StepWait {
    return { kind: 'timer', names: [] }
  }

  /** Called when the step is accepted. Returns the promise for the function. */
  open(): Promise<unknown> {
    return this.#settled.promise
  }

  /** Returns the promise for a later attempt of the outer step, which finds this one open. */
  askAgain(outer: Outer | undefined): Promise<unknown> {
    this.outer = outer
    return this.#settled.promise
  }

  /** @param waiting The step's latest record, if there is one. */
  abstract nextMove(waiting: StepRecord | undefined): StepMove

  /** Turns the last record of a step that has not failed into its value, or a promise of it. */
  abstract resultOf(record: StepRecord): unknown

  cancel(cancellation: Cancellation): void {
    this.cancellation = cancellation
    cancellation.steps.add(this)
    this.host.review(this)
  }

  /**
   * The execution has halted.
   * @param _isForced Whether work that outlasts its grace is given up.
   */
  abort(_reason: unknown, _isForced: boolean): void {}

  /**
   * Gives the function the outcome. Returns false if the record says that the step was cancelled
   * and it is needed all the same, as after a retry of the run. The step then begins again.
   */
  async settle({ place, record }: PlacedRecord): Promise<boolean> {
    const { reject, resolve } = this.#settled
    if (this.cancellation !== undefined) reject(this.cancellation.error)
    else if (record.is_cancelled === true) this.#forgottenPlace = place
    else if (record.error !== undefined) reject(this.failureOf(record.error))
    else resolve(await this.host.resultOf(this, record))
    return this.#forgottenPlace !== place
  }

  protected failureOf(error: NonNullable<StepRecord['error']>): Error {
    return new StepFailedError(this.name, error)
  }

  /** Rejects the promise of a step that will get no outcome. */
  abandon(reason: unknown): void {
    this.#settled.reject(reason)
  }

  /** Lets a step begin that was deferred. Its sleep or its timeout counts from now on. */
  release(): void {
    this.isDeferred = false
    this.time = this.host.store.timeFromNowOn()
  }

  /** Called when the step has ended. */
  close(): void {}

  protected cancelled(waiting: Pick<StepRecord, 'job' | 'started_at'> | undefined): StepChange {
    const { job, started_at = this.host.store.now() } = waiting ?? {}
    const message = this.cancellation?.error.message ?? 'cancelled'
    const error = { name: 'CancelledError', message, code: 'cancelled' }
    return { state: 'failed', started_at, job, error, is_cancelled: true }
  }

  /** Returns the move of a step without effects that the function no longer waits for. */
  protected withdrawal(waiting: StepRecord | undefined): StepMove | undefined {
    return this.cancellation && { to: 'record', change: this.cancelled(waiting) }
  }
}
