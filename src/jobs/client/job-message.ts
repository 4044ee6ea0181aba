/**
 * A job as its consumer receives it. It carries the results of the jobs that it depended on, and a
 * signal that aborts when the job is cancelled.
 */

import { type Cancel, describeThrown, type Env, type User } from '../../core/base/index.ts'
import { DeliveryEndedError } from '../../core/client/errors.ts'
import {
  copyValue,
  encodeJson,
  MpregError,
  ownerOfJob,
  parseJson,
  RawJson,
  restoredError,
} from '../../core/wire/browser.ts'
import {
  type DependencyOutcome,
  JOB_HEADER,
  JOB_PROGRESS_KEPT,
  JOB_RESULT_CHARACTERS_MAX,
  JOB_RETRY_HEADER,
  JOB_WAITER_HEADER,
  STARTER_HEADER,
} from '../wire/browser.ts'
import type { JobDependency } from './job-api.ts'
import { jobErrorOf } from './job-errors.ts'
import type { JobFollowers } from './job-followers.ts'
import { AttemptOutput, type OutputChecks } from './output/attempt-output.ts'
import { DeliveryOutput } from './output/delivery-output.ts'
import type { OutputWriter } from './output/output-api.ts'
import type { OutputPublisher } from './output/output-publisher.ts'
import { problemText } from './problem-texts.ts'
import {
  type DependencyRange,
  HandledMessage,
  type MessageFields,
  type QueuedMessage,
} from './queued-message.ts'

/**
 * The value that a job's handler returned cannot be stored, because it is too large or is not JSON.
 * The job fails without a retry, which would fail in the same way.
 */
export class JobResultError extends MpregError {
  override readonly name = 'JobResultError'
  readonly code = 'invalid_job_result'
}

/** Results up to this total are read before the handler starts, for `message.results`. */
const PREFETCHED_CHARACTERS_MAX = 16_000_000

/** How a job reaches its queue. */
export interface JobLink {
  readonly env: Env
  readonly queue: string
  readonly checks: OutputChecks | undefined
  readonly publisher: OutputPublisher
  readonly followers: JobFollowers
  readonly consumerId: string
  readonly token: string | undefined
  isConsumerStopping(): boolean
  /** Calls a function with the name of the queue. */
  ask(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<unknown>
  /** Sends one progress report. Never rejects. */
  sendProgress(progress: unknown): Promise<void>
  /** Reads some outcomes from `offset` on. The list is empty after the last one. */
  readDependencies(offset: number): Promise<readonly DependencyOutcome<unknown>[]>
}

/** Lets the worker of a workflow learn what happens to its job, without using `signal`. */
export interface JobObserver {
  aborted(reason: Error): void
  /** The job has this many signals. It is called only while the job is watched. */
  signalled(count: number): void
}

/**
 * What is known of a delivery besides the outcome of its handler. A later case replaces an earlier.
 *
 * - `hopeless`: a retry would fail too, for example because the result cannot be stored.
 * - `withdrawn`: the job was cancelled or removed, or the delivery has timed out. This is detected
 *   only if the handler has accessed `signal` or has written something.
 * - `settled`: a request of the handler has ended the delivery, so the consumer has nothing to do.
 */
const FATES = ['open', 'hopeless', 'withdrawn', 'settled'] as const

type Fate = (typeof FATES)[number]

export class JobMessage<T> extends HandledMessage<T> {
  declare readonly results: readonly unknown[]
  /** Whether {@link prefetchResults} must be awaited before the handler starts. */
  readonly lacksResults: boolean
  override readonly reportProgress = (progress: unknown): void => this.#report(progress)
  readonly #link: JobLink
  /**
   * The reports waiting to be sent. They are sent one at a time so that they arrive in order. Only
   * as many are buffered as the queue would keep.
   */
  readonly #unsent: unknown[] = []
  #sending: Promise<void> | undefined
  #stopFollowing: Cancel | undefined
  #hasEnded = false
  #hasReturned = false
  #attemptOutput: AttemptOutput | undefined
  #deliveryOutput: DeliveryOutput | undefined
  #fate: Fate = 'open'
  /** It differs after each retry of the job, and is undefined before the first one. */
  readonly retryKey: string | undefined
  observer: JobObserver | undefined
  /** It is set only for a run whose priority is not 0. */
  declare priority?: number

  constructor(message: MessageFields<T>, link: JobLink) {
    // Remove the job header, so that a handler that forwards the headers does not turn its own
    // messages into jobs.
    const {
      [JOB_HEADER]: text,
      [JOB_RETRY_HEADER]: retryKey,
      [JOB_WAITER_HEADER]: _waiter,
      [STARTER_HEADER]: _starter,
      ...headers
    } = message.headers
    super({ ...message, headers })
    this.#link = link
    this.retryKey = retryKey
    const results = resultsIn(text)
    this.lacksResults = typeof results === 'number' && results <= PREFETCHED_CHARACTERS_MAX
    if (typeof results !== 'number') this.results = results
    else if (!this.lacksResults)
      Object.defineProperty(this, 'results', { get: () => refuseResults(results) })
  }

  get fate(): Fate {
    return this.#fate
  }

  /** Whether the queue would refuse an outcome of this delivery. */
  get isOver(): boolean {
    return this.#fate === 'withdrawn' || this.#fate === 'settled'
  }

  seal(fate: Fate): void {
    if (FATES.indexOf(fate) > FATES.indexOf(this.#fate)) this.#fate = fate
  }

  override get dependencies(): QueuedMessage['dependencies'] {
    return (range) => this.#readDependencies(range)
  }

  async prefetchResults(): Promise<void> {
    const dependencies = await this.#readDependencies()
    if (dependencies.length === 0)
      throw new JobResultError('the results of its dependencies are lost')
    Object.assign(this, { results: dependencies.map(({ result }) => result ?? null) })
  }

  async #readDependencies<R>(range: DependencyRange = {}): Promise<JobDependency<R>[]> {
    const { limit = Number.POSITIVE_INFINITY, offset = 0 } = range
    const all: JobDependency<R>[] = []
    while (all.length < limit) {
      const page = await this.#link.readDependencies(offset + all.length)
      if (page.length === 0) break
      for (const {
        error,
        error_details: thrown,
        job_id: id,
        queue_name: queue,
        result,
        state,
      } of page) {
        const value = state === 'completed' ? (result as R) : undefined
        const cause = thrown && { cause: restoredError(thrown) }
        all.push({ queue, id, state, result: value, error: error ?? undefined, ...cause })
      }
    }
    return all.slice(0, limit)
  }

  override get output(): OutputWriter {
    if (this.#attemptOutput === undefined) {
      this.#attemptOutput = new AttemptOutput(this)
      if (this.#hasReturned) this.#attemptOutput.complete()
      else if (this.#hasEnded) this.#attemptOutput.end()
    }
    return this.#attemptOutput.writer
  }

  get deliveryOutput(): DeliveryOutput {
    this.#deliveryOutput ??= new DeliveryOutput(this.#link.env, this, this.#link.publisher)
    return this.#deliveryOutput
  }

  /** The handler has returned. If it has written output, this resolves when that is stored. */
  keepOutput(): Promise<void> | undefined {
    this.#hasReturned = true
    return this.#attemptOutput?.complete() ? this.#attemptOutput.keep() : undefined
  }

  warn(problem: string): void {
    const { env, queue } = this.#link
    env.log.scope('client.api').warn(`job ${this.messageId} of queue ${queue} ${problem}`)
  }

  giveUp(error: Error): void {
    if (error instanceof DeliveryEndedError) this.seal('withdrawn')
    this.abort(error)
  }

  get queue(): string {
    return this.#link.queue
  }

  get checks(): OutputChecks | undefined {
    return this.#link.checks
  }

  get consumerId(): string {
    return this.#link.consumerId
  }

  get token(): string | undefined {
    return this.#link.token
  }

  get isConsumerStopping(): boolean {
    return this.#link.isConsumerStopping()
  }

  /** Resolves when the reports so far have been sent. */
  get progressSent(): Promise<void> | undefined {
    return this.#sending
  }

  ask(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<unknown> {
    return this.#link.ask(fun, kwargs)
  }

  get user(): User | undefined {
    return ownerOfJob(this.messageId)
  }

  /** The job is watched for cancellation only once its handler accesses this signal. */
  override get signal(): AbortSignal {
    this.watch()
    return super.signal
  }

  watch(): void {
    if (!this.#hasEnded) this.#stopFollowing ??= this.#follow()
  }

  override abort(reason: Error, stillRunning?: Promise<void>): void {
    super.abort(reason, stillRunning)
    this.observer?.aborted(reason)
  }

  /** @throws {JobResultError} If the result is too large or cannot be encoded as JSON. */
  encoded(result: unknown): RawJson {
    try {
      return encodedResult(result)
    } catch (error) {
      this.seal('hopeless')
      throw error
    }
  }

  /** The handler has ended. Returns a promise if progress reports are still being sent. */
  end(): Promise<void> | undefined {
    this.#hasEnded = true
    this.#attemptOutput?.end()
    if (this.#attemptOutput?.isRefusedForGood === true) this.seal('hopeless')
    this.#deliveryOutput?.close()
    this.#stopFollowing?.()
    return this.#sending
  }

  #follow(): Cancel {
    return this.#link.followers.follow(
      { queue: this.#link.queue, id: this.messageId },
      {
        wantsChanges: this.observer !== undefined,
        wasSeen: true,
        onReport: (report) => {
          if (report.signal_count !== undefined) this.observer?.signalled(report.signal_count)
          if (report.state !== 'cancelled' && report.state !== 'removed') return
          this.seal('withdrawn')
          this.abort(jobErrorOf(this.#link.queue, report))
        },
        // The consumer's own calls fail with the same error, and it reports that.
        onError() {},
      },
    )
  }

  #report(progress: unknown): void {
    if (this.#unsent.push(copyValue(progress)) > JOB_PROGRESS_KEPT) this.#unsent.shift()
    this.#sending ??= this.#sendReports()
  }

  async #sendReports(): Promise<void> {
    while (this.#unsent.length > 0) await this.#link.sendProgress(this.#unsent.shift())
    this.#sending = undefined
  }
}

/** @throws {JobResultError} If the result is too large or cannot be encoded as JSON. */
function encodedResult(result: unknown): RawJson {
  let text: string
  try {
    text = encodeJson(result)
  } catch (cause) {
    const why = describeThrown(cause).message
    throw new JobResultError(problemText('result is not valid JSON', why), { cause })
  }
  if (text.length <= JOB_RESULT_CHARACTERS_MAX) return new RawJson(text)
  throw new JobResultError(problemText('result of the job is too large', text.length))
}

function refuseResults(characters: number): never {
  throw new JobResultError(problemText('message.results is too large', characters))
}

/**
 * Returns the results in the job header, or their size if they must be read from the queue. Any
 * sender can set that header, so it may contain anything.
 */
function resultsIn(text = ''): readonly unknown[] | number {
  try {
    const value = parseJson(text) as unknown[] | { readonly characters?: unknown }
    if (Array.isArray(value)) return value
    return typeof value.characters === 'number' ? value.characters : []
  } catch {
    return []
  }
}
