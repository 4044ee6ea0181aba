/** The handles of jobs. They need only calls, so the lite client has them too. */

import {
  backOff,
  type Cancel,
  inCurrentScope,
  type LiteEnv,
  unlessAborted,
} from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import { RequestTimeoutError } from '../../core/client/errors.ts'
import { InvalidOptionError, thrownClassOf, userJobId } from '../../core/wire/browser.ts'
import { isOpenJob, type JobReport } from '../wire/browser.ts'
import { checkHandleOptions } from './check-handle-options.ts'
import type {
  Job,
  JobCancelOptions,
  JobId,
  JobOwner,
  JobStatus,
  JobWaitOptions,
  JobWatchOptions,
} from './job-api.ts'
import { jobErrorOf } from './job-errors.ts'
import { type CallForJobs, JobFollowers, type JobListener } from './job-followers.ts'
import type { OutputEvent, OutputOptions } from './output/output-api.ts'
import { readOutput } from './output/read-output.ts'
import { progressIn } from './progress-text.ts'

/**
 * The same rule that nodes apply to job ids. It is checked here because one invalid id would fail
 * the poll that all handles of a queue share.
 */
const JOB_ID = /^[!-~]{1,128}$/

/** With the back-off, these take about 20 seconds. */
const MOVING_TRIES = 10

/**
 * Repeats a request that is refused because its job is moving to another queue of the same name.
 */
export async function onceMoved<T>(
  env: Pick<LiteEnv, 'random' | 'timers'>,
  request: () => Promise<T>,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await request()
    } catch (error) {
      if (tries === MOVING_TRIES || thrownClassOf(error) !== 'JobMovingError') throw error
      await backOff(env, tries)
    }
  }
}

/** What a handle needs to know of its application. */
export interface HandleProgram {
  readonly checks?: ContractChecks | undefined
}

/** Creates the job handles of a client, and holds the state that they share. */
export class JobHandles {
  readonly env: LiteEnv
  readonly call: CallForJobs
  readonly followers: JobFollowers
  readonly checks: ContractChecks | undefined

  constructor(env: LiteEnv, call: CallForJobs, { checks }: HandleProgram) {
    this.checks = checks
    this.env = env
    this.call = call
    this.followers = new JobFollowers(env, call)
  }

  submitted<R>(queue: string, id: string, isNew?: boolean): Job<R> {
    return Object.assign(new JobHandle<R>(this, queue, id, true), { isNew })
  }

  handle<R>(queue: string, given: string, owner?: JobOwner): Job<R> {
    if (owner !== undefined && typeof owner !== 'object')
      throw new InvalidOptionError('the third argument of a job must be an object, as in { user }')
    const user = owner?.user
    if (user !== undefined) checkName('the option user', user)
    const id = user !== undefined && typeof given === 'string' ? userJobId(user, given) : given
    checkJob('a job', { queue, id })
    return new JobHandle<R>(this, queue, id, false)
  }
}

class JobHandle<R> implements Job<R> {
  readonly queue: string
  readonly id: string
  readonly #jobs: JobHandles
  /** Whether this client submitted the job, and therefore knows that it existed. */
  readonly #wasSeen: boolean

  constructor(jobs: JobHandles, queue: string, id: string, wasSeen: boolean) {
    this.#jobs = jobs
    this.queue = queue
    this.id = id
    this.#wasSeen = wasSeen
  }

  async result(options: JobWaitOptions = {}): Promise<R> {
    checkHandleOptions('result', options)
    return inCurrentScope(
      `wait for a job of ${this.queue}`,
      '',
      () => this.#awaitResult(options),
      this,
    )
  }

  async #awaitResult({ signal, timeoutMs }: JobWaitOptions): Promise<R> {
    const end = Promise.withResolvers<JobReport<unknown>>()
    const stop = this.#follow({ wantsChanges: false, onReport: end.resolve, onError: end.reject })
    const cancelTimer =
      timeoutMs === undefined
        ? undefined
        : this.#jobs.env.timers.after(timeoutMs, () => end.reject(this.#timedOut(timeoutMs)))
    try {
      const report = await unlessAborted(end.promise, signal)
      if (report.state !== 'completed') throw jobErrorOf(this.queue, report)
      return this.#statusOf(report).result as R
    } finally {
      stop()
      cancelTimer?.()
    }
  }

  async status<P = string>(): Promise<JobStatus<R, P>> {
    const kwargs = { queue_name: this.queue, job_ids: [this.id] }
    const answer = await this.#jobs.call({ kwargs, idempotent: true }, 'queue_job_status')
    return this.#statusOf((answer as [JobReport<unknown>])[0])
  }

  #statusOf<P = string>({
    attempts,
    error,
    progress,
    result,
    state,
    waits_for,
  }: JobReport<unknown>): JobStatus<R, P> {
    const { checks } = this.#jobs
    const value = checks ? checks.decodeFor(this.queue, result) : result
    return {
      state,
      attempts,
      progress: this.#progressOf<P>(progress.slice(-1))[0],
      result: state === 'completed' ? (value as R) : undefined,
      error: error ?? undefined,
      waitsFor: waits_for.map(({ job_id, queue_name }) => ({ queue: queue_name, id: job_id })),
    }
  }

  #progressOf<P>(texts: readonly string[]): P[] {
    const { checks } = this.#jobs
    const reports = texts.map(progressIn)
    return (checks ? reports.map((one) => checks.readProgress(this.queue, one)) : reports) as P[]
  }

  async *progress<P = string>(
    options: Pick<JobWaitOptions, 'signal'> = {},
  ): AsyncIterableIterator<P> {
    checkHandleOptions('progress', options)
    let seen = 0
    for await (const { progress, progress_count: count } of this.#reports(options)) {
      // The count starts over when the queue's node restarts.
      const unseen = count < seen ? count : count - seen
      seen = count
      if (unseen > 0) yield* this.#progressOf<P>(progress.slice(-unseen))
    }
  }

  async *watch(options: JobWatchOptions = {}): AsyncIterableIterator<JobStatus<R>> {
    checkHandleOptions('watch', options)
    for await (const report of this.#reports(options)) yield this.#statusOf(report)
  }

  output(options: OutputOptions = {}): AsyncIterableIterator<OutputEvent> {
    checkHandleOptions('output', options)
    return readOutput(this.#jobs, this, options)
  }

  async *#reports({ pastEnd, signal }: JobWatchOptions): AsyncGenerator<JobReport<unknown>> {
    /** Only the latest report is kept, because it includes the most recent progress texts. */
    let latest: JobReport<unknown> | undefined
    let failure: { readonly error: unknown } | undefined
    let changed = Promise.withResolvers<void>()
    const onReport = (report: JobReport<unknown>): void => {
      if (latest !== undefined && isUnchanged(latest, report)) return
      latest = report
      changed.resolve()
    }
    const onError = (error: unknown): void => {
      failure = { error }
      changed.resolve()
    }
    const stop = this.#follow({ wantsChanges: true, pastEnd, onReport, onError })
    try {
      for (;;) {
        await unlessAborted(changed.promise, signal)
        changed = Promise.withResolvers()
        if (failure !== undefined) throw failure.error
        const report = latest as JobReport<unknown>
        yield report
        if (!pastEnd && !isOpenJob(report.state)) return
      }
    } finally {
      stop()
    }
  }

  async cancel(reason?: string, options: JobCancelOptions = {}): Promise<boolean> {
    if (reason !== undefined) checkName('the reason of cancel', reason)
    checkHandleOptions('cancel', options)
    const force = options.force === true && { force: true }
    const answer = await onceMoved(this.#jobs.env, () =>
      this.#change('queue_job_cancel', { reason: reason ?? null, ...force }),
    )
    return (answer as { readonly cancelled: boolean }).cancelled
  }

  async retry(): Promise<boolean> {
    const answer = await this.#change('queue_job_retry')
    return (answer as { readonly retried: boolean }).retried
  }

  #change(fun: string, more?: object): Promise<unknown> {
    return this.#jobs.call({ kwargs: { queue_name: this.queue, job_id: this.id, ...more } }, fun)
  }

  #follow(listener: Omit<JobListener, 'wasSeen'>): Cancel {
    return this.#jobs.followers.follow(this, { ...listener, wasSeen: this.#wasSeen })
  }

  #timedOut(timeoutMs: number): Error {
    return new RequestTimeoutError(
      `job ${this.id} of queue ${this.queue} has not ended within ${timeoutMs} ms; it keeps running unless you cancel it`,
    )
  }
}

/** An open job is also reported when it gets a signal, and when a poll over HTTP ends. */
function isUnchanged(a: JobReport<unknown>, b: JobReport<unknown>): boolean {
  const isSame =
    a.state === b.state && a.attempts === b.attempts && a.progress_count === b.progress_count
  return isSame && isOpenJob(a.state)
}

/** @throws {InvalidOptionError} If the queue name or the job id is invalid. */
export function checkJob(what: string, given: Partial<JobId> | undefined): void {
  const { id, queue } = given ?? {}
  if (typeof queue === 'string' && queue !== '' && typeof id === 'string' && JOB_ID.test(id)) return
  const hint = given instanceof Promise ? '; await what submit returns' : ''
  throw new InvalidOptionError(
    `${what} needs the name of a queue and an id of 1 to 128 visible ASCII characters, got ${String(queue)} and ${String(id)}${hint}`,
  )
}
