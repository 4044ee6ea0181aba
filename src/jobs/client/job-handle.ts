/** Submits jobs and creates their handles. */

import {
  backOff,
  backoffMs,
  type Cancel,
  currentOwner,
  type Env,
  IS_BROWSER_BUILD,
  inCurrentScope,
  unlessAborted,
} from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import type { ContractChecks } from '../../core/client/contract/checks.ts'
import { OperationRefusedError, RequestTimeoutError } from '../../core/client/errors.ts'
import { InvalidOptionError, thrownClassOf } from '../../core/wire/browser.ts'
import { isOpenJob, JOB_HEADER, type JobReport } from '../wire/browser.ts'
import { checkJobOptions } from './check-job-options.ts'
import type {
  Job,
  JobCancelOptions,
  JobId,
  JobStatus,
  JobWaitOptions,
  SubmitOptions,
} from './job-api.ts'
import { jobErrorOf } from './job-errors.ts'
import { type CallForJobs, JobFollowers, lacksJobs } from './job-followers.ts'
import { JobSubmitter, type SubmitAnswer } from './job-submitter.ts'
import type { OutputEvent, OutputOptions } from './output/output-api.ts'
import { readOutput } from './output/read-output.ts'
import { problemText } from './problem-texts.ts'
import { progressIn } from './progress-text.ts'
import { messageOptionsOf, type SendToQueue } from './queue-sender.ts'
import { refusedSend } from './refused-send.ts'

/**
 * The same rule that nodes apply to job ids. It is checked here because one invalid id would fail
 * the poll that all handles of a queue share.
 */
const JOB_ID = /^[!-~]{1,128}$/

/** An option of `submit`: a queue that does not exist is not created for the job. */
export const MUST_EXIST = Symbol('must exist')

/** An option of `submit`. It has the arguments of a signal, and makes the call `startOrSignal`. */
export const FIRST_SIGNAL = Symbol('first signal')

/** How long `startOrSignal` waits for a run that takes no more signals to end. */
const ENDING_MS_MAX = 60_000
const ENDING_POLLS = { initialMs: 10, maxMs: 1_000 }

/** With the back-off, these take about 20 seconds. */
const MOVING_TRIES = 10

/**
 * Repeats a request that is refused because its job is moving to another queue of the same name.
 */
export async function onceMoved<T>(
  env: Pick<Env, 'random' | 'timers'>,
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

/** Submits jobs, and holds the state that all job handles of a client share. */
export class Jobs {
  readonly env: Env
  readonly call: CallForJobs
  readonly followers: JobFollowers
  readonly checks: ContractChecks | undefined
  readonly #send: SendToQueue
  readonly #submitter: JobSubmitter

  constructor(
    env: Env,
    call: CallForJobs,
    send: SendToQueue,
    checks?: ContractChecks,
    submitter = new JobSubmitter({ call, flushMessages() {} }),
  ) {
    this.#submitter = submitter
    this.checks = checks
    this.#send = send
    this.env = env
    this.call = call
    this.followers = new JobFollowers(env, call)
  }

  /**
   * @param onAnswer Learns whether the job is new.
   * @returns The id of the job.
   */
  async submit(
    queue: string,
    payload: unknown,
    options: SubmitOptions,
    onAnswer?: (isNew: boolean | undefined) => void,
  ): Promise<string> {
    const { after = [], messageId = null, onDependencyFailure: policy, topic = null } = options
    for (const job of after) checkJob('each job in the option after', job)
    if (options.transaction !== undefined) return this.#submitInTransaction(queue, payload, options)
    const kwargs = {
      queue_name: queue,
      payload: payload ?? null,
      topic,
      options: messageOptionsOf(options),
      job_id: messageId,
      after: after.map((job) => ({ queue_name: job.queue, job_id: job.id })),
      ...(policy !== undefined && { on_dependency_failure: policy }),
      ...(MUST_EXIST in options && { must_exist: true }),
    }
    const isPlain =
      (messageId ?? topic ?? policy) === undefined &&
      after.length + Object.keys(kwargs.options).length === 0
    const answer = await (FIRST_SIGNAL in options
      ? this.#startOrSignal(kwargs, options[FIRST_SIGNAL] as object)
      : this.#submitter.submit(kwargs, isPlain))
    if (answer.error_message !== null) throw refusedSend(answer.error_message, answer.error_code)
    onAnswer?.(answer.is_new)
    return answer.job_id
  }

  async #startOrSignal(
    { job_id, options, payload, queue_name }: Readonly<Record<string, unknown>>,
    signal: object,
  ): Promise<SubmitAnswer> {
    const { clock, random, timers } = this.env
    const is_from_hook = !IS_BROWSER_BUILD && currentOwner()?.hookOf === `${queue_name} ${job_id}`
    const request = {
      kwargs: { queue_name, job_id, payload, options, is_from_hook, ...signal },
      idempotent: true,
    }
    const endMs = clock.monotonic() + ENDING_MS_MAX
    for (let tries = 1; clock.monotonic() < endMs; tries++) {
      const answer = await onceMoved(this.env, () =>
        this.call(request, 'queue_job_start_or_signal'),
      ).catch((cause: unknown) => {
        if (!lacksJobs(cause)) throw cause
        throw new OperationRefusedError(
          problemText('node is too old for startOrSignal', `${queue_name}`),
          { cause },
        )
      })
      if (!(answer as { is_ending?: true }).is_ending) return answer as SubmitAnswer
      const delayMs = backoffMs(ENDING_POLLS, tries, random.next())
      await new Promise<void>((resolve) => timers.after(delayMs, resolve))
    }
    throw new RequestTimeoutError(
      problemText('signal is not sent to a run that is ending', `${job_id}`, ENDING_MS_MAX),
    )
  }

  submitted<R>(queue: string, id: string, isNew?: boolean): Job<R> {
    return Object.assign(new JobHandle<R>(this, queue, id, true), { isNew })
  }

  handle<R>(queue: string, id: string): Job<R> {
    checkJob('a job', { queue, id })
    return new JobHandle<R>(this, queue, id, false)
  }

  /**
   * Sends the job as an ordinary message with the job header. That header is all that the database
   * needs to keep a job record for it.
   */
  #submitInTransaction(queue: string, payload: unknown, options: SubmitOptions): Promise<string> {
    if ((options.after?.length ?? 0) > 0)
      throw new InvalidOptionError(problemText('submit takes either after or transaction'))
    const headers = { ...options.headers, [JOB_HEADER]: '[]' }
    return this.#send(queue, payload, { ...options, headers })
  }
}

class JobHandle<R> implements Job<R> {
  readonly queue: string
  readonly id: string
  readonly #jobs: Jobs
  /** Whether this client submitted the job, and therefore knows that it existed. */
  readonly #wasSeen: boolean

  constructor(jobs: Jobs, queue: string, id: string, wasSeen: boolean) {
    this.#jobs = jobs
    this.queue = queue
    this.id = id
    this.#wasSeen = wasSeen
  }

  async result(options: JobWaitOptions = {}): Promise<R> {
    checkJobOptions('result', options)
    return inCurrentScope(`wait for a job of ${this.queue}`, '', () => this.#awaitResult(options))
  }

  async #awaitResult({ signal, timeoutMs }: JobWaitOptions): Promise<R> {
    const end = Promise.withResolvers<JobReport<unknown>>()
    const stop = this.#follow(false, end.resolve, end.reject)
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

  #statusOf<P = string>(report: JobReport<unknown>): JobStatus<R, P> {
    const { attempts, error, progress, state, waits_for } = report
    const { checks } = this.#jobs
    const result =
      checks === undefined ? report.result : checks.decodeFor(this.queue, report.result)
    return {
      state,
      attempts,
      progress: this.#progressOf<P>(progress.slice(-1))[0],
      result: state === 'completed' ? (result as R) : undefined,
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
    let seen = 0
    for await (const { progress, progress_count: count } of this.#reports(options)) {
      // The count starts over when the queue's node restarts.
      const unseen = count < seen ? count : count - seen
      seen = count
      if (unseen > 0) yield* this.#progressOf<P>(progress.slice(-unseen))
    }
  }

  async *watch(options: Pick<JobWaitOptions, 'signal'> = {}): AsyncIterableIterator<JobStatus<R>> {
    for await (const report of this.#reports(options)) yield this.#statusOf(report)
  }

  output(options: OutputOptions = {}): AsyncIterableIterator<OutputEvent> {
    checkJobOptions('output', options)
    return readOutput(this.#jobs, this, options)
  }

  async *#reports(options: Pick<JobWaitOptions, 'signal'>): AsyncGenerator<JobReport<unknown>> {
    checkJobOptions('progress', options)
    /** Only the latest report is kept, because it includes the most recent progress texts. */
    let latest: JobReport<unknown> | undefined
    let failure: { readonly error: unknown } | undefined
    let changed = Promise.withResolvers<void>()
    const onReport = (report: JobReport<unknown>): void => {
      if (latest !== undefined && differOnlyInSignals(latest, report)) return
      latest = report
      changed.resolve()
    }
    const stop = this.#follow(true, onReport, (error) => {
      failure = { error }
      changed.resolve()
    })
    try {
      for (;;) {
        await unlessAborted(changed.promise, options.signal)
        changed = Promise.withResolvers()
        if (failure !== undefined) throw failure.error
        const report = latest as JobReport<unknown>
        yield report
        if (!isOpenJob(report.state)) return
      }
    } finally {
      stop()
    }
  }

  async cancel(reason?: string, options: JobCancelOptions = {}): Promise<boolean> {
    if (reason !== undefined) checkName('the reason of cancel', reason)
    checkJobOptions('cancel', options)
    const force = options.force === true && { force: true }
    const kwargs = { queue_name: this.queue, job_id: this.id, reason: reason ?? null, ...force }
    const answer = await onceMoved(this.#jobs.env, () =>
      this.#jobs.call({ kwargs }, 'queue_job_cancel'),
    )
    return (answer as { readonly cancelled: boolean }).cancelled
  }

  async retry(): Promise<boolean> {
    const kwargs = { queue_name: this.queue, job_id: this.id }
    const answer = await this.#jobs.call({ kwargs }, 'queue_job_retry')
    return (answer as { readonly retried: boolean }).retried
  }

  #follow(
    wantsChanges: boolean,
    onReport: (report: JobReport<unknown>) => void,
    onError: (error: unknown) => void,
  ): Cancel {
    const listener = { wantsChanges, wasSeen: this.#wasSeen, onReport, onError }
    return this.#jobs.followers.follow(this, listener)
  }

  #timedOut(timeoutMs: number): Error {
    return new RequestTimeoutError(
      `job ${this.id} of queue ${this.queue} has not ended within ${timeoutMs} ms; it keeps running unless you cancel it`,
    )
  }
}

function differOnlyInSignals(a: JobReport<unknown>, b: JobReport<unknown>): boolean {
  const isSame =
    a.state === b.state && a.attempts === b.attempts && a.progress_count === b.progress_count
  return isSame && a.signal_count !== b.signal_count
}

/** @throws {InvalidOptionError} If the queue name or the job id is invalid. */
function checkJob(what: string, given: Partial<JobId> | undefined): void {
  const { id, queue } = given ?? {}
  if (typeof queue === 'string' && queue !== '' && typeof id === 'string' && JOB_ID.test(id)) return
  const hint = given instanceof Promise ? '; await what submit returns' : ''
  throw new InvalidOptionError(
    `${what} needs the name of a queue and an id of 1 to 128 visible ASCII characters, got ${String(queue)} and ${String(id)}${hint}`,
  )
}
