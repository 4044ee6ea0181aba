/** Starts the runs of workflows, and creates their handles. */

import type { Env } from '../../core/base/index.ts'
import { checkName } from '../../core/client/check-options.ts'
import { OperationRefusedError } from '../../core/client/errors.ts'
import { copyValue, KEEP_INSTANCES, thrownClassOf, workflowQueue } from '../../core/wire/browser.ts'
import { checkJobOptions } from '../client/check-job-options.ts'
import type { Job, JobOwner, SubmitOptions } from '../client/job-api.ts'
import { jobErrorOf } from '../client/job-errors.ts'
import { FIRST_SIGNAL, MUST_EXIST } from '../client/jobs.ts'
import type { QueueManagement } from '../client/management-api.ts'
import { problemText } from '../client/problem-texts.ts'
import { IS_RUN, messageOptionsOf, withRunTimeout } from '../client/queue-sender.ts'
import { withPinnedTransaction } from '../client/transactional-send.ts'
import { GENERATED_SIGNAL_ID, JOB_HEADER, type RunPage, type RunQuery } from '../wire/browser.ts'
import { askRun } from './ask-run.ts'
import { checkWorkflowOptions } from './check-workflow-options.ts'
import { controlOf } from './control.ts'
import { sendSignal } from './send-signal.ts'
import type {
  RunHandle,
  StartOptions,
  StartOrSignalOptions,
  WorkflowClient,
  WorkflowControl,
  WorkflowScheduleOptions,
} from './start-api.ts'
import type { WorkerClient } from './worker.ts'
import { WorkflowNotFoundError } from './workflow-errors.ts'

export interface WorkflowsClient extends Pick<WorkerClient, 'callWith' | 'checks' | 'submit'> {
  readonly queues: QueueManagement
  job(queue: string, id: string, owner?: JobOwner): Job
}

export class ClientWorkflows implements WorkflowClient {
  readonly #env: Env
  readonly #client: WorkflowsClient
  /** The declarations that are under way, so that `start` can follow `workflow` at once. */
  readonly #declaring = new Map<string, Promise<unknown>>()
  /** The errors of the declarations that were refused for lack of a storage. */
  readonly #unstored = new Map<string, unknown>()
  readonly fork: WorkflowControl['fork']
  readonly previewFork: WorkflowControl['previewFork']
  readonly pauseSchedule: WorkflowControl['pauseSchedule']
  readonly resumeSchedule: WorkflowControl['resumeSchedule']
  readonly triggerSchedule: WorkflowControl['triggerSchedule']
  readonly backfillSchedule: WorkflowControl['backfillSchedule']

  constructor(env: Env, client: WorkflowsClient) {
    this.#env = env
    this.#client = client
    const ask = async (name: string, fun: string, more: object) => {
      const kwargs = { queue_name: await this.#queue(name), ...more }
      return ofWorkflow(name, client.callWith({ kwargs }, fun))
    }
    const control = controlOf({ ask, get: (...given) => this.get(...given) })
    this.fork = control.fork
    this.previewFork = control.previewFork
    this.pauseSchedule = control.pauseSchedule
    this.resumeSchedule = control.resumeSchedule
    this.triggerSchedule = control.triggerSchedule
    this.backfillSchedule = control.backfillSchedule
  }

  /** Lets requests for a workflow wait until its worker has declared the queue. */
  declaring(workflow: string, ready: Promise<void>): void {
    this.#unstored.delete(workflow)
    const forget = (error?: unknown) => {
      this.#declaring.delete(workflow)
      if (thrownClassOf(error) === 'NoStorageError') this.#unstored.set(workflow, error)
    }
    this.#declaring.set(workflow, ready.then(forget, forget))
  }

  /** An event may concern any workflow, so it waits for all declarations. */
  declared(): Promise<unknown> {
    return Promise.all(this.#declaring.values())
  }

  async start(name: string, input: unknown, options: StartOptions = {}): Promise<RunHandle> {
    checkWorkflowOptions('start', options)
    const { id: messageId, ...others } = copyValue(withPinnedTransaction(options), KEEP_INSTANCES)
    const started = this.#submit(name, copyValue(input), { ...others, messageId })
    if (this.#declaring.size + this.#unstored.size === 0) return started
    // The advice to define the workflow would mislead an application that has defined it.
    return started.catch((error: unknown) => {
      throw error instanceof WorkflowNotFoundError ? (this.#unstored.get(name) ?? error) : error
    })
  }

  async startOrSignal(
    name: string,
    input: unknown,
    options: StartOrSignalOptions,
  ): Promise<RunHandle> {
    checkWorkflowOptions('startOrSignal', options)
    const {
      id: messageId,
      signal,
      signalId = this.#newSignalId(),
      value: original,
      ...others
    } = withPinnedTransaction(options)
    const given = copyValue(original)
    const ofRun = copyValue(others, KEEP_INSTANCES)
    const kept = copyValue(input)
    const { checks } = this.#client
    checkName('the option signal of startOrSignal', signal)
    const value = await (checks
      ? checks.signalling(name, signal, given, (fitting) => fitting)
      : given)
    const first = { name: signal, value: value ?? null, signal_id: signalId }
    return this.#submit(name, kept, {
      ...ofRun,
      messageId,
      [FIRST_SIGNAL]: first,
    } as SubmitOptions)
  }

  async #submit(
    name: string,
    input: unknown,
    options: SubmitOptions & Pick<StartOptions, 'timeoutMs'>,
  ): Promise<RunHandle> {
    const submission = { ...withRunTimeout(options), [MUST_EXIST]: true }
    const submitting = this.#client.submit(await this.#queue(name), input, submission)
    return this.#handle(name, await ofWorkflow(name, submitting))
  }

  get(name: string, id: string, owner?: JobOwner): RunHandle {
    checkName('the name of a workflow', name)
    return this.#handle(name, this.#client.job(workflowQueue(name), id, owner))
  }

  async list(query: RunQuery = {}): Promise<RunPage> {
    checkJobOptions('list', { tags: query.tags })
    const request = { kwargs: { query }, idempotent: true }
    return (await this.#client.callWith(request, 'queue_run_list')) as RunPage
  }

  async schedule(name: string, schedule: string, options: WorkflowScheduleOptions) {
    checkName('the name of a schedule', schedule)
    checkWorkflowOptions('workflows.schedule', options)
    const { cron, input = null, timeZone = 'UTC', user, ...others } = copyValue(options)
    const { checks } = this.#client
    const queue = await this.#queue(name)
    const ofRun = { ...others, headers: { ...others.headers, [JOB_HEADER]: '[]' }, [IS_RUN]: true }
    const kwargs = {
      queue_name: queue,
      schedule_name: schedule,
      cron,
      time_zone: timeZone,
      payload: checks ? await checks.sending(queue, input ?? null, (kept) => kept) : input,
      options: { ...messageOptionsOf(withRunTimeout(ofRun)), ...(user !== undefined && { user }) },
    }
    const answer = await ofWorkflow(name, this.#client.callWith({ kwargs }, 'queue_schedule'))
    return { dueAt: (answer as { readonly due_at: number }).due_at }
  }

  async unschedule(name: string, schedule: string): Promise<boolean> {
    return ofWorkflow(name, this.#client.queues.unschedule(await this.#queue(name), schedule))
  }

  /** The id lets a client repeat its request, and makes one harmless that arrives late. */
  #newSignalId(): string {
    return GENERATED_SIGNAL_ID + this.#env.random.ulid()
  }

  async #queue(name: string): Promise<string> {
    checkName('the name of a workflow', name)
    await this.#declaring.get(name)
    return workflowQueue(name)
  }

  #handle(workflow: string, job: Job): RunHandle {
    const client = this.#client
    const signal: RunHandle['signal'] = async (name, given, options = {}) => {
      checkName('the name of a signal', name)
      checkWorkflowOptions('signal', options)
      const { transaction } = withPinnedTransaction(options)
      const ids = { job_id: job.id, signal_id: options.id ?? this.#newSignalId() }
      const send = (value: unknown) =>
        sendSignal(
          this.#env,
          client,
          { queue_name: job.queue, ...ids, name, value: copyValue(value) ?? null },
          transaction,
        )
      const state = await (client.checks?.signalling(workflow, name, given, send) ?? send(given))
      if (state === 'full')
        throw new OperationRefusedError(problemText('run has too many signals', job.id))
      const error = `signal '${name}' was not delivered; start the run first, or pass the user`
      if (state === 'unknown') throw jobErrorOf(job.queue, { job_id: job.id, state, error })
      return state !== 'completed' && state !== 'cancelled' && state !== 'removed'
    }
    const request: RunHandle['request'] = (name, input, options = {}) =>
      ofWorkflow(workflow, askRun(this.#env, client, { workflow, job, name, input }, options))
    const cancel = strictCancel(job)
    const retry = job.retry.bind(job)
    return Object.assign(job, {
      request,
      signal: (...given) => ofWorkflow(workflow, signal(...given)),
      cancel: (...given) => ofWorkflow(workflow, cancel(...given)),
      retry: () => ofWorkflow(workflow, retry()),
    } satisfies Partial<RunHandle>)
  }
}

/**
 * A node reports a missing queue as a refusal or as an error, depending on the request. It uses the
 * same class for a queue that has moved or is in another cluster, so only the text tells them
 * apart.
 */
export function ofWorkflow<T>(name: string, request: Promise<T>): Promise<T> {
  return request.catch((error: unknown) => {
    const isMissing =
      (error instanceof OperationRefusedError && error.errorCode === 'queue_not_found') ||
      thrownClassOf(error) === 'QueueNotFoundError'
    throw isMissing && /does not exist(?! in)/.test((error as Error).message)
      ? new WorkflowNotFoundError(name, { cause: error })
      : error
  })
}

/** The answer `false` would hide a wrong id, while the run that was meant goes on. */
function strictCancel(job: Job): Job['cancel'] {
  const cancel = job.cancel.bind(job)
  return async (...given) => {
    if (await cancel(...given)) return true
    const { error = null, state } = await job.status()
    if (state === 'unknown') throw jobErrorOf(job.queue, { job_id: job.id, state, error })
    return false
  }
}
