/** Submits jobs. */

import type { Random } from '../../core/base/index.ts'
import { backoffMs, type Env } from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import { RequestTimeoutError } from '../../core/client/errors.ts'
import { InvalidOptionError, ownerOfJob, userJobId } from '../../core/wire/browser.ts'
import type { JobDetails, JobPage } from '../wire/browser.ts'
import { JOB_HEADER } from '../wire/browser.ts'
import { checkJobOptions } from './check-job-options.ts'
import type { JobListing, SubmitOptions } from './job-api.ts'
import type { CallForJobs } from './job-followers.ts'
import { checkJob, type HandleProgram, JobHandles, onceMoved } from './job-handle.ts'
import { JobSubmitter, type ReceivedSubmitAnswer } from './job-submitter.ts'
import { problemText } from './problem-texts.ts'
import { messageOptionsOf, type SendToQueue } from './queue-sender.ts'
import { refusedSend } from './refused-send.ts'
import { isInsideHook } from './running-hooks.ts'
import { insertPrepared, PREPARED_FOR } from './transactional-send.ts'

/** An option of `submit`: a queue that does not exist is not created for the job. */
export const MUST_EXIST = Symbol('must exist')

/** An option of `submit`. It has the arguments of a signal, and makes the call `startOrSignal`. */
export const FIRST_SIGNAL = Symbol('first signal')

/** How long `startOrSignal` waits for a run that takes no more signals to end. */
const ENDING_MS_MAX = 60_000
const ENDING_POLLS = { initialMs: 10, maxMs: 1_000 }

export class Jobs extends JobHandles {
  readonly #send: SendToQueue
  readonly #submitter: JobSubmitter

  constructor(
    env: Env,
    call: CallForJobs,
    send: SendToQueue,
    program: HandleProgram,
    submitter = new JobSubmitter({ call, flushMessages() {} }),
  ) {
    super(env, call, program)
    this.#submitter = submitter
    this.#send = send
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
    if (options.transaction !== undefined && !(FIRST_SIGNAL in options))
      return this.#submitInTransaction(queue, payload, options)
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
      ? this.#startOrSignal(kwargs, options[FIRST_SIGNAL] as object, options)
      : this.#submitter.submit(kwargs, isPlain))
    if (answer.error_message !== null) throw refusedSend(answer.error_message, answer.error_code)
    onAnswer?.(answer.is_new)
    return answer.job_id
  }

  async #startOrSignal(
    { job_id, options, payload, queue_name }: Readonly<Record<string, unknown>>,
    signal: object,
    { transaction }: SubmitOptions,
  ): Promise<ReceivedSubmitAnswer> {
    const kwargs = { queue_name, job_id, payload, options, ...signal }
    if (transaction) {
      const request = { kwargs, idempotent: true, [PREPARED_FOR]: transaction }
      const prepared = (await this.call(request, 'queue_job_prepare_start')) as ReceivedSubmitAnswer
      if (prepared.error_message) return prepared
      const state = await insertPrepared(transaction, 'signal_prepared', `${queue_name}`, prepared)
      if (state === 'queued') return prepared
      throw state === 'full'
        ? refusedSend(problemText('run has too many signals', `${job_id}`))
        : refusedSend(problemText('run was erased', `${job_id}`), 'id_taken')
    }
    const { clock, random, timers } = this.env
    const is_from_hook = isInsideHook(`${queue_name}`, `${job_id}`)
    const request = {
      kwargs: { ...kwargs, is_from_hook },
      idempotent: true,
    }
    const endMs = clock.monotonic() + ENDING_MS_MAX
    for (let tries = 1; clock.monotonic() < endMs; tries++) {
      const answer = await onceMoved(this.env, () =>
        this.call(request, 'queue_job_start_or_signal'),
      )
      if (!(answer as { is_ending?: true }).is_ending) return answer as ReceivedSubmitAnswer
      const delayMs = backoffMs(ENDING_POLLS, tries, random.next())
      await new Promise<void>((resolve) => timers.after(delayMs, resolve))
    }
    throw new RequestTimeoutError(
      problemText('signal is not sent to a run that is ending', `${job_id}`, ENDING_MS_MAX),
    )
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

/**
 * Applies the option `user` of `submit`, by putting the user into the job's id.
 * @throws {InvalidOptionError} If the id is too long, or names a user without the option.
 */
export function withOwner(given: SubmitOptions, random: Pick<Random, 'ulid'>): SubmitOptions {
  if (given.user !== undefined) {
    const { user, ...options } = given
    return { ...options, messageId: userJobId(user, options.messageId ?? random.ulid()) }
  }
  // An id that the application took from a request must not make the job somebody's.
  if (ownerOfJob(given.messageId ?? '') === undefined) return given
  throw new InvalidOptionError("a messageId that begins with mpreg-user/ needs the option 'user'")
}

export function createJobListing(call: CallForJobs): JobListing {
  function ask(fun: string, queue: string, kwargs: object): Promise<unknown> {
    checkName('the name of a queue', queue)
    return call({ kwargs: { queue_name: queue, ...kwargs }, idempotent: true }, fun)
  }
  return {
    async list(queue, query = {}) {
      checkJobOptions('list', { tags: query?.tags })
      return (await ask('queue_job_list', queue, { query })) as JobPage
    },
    details: async (queue, id) =>
      ((await ask('queue_job_details', queue, { job_id: id })) ?? undefined) as JobDetails<unknown>,
  }
}
