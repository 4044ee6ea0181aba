/**
 * A step that submits a job or starts a child run, and waits for its outcome without a worker.
 *
 * The job's id is stored before the job is submitted, so a replay cannot submit a second one. The
 * step then submits a *relay* to the run's own queue. That is a blocked job which waits for the
 * other one, and which the node turns into a signal with its outcome.
 */

import { backoffMs, defined, describeThrown } from '../../core/base/index.ts'
import { ClientClosedError, OperationRefusedError } from '../../core/client/errors.ts'
import {
  copyValue,
  SchemaError,
  storedError,
  thrownClassOf,
  workflowOfQueue,
  workflowQueue,
} from '../../core/wire/browser.ts'
import { mayPass } from '../client/delivery-requests.ts'
import type { SubmitOptions } from '../client/job-api.ts'
import { jobErrorOf } from '../client/job-errors.ts'
import { withOwner } from '../client/jobs.ts'
import { problemText } from '../client/problem-texts.ts'
import { refusedSend } from '../client/refused-send.ts'
import {
  JOB_RELAY_HEADER,
  JOB_RELAY_PREFIX,
  type JobReference,
  type JobReport,
  type JobState,
  jobWaiterHeaders,
  RETRY_LATER,
  STARTER_HEADER,
  type StepRecord,
  TAGS_HEADER,
} from '../wire/browser.ts'
import { watchAwaits } from './await-watch.ts'
import { chainHeaders } from './event-chain.ts'
import type { PlacedSignal } from './history.ts'
import { Lending, type SlotOffer } from './lending.ts'
import {
  NEVER,
  OpenStep,
  type StepChange,
  type StepInit,
  type StepMove,
  type StepWait,
} from './open-step.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

export interface JobInit {
  readonly queue: string
  readonly payload: unknown
  /** It has a `messageId` only if the workflow has chosen one. */
  readonly options: SubmitOptions
  readonly isChild: boolean
  readonly isDetached: boolean
}

interface PlannedRecord extends StepRecord {
  readonly job: JobReference
  readonly relay: string
}

/** The reason with which a run cancels its jobs. */
const NO_LONGER_NEEDED = 'the run that was waiting for it no longer needs it'

const REFUSAL_DELAYS = { initialMs: 1_000, maxMs: 30_000 }
/** The pause has its full length by then, so further records of one refusal would add nothing. */
const STORED_REFUSALS_MAX = 6
/** `run.job` waits this long for its queue, whose service may be deployed later. */
const MISSING_QUEUE_SECONDS = 86_400
/** A workflow that another process is just declaring gets this many tries, in about ten seconds. */
const UNCERTAIN_TRIES = 5
const LASTING_REFUSALS: readonly unknown[] = [
  'duplicate_message',
  'message_too_large',
  'queue_not_fair',
]
/** An id is taken if the job has ended and was pruned. Its outcome is then on its way. */
const UNCERTAIN_REFUSALS: readonly unknown[] = ['id_taken', 'queue_not_found', 'send_failed']

export class ChildJobStep extends OpenStep {
  readonly #init: JobInit
  /** Only a run can need a slot, so it is undefined for other jobs. */
  readonly #lending: Lending | undefined
  #hasAskedToCancel = false
  /** When to repeat a request whose refusal may not have been stored. */
  #askAgainAt = 0

  constructor(init: StepInit, job: JobInit) {
    super(init)
    this.#init = copyValue(job)
    this.work = job.queue
    if (workflowOfQueue(job.queue) !== undefined)
      this.#lending = new Lending(init.host.store, job.isDetached)
  }

  override get awaited(): StepWait {
    return { kind: this.latest?.record.lacks_queue ? 'queue' : 'job', names: [this.#init.queue] }
  }

  override open(): Promise<unknown> {
    const lending = this.#lending
    if (lending === undefined || lending.isAwaited) return super.open()
    return watchAwaits(super.open(), () => {
      if (lending.isAwaited) return
      lending.isAwaited = true
      if (this.#dueOffer() !== undefined) this.host.reconsider(this)
    })
  }

  override beforeEndlessWait(): void {
    const lending = this.#lending
    if (lending === undefined || lending.isFirm) return
    // A branch that has ended waits for all steps of its cleanup, also for those that it left
    // behind.
    lending.isAwaited ||= this.branch.hasEnded
    lending.isFirm = lending.isAwaited
    if (this.#dueOffer() !== undefined) this.host.reconsider(this)
  }

  nextMove(waiting: StepRecord | undefined): StepMove {
    const { history, readAt } = this.host.store
    const mustCancel = this.cancellation !== undefined && !this.#init.isDetached
    if (waiting === undefined)
      return { to: 'record', change: mustCancel ? this.cancelled(waiting) : this.#plan() }
    const planned = waiting as PlannedRecord
    const { is_submitted: isSubmitted, refusals, relay, wake_at = 0 } = planned
    const until = Math.max(wake_at, this.#askAgainAt)
    const signal = history.unusedSignal(relay)
    if (signal !== undefined)
      return {
        to: 'decide',
        at: signal.at,
        signal: signal.place,
        decide: async () => this.#ended(planned, signal),
      }
    if (mustCancel && !this.#hasAskedToCancel)
      return { to: 'act', act: () => this.#persist(planned, () => this.#cancel(planned)) }
    const offer = this.#dueOffer()
    if (offer !== undefined) return { to: 'act', act: () => this.#lend(planned, offer) }
    // A function that has ended does not wait for room in a queue, unless the job is detached.
    const waitsForRoom = this.#init.isDetached && this.cancellation?.isEnd !== false
    const isOver = isSubmitted === true || (refusals !== undefined && !waitsForRoom)
    const withdrawal = isOver && !mustCancel ? this.withdrawal(waiting) : undefined
    // A detached job goes on, and the record keeps what a retry needs to wait for it again.
    if (withdrawal?.to === 'record' && isSubmitted === true)
      return { to: 'record', change: { ...withdrawal.change, relay } }
    if (withdrawal !== undefined) return withdrawal
    if (readAt < until) return { to: 'pause', until }
    if (mustCancel && refusals !== undefined)
      return { to: 'act', act: () => this.#persist(planned, () => this.#cancel(planned)) }
    if (isSubmitted === true) return { to: 'pause', until: NEVER }
    return { to: 'act', act: () => this.#begin(planned) }
  }

  resultOf({ job, signal = 0 }: StepRecord): unknown {
    const { deps, store } = this.host
    const report = (store.history.signal(signal) as PlacedSignal).value as JobReport<unknown>
    const result = copyValue(report.result)
    const { checks } = deps.client
    return checks === undefined
      ? result
      : checks.decodeFor(job?.queue_name ?? this.#init.queue, result)
  }

  /** After a retry of the run, the step may have an earlier job. */
  #plan(): StepChange {
    const { store } = this.host
    const { is_cancelled: wasLeft, job, relay } = store.history.lastRecord(this.name) ?? {}
    if (wasLeft && relay !== undefined)
      return { state: 'waiting', started_at: store.now(), job, relay, is_submitted: true }
    const plan = this.#newPlan()
    const { isChild, options, queue } = this.#init
    // A deploy may have corrected the call. The id of a user's job has a prefix.
    const isSame = job?.queue_name === queue && job.job_id.endsWith(options.messageId ?? '')
    return isChild && isSame ? { ...plan, job, is_resumed: true } : plan
  }

  #newPlan(): StepChange {
    const { deps, store } = this.host
    const { isDetached, options, queue } = this.#init
    const id = deps.env.random.ulid()
    const job = { queue_name: queue, job_id: options.messageId ?? id }
    const tie = isDetached ? {} : ({ is_tied: true } as const)
    return {
      state: 'waiting',
      started_at: store.now(),
      job,
      relay: JOB_RELAY_PREFIX + id,
      user: options.user,
      ...tie,
    }
  }

  /** The first offer belongs to the same move as the submission, so both share one record. */
  #begin(planned: PlannedRecord): Promise<StepChange | undefined> {
    const submit = () => (planned.is_resumed ? this.#resume(planned) : this.#submit(planned))
    // The child gets this offer in its headers, so it must be withdrawn if the step is left
    // meanwhile.
    const lent = this.#lending?.dueOffer({}, true)?.lent
    const start = async (turn?: Promise<unknown>): Promise<StepChange | undefined> => {
      const change = await this.#persist(planned, submit)
      if (turn !== undefined) await turn
      const offer = change && (this.#dueOffer(change) ?? this.#dueOffer({ ...change, lent }))
      return change && offer ? this.#lend(change, offer) : change
    }
    return lent === undefined ? start() : this.host.store.offers.run(planned.job.queue_name, start)
  }

  /**
   * A child continues from its failed step, because a new one would repeat its completed steps
   * under other idempotency keys. It starts anew if it may have undone them, or has been pruned.
   */
  async #resume(planned: PlannedRecord): Promise<StepChange> {
    const { message } = this.host.store
    const { job_id, queue_name } = planned.job
    try {
      await this.#askAsParent('queue_job_retry', { queue_name, job_id })
    } catch (error) {
      const isRefused = thrownClassOf(error) === 'JobNotRetryableError'
      if (isRefused && !isTemporary(error)) return this.#newPlan()
      throw error
    }
    const answer = await message.ask('queue_job_status', { queue_name, job_ids: [job_id] })
    const state = (answer as readonly JobReport[])[0]?.state
    const isGone = state === 'unknown' || state === 'removed'
    return isGone ? this.#newPlan() : this.#relay(planned, planned.job)
  }

  /** The header keeps the job from being pruned, even if this worker dies before the relay. */
  async #submit(planned: PlannedRecord): Promise<StepChange> {
    const { client, workflow } = this.host.deps
    const { queue_name, job_id: messageId } = planned.job
    const { isChild, isDetached, options, payload } = this.#init
    const { tags } = this.host.store.message
    const starter = (tags ?? options.tags) && {
      [STARTER_HEADER]: JSON.stringify([workflow, this.host.store.message.messageId, isDetached]),
    }
    const waiter = jobWaiterHeaders({ queue_name: workflowQueue(workflow), job_id: planned.relay })
    const headers = {
      ...options.headers,
      // The node merges the inherited tags in this header with those of the options.
      ...(tags && { [TAGS_HEADER]: JSON.stringify(tags) }),
      ...starter,
      ...waiter,
      ...(isChild && chainHeaders(this.host)),
      ...this.#lending?.headers(),
    }
    const { id } = await client.submit(queue_name, payload, { ...options, headers, messageId })
    return this.#relay(planned, { queue_name, job_id: id })
  }

  /** A relay holds an outcome for a while, so an erasure must find it by its run's tags. */
  get #relayTags(): object | undefined {
    const text = this.host.store.message.headers[TAGS_HEADER]
    return text ? { [TAGS_HEADER]: text } : undefined
  }

  /** A cancelled child keeps its lenders, because the run waits for its cleanup. */
  #dueOffer(record: StepChange | undefined = this.latest?.record): SlotOffer | undefined {
    if (record?.state !== 'waiting' || !record.is_submitted || record.refusals) return undefined
    const isGivenUp = this.cancellation !== undefined && this.#init.isDetached
    return this.#lending?.dueOffer(record, !isGivenUp)
  }

  async #lend(planned: StepChange, { lenders, lent }: SlotOffer): Promise<StepChange> {
    const { job, relay } = planned as PlannedRecord
    await this.host.store.lend(job, { relay, lenders })
    return { ...waitingFor(planned), lent }
  }

  async #relay(planned: PlannedRecord, job: JobReference): Promise<StepChange> {
    const { message } = this.host.store
    const answer = await message.ask('queue_job_submit', {
      job_id: planned.relay,
      payload: null,
      options: { headers: { ...this.#relayTags, [JOB_RELAY_HEADER]: message.messageId } },
      after: [job],
      on_dependency_failure: 'run',
    })
    const { error_message: refusal } = answer as { readonly error_message: string | null }
    if (refusal !== null) throw refusedSend(refusal)
    return { ...waitingFor(planned), job, is_submitted: true }
  }

  /** The job may exist although its submission is not recorded. A child ends after its cleanup. */
  async #cancel(planned: PlannedRecord): Promise<StepChange | undefined> {
    const { deps } = this.host
    const { is_submitted: isSubmitted, job: given, refusals } = planned
    const options = { messageId: given.job_id, user: this.#init.options.user }
    const hasFullId = isSubmitted ?? planned.is_resumed
    const id = hasFullId ? given.job_id : (withOwner(options, deps.env.random).messageId as string)
    const job = { ...given, job_id: id }
    this.#hasAskedToCancel = true
    const state = await cancelTiedJob((fun, kwargs) => this.#askAsParent(fun, kwargs), job)
    // Any other outcome is stored, so that a retry of the run does not repeat a job that completed.
    if (state === 'cancelled' || state === 'unknown') return this.cancelled({ ...planned, job })
    return isSubmitted === true && refusals === undefined ? undefined : this.#relay(planned, job)
  }

  /** The node refuses the request if it arrives after the end of this delivery. */
  #askAsParent(fun: string, kwargs: object): Promise<unknown> {
    const { message } = this.host.store
    return message.ask(fun, { ...kwargs, token: deliveryText(this.host) })
  }

  /** Turns a refusal into a record: either the step has failed, or it tries again later. */
  async #persist(
    planned: PlannedRecord,
    request: () => Promise<StepChange | undefined>,
  ): Promise<StepChange | undefined> {
    try {
      return await request()
    } catch (cause) {
      if (cause instanceof ClientClosedError) throw cause
      const { name, message, code } = storedError(cause)
      const { error: before, job, started_at } = planned
      const refusals = before?.message === message ? (planned.refusals ?? 0) + 1 : 1
      const waitsForQueue =
        isMissingQueue(cause) &&
        !this.#init.isChild &&
        !this.#hasAskedToCancel &&
        this.host.store.now() - started_at < MISSING_QUEUE_SECONDS
      if (waitsForQueue || refusals < triesAfter(cause)) {
        const error = defined({ name, message, code })
        return this.#postpone(planned, { error, refusals, lacks_queue: waitsForQueue || undefined })
      }
      if (cause instanceof SchemaError) throw this.#mistake('submit', cause, 'correct the payload')
      if (this.#hasAskedToCancel && isMissingQueue(cause)) return this.cancelled(planned)
      if (this.#hasAskedToCancel)
        throw this.#mistake('cancel', cause, problemText('right to cancel is missing'))
      return { state: 'failed', started_at, job, error: storedError(cause) }
    }
  }

  async #postpone(
    planned: PlannedRecord,
    refusal: Pick<StepChange, 'error' | 'lacks_queue'> & { readonly refusals: number },
  ): Promise<StepChange | undefined> {
    const { deps, store } = this.host
    const delayMs = backoffMs(REFUSAL_DELAYS, refusal.refusals, deps.env.random.next())
    const wake_at = (await store.readTime()) + delayMs / 1000
    this.#askAgainAt = wake_at
    if (refusal.refusals > STORED_REFUSALS_MAX) return undefined
    return { ...waitingFor(planned), is_resumed: planned.is_resumed, ...refusal, wake_at }
  }

  #mistake(verb: string, cause: unknown, remedy: string): WorkflowDefinitionError {
    const problem = problemText(
      'step cannot use its job',
      this.name,
      verb,
      describeThrown(cause).message,
      remedy,
    )
    return new WorkflowDefinitionError(problem, { cause })
  }

  #ended(planned: PlannedRecord, { place: signal, value }: PlacedSignal): StepChange {
    const { job, started_at } = planned
    const report = { ...(value as JobReport), job_id: job.job_id }
    if (report.state === 'completed') return { state: 'completed', started_at, job, signal }
    // A retry of the run begins such a job again, which may be impossible under a chosen id.
    const canBeRenewed = report.error === NO_LONGER_NEEDED && !this.#init.options.messageId
    if (report.state === 'cancelled' && (this.cancellation !== undefined || canBeRenewed))
      return { ...this.cancelled(planned), signal }
    const { stack: _, ...error } = storedError(jobErrorOf(job.queue_name, report))
    return { state: 'failed', started_at, job, signal, error }
  }
}

/** What each record of a waiting step takes over from the previous one. */
function waitingFor({
  is_submitted,
  is_tied,
  job,
  relay,
  started_at,
  user,
}: StepChange): StepChange {
  return { state: 'waiting', started_at, job, relay, user, is_tied, is_submitted }
}

/** Cancels a job of a run, and resolves with the state that the job then has. */
export async function cancelTiedJob(
  ask: (fun: string, kwargs: Readonly<Record<string, unknown>>) => Promise<unknown>,
  job: JobReference,
): Promise<JobState> {
  const answer = await ask('queue_job_cancel', { ...job, reason: NO_LONGER_NEEDED })
  return (answer as Pick<JobReport, 'state'>).state
}

export function isMissingQueue(error: unknown): boolean {
  return thrownClassOf(error) === 'QueueNotFoundError'
}

/** Returns how often in all a request is sent that meets this error each time. */
function triesAfter(error: unknown): number {
  if (isMissingQueue(error)) return UNCERTAIN_TRIES
  if (!(error instanceof OperationRefusedError)) return mayPass(error) ? NEVER : 1
  if (LASTING_REFUSALS.includes(error.errorCode)) return 1
  return UNCERTAIN_REFUSALS.includes(error.errorCode) ? UNCERTAIN_TRIES : NEVER
}

function isTemporary(refusal: unknown): boolean {
  return describeThrown(refusal).message.includes(RETRY_LATER)
}

/** Names the present delivery of a run, for the requests that must not outlive it. */
export function deliveryText({ store }: StepInit['host']): string | undefined {
  const { attempt, consumerId, messageId, queue, token } = store.message
  return token && JSON.stringify([queue, messageId, consumerId, attempt, token])
}
