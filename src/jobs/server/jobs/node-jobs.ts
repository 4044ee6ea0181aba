/**
 * Handles the job calls of a node. It accepts jobs, reports on them and cancels them wherever they
 * are, and releases those that wait for other jobs.
 */

import type { Cancel, Env } from '../../../core/base/index.ts'
import { type Call, ownCall, ownCaller } from '../../../core/rpc/calls.ts'
import { StorageError } from '../../../core/storage/index.ts'
import { errorLine, type QueueRefusalCode, RawJson } from '../../../core/wire/index.ts'
import {
  type DependencyFailurePolicy,
  type ForkAnswer,
  isOpenJob,
  isRetryableJob,
  JOB_RELAY_PREFIX,
  JOB_RETRY_HEADER,
  type JobReference,
  type JobReport,
  type JobState,
  type JobWaits,
  type QueueSendOptions,
  referenceText,
} from '../../wire/index.ts'
import { FailingHooks } from '../diagnosis/failing-hooks.ts'
import { refuseEncryptedHeader } from '../front/encryption/encrypted-content.ts'
import {
  checkJobId,
  JobMovingError,
  JobNotRetryableError,
  JobNotYetRetryableError,
} from '../front/jobs/job-errors.ts'
import { announcedHolds, holdPart, parentPart } from '../front/jobs/job-parts.ts'
import { type JobHold, jobOptions } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import { isRepeat } from '../front/send-result.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { NodeOutputs } from '../output/node-outputs.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { cancelJob, cancelOverdueRuns } from './cancel-job.ts'
import { followStarts } from './committed-starts.ts'
import { DeadlockFinder, waitsOf } from './deadlocks.ts'
import { pruneDescendants } from './descendant-pruning.ts'
import type { DependencySource } from './failed-parents.ts'
import { type ForkOrder, forkRun } from './fork-run.ts'
import { JobDependencies } from './job-dependencies.ts'
import { createOwnFinder, type JobAddress, type JobFinder } from './job-finder.ts'
import { JobHolds, type Waiter } from './job-holds.ts'
import { parentsOf } from './job-inspection.ts'
import { JobReports } from './job-reports.ts'
import {
  cancelForEvent,
  noteMissedCancellation,
  renewCancellation,
} from './lasting-cancellations.ts'
import {
  changePresentRun,
  checkParentDelivery,
  isFromEvent,
  type JobRequest,
  type MatchCondition,
} from './parent-delivery.ts'
import { type AbandonedJob, fencePlannedJob, withPossibleIds } from './planned-jobs.ts'
import { replaceRun } from './replace-run.ts'
import { SlotKeeper } from './slot-keeper.ts'
import { retryRefusalOf } from './step-history.ts'
import { reportUnusedSignals } from './unused-signals.ts'

export interface Submission {
  /** The job's id, or null to generate one. */
  readonly id: string | null
  readonly topic: string
  readonly payload: RawJson
  readonly options: QueueSendOptions
  readonly after: readonly JobReference[]
  readonly onDependencyFailure?: DependencyFailurePolicy | undefined
}

export interface SubmitAnswer {
  readonly job_id: string
  readonly error_message: string | null
  readonly error_code?: QueueRefusalCode | undefined
  /** It is false if the queue already knew the id, so that nothing was submitted. */
  readonly is_new: boolean
}

/** The queues of a client that has only the database. It opens each one when it needs it. */
export interface QueuesOnDemand {
  lookUp(name: string, withCounts: boolean): Promise<void>
}

export interface JobsOptions {
  readonly onDemand?: QueuesOnDemand
  readonly isQueueLost?: DependencySource['isQueueLost']
  /** A node passes it, to find the jobs of other nodes too. */
  readonly createFinder?: (reports: JobReports) => JobFinder
}

/** Extra time allowed for the reply to a long poll. */
const ANSWER_MS = 5_000
/**
 * For this long after it starts, a node may not yet know all queues with a given name. During that
 * time, no job fails because its dependency is unknown.
 */
const JOINING_MS = 30_000

export class NodeJobs {
  readonly #env: Env
  readonly #queues: QueueRegistry
  readonly #access: QueueAccess
  readonly #onDemand: QueuesOnDemand | undefined
  readonly #reports: JobReports
  readonly search: JobFinder
  readonly outputs: NodeOutputs
  readonly failingHooks: FailingHooks
  readonly #holds: JobHolds
  readonly #dependencies: JobDependencies
  readonly #slotKeepers = new Map<Queue, SlotKeeper>()
  readonly #deadlockFinders = new WeakMap<Queue, DeadlockFinder>()
  readonly #deadlineWatches = new Map<Queue, Cancel>()
  /**
   * The abort controllers of the calls that wait for dependencies. Each call has its own, because a
   * signal warns about more than ten listeners.
   */
  readonly #calls = new Set<AbortController>()
  /** The latest submission that is waiting for an id lookup, by queue. */
  readonly #lookups = new Map<Queue, Promise<boolean>>()
  /** The ids that are being submitted, each prefixed with its queue's name. */
  readonly #submitting = new Set<string>()
  /** The searches in queues that are set aside, by the queue's name and the job's id. */
  readonly #asideChecks = new Map<string, Promise<void>>()
  readonly #warned = new WeakSet<Queue>()
  /** When `start` was called, in monotonic milliseconds. */
  #startedMs = 0
  readonly #joiningMs: number

  constructor(
    env: Env,
    queues: QueueRegistry,
    access: QueueAccess,
    { createFinder, isQueueLost, onDemand }: JobsOptions = {},
  ) {
    this.#env = env
    this.#onDemand = onDemand
    this.#joiningMs = createFinder === undefined ? 0 : JOINING_MS
    this.#queues = queues
    this.#access = access
    this.#reports = new JobReports(env.timers, queues, access)
    this.search = createFinder?.(this.#reports) ?? createOwnFinder(access, this.#reports)
    this.failingHooks = new FailingHooks(env.clock)
    this.outputs = new NodeOutputs(env, access)
    this.#holds = new JobHolds(env, {
      repeatsReleases: onDemand === undefined,
      setHolds: (name, holds, change) =>
        this.#onceOpen(name, () =>
          this.search.changeAll(name, this.#ownCall('queue_job_hold'), { holds, change }, (queue) =>
            this.setHolds(queue, holds, change),
          ),
        ),
    })
    this.#dependencies = new JobDependencies(env, this.#holds, {
      awaitJobs: (...request) => this.#awaitJobs(...request),
      isDivided: (queue) =>
        env.clock.monotonic() - this.#startedMs < this.#joiningMs || access.isDivided(queue),
      isQueueLost,
      resume: (queue, id, cause) => this.retry(queue, id, cause),
    })
  }

  get isStopping(): boolean {
    return this.#reports.isStopping
  }

  newId(): string {
    return this.#env.random.ulid()
  }

  /** Begins to release blocked jobs. */
  start(): void {
    this.#startedMs = this.#env.clock.monotonic()
    for (const queue of this.#queues.list()) this.#add(queue)
    this.#queues.observe({
      created: (queue) => this.#add(queue),
      removed: (queue) => {
        this.#dependencies.remove(queue)
        this.outputs.forget(queue)
        this.#slotKeepers.get(queue)?.close()
        this.#slotKeepers.delete(queue)
        this.#deadlineWatches.get(queue)?.()
        this.#deadlineWatches.delete(queue)
      },
    })
  }

  #add(queue: Queue): void {
    this.#dependencies.add(queue)
    if (this.#slotKeepers.has(queue)) return
    const deadlocks = new DeadlockFinder(this.#env, queue, this)
    this.#deadlockFinders.set(queue, deadlocks)
    this.#slotKeepers.set(queue, new SlotKeeper(this.#env, queue, this.#access, deadlocks))
    this.#deadlineWatches.set(queue, cancelOverdueRuns(this.#env, queue))
    reportUnusedSignals(this.#env, queue, (id) => noteMissedCancellation(queue, id))
    followStarts(this.#env, queue)
  }

  /** Does now what the sweeps of a queue would do in the next seconds. */
  async sweepNow(queue: Queue): Promise<void> {
    await this.#deadlockFinders.get(queue)?.sweepNow()
    await this.#dependencies.failedParents.sweepNow(queue)
  }

  close(): void {
    this.#reports.isStopping = true
    this.outputs.close()
    // The holds of blocked jobs must outlast the node.
    this.#holds.close()
    this.#dependencies.close()
    for (const keeper of this.#slotKeepers.values()) keeper.close()
    for (const stop of this.#deadlineWatches.values()) stop()
    for (const call of this.#calls) call.abort(new Error('the node is shutting down'))
  }

  /**
   * Submits a job, unless the queue already knows its id. Rejects with `QueueOptionError` or
   * `StorageError`.
   */
  async submit(queue: Queue, call: Call, given: Submission): Promise<SubmitAnswer> {
    const options = withTagsHeader(queue.name, given.options)
    const job = options === given.options ? given : { ...given, options }
    if (job.id === null) return this.#submit(queue, call, job)
    // Two submissions of one id may both find it unknown. The queue takes the first.
    const key = `${queue.name}\n${job.id}`
    if (this.#submitting.has(key))
      return { ...(await this.#submit(queue, call, job)), is_new: false }
    this.#submitting.add(key)
    return this.#submit(queue, call, job).finally(() => this.#submitting.delete(key))
  }

  async #submit(queue: Queue, call: Call, job: Submission): Promise<SubmitAnswer> {
    const { after, id, options, payload, topic } = job
    if (after.length > 0 && id?.startsWith(JOB_RELAY_PREFIX))
      return this.#blockRelay(queue, call, { ...job, id })
    const turn = this.#turnOf(queue, id)
    if (turn !== undefined && (await turn) && id !== null)
      return { job_id: id, error_message: null, is_new: false }
    if (after.length > 0) return this.#block(queue, call, job)
    const all = jobOptions(options)
    const sent = await queue.enqueue({ topic, payload, options: all, id: id ?? undefined })
    const { error_code, error_message: refusal, message_id: sentId } = sent
    // A run that waits for a slot would otherwise lose its place in a crash.
    const recording = refusal === null ? queue.jobs.recorded?.(sentId) : undefined
    if (recording !== undefined) await recording
    if (refusal !== null || id === null || !isRepeat(sent) || (await isKnown(queue, sentId)))
      return {
        job_id: sentId,
        error_message: refusal,
        error_code,
        is_new: refusal === null && !isRepeat(sent),
      }
    const problem = `the id ${id} was used within the last ten minutes, by a message or by a job that is no longer kept; choose another id, or wait`
    return { job_id: id, error_message: problem, error_code: 'id_taken', is_new: false }
  }

  /**
   * Looks up the id of a new job, and resolves with whether it is known. Lookups run concurrently,
   * but resolve in submission order, so that no job overtakes an earlier one. Returns undefined if
   * the job can be stored immediately.
   */
  #turnOf(queue: Queue, id: string | null): Promise<boolean> | undefined {
    const before = this.#lookups.get(queue)
    const isNew = id === null || (before === undefined && queue.jobs.isNew?.(id) === true)
    if (isNew && before === undefined) return undefined
    const lookup = id !== null && this.#isTaken(queue, id)
    const turn = Promise.allSettled([before, lookup]).then(() => lookup)
    const forget = () => this.#lookups.get(queue) === turn && this.#lookups.delete(queue)
    this.#lookups.set(queue, turn)
    turn.then(forget, forget)
    return turn
  }

  /** Warns once for each queue, because a caller that ignores `isNew` loses its job silently. */
  async #isTaken(queue: Queue, id: string): Promise<boolean> {
    const [{ state }] = (await queue.jobs.reports([id])) as [JobReport]
    if ((isRetryableJob(state) || state === 'removed') && !this.#warned.has(queue)) {
      this.#warned.add(queue)
      this.#env.log
        .scope('queue')
        .warn(
          `job ${id} of queue ${queue.name} is ${state}, so submitting its id again runs nothing. Check job.isNew after submit(), and then call job.retry() or use another id`,
        )
    }
    return state !== 'unknown'
  }

  /**
   * Cancels a job, wherever it is. It also throws in the same cases as {@link JobFinder}.
   * @returns An object `{cancelled, state}`.
   * @throws {JobMovingError} If the job is being moved.
   */
  async cancel(
    address: JobAddress & JobRequest,
    call: Call,
    reason: string,
    force: boolean,
    condition?: MatchCondition,
  ): Promise<unknown> {
    const { job_id: id, queue_name: queueName, token } = address
    const check = () => checkParentDelivery(this.#env, this.#access, address)
    const fence = isFromEvent(address) && { token, ...(condition && { match: condition.match }) }
    if (!fence) await check()
    return this.change(address, call, { reason, force, ...fence }, async (queue) => {
      const cancelled = await (fence
        ? changePresentRun(queue, id, check, async (jobs, run) =>
            condition?.holds(run.tags) === false
              ? 'spared'
              : cancelForEvent(queue, jobs, run, reason),
          )
        : cancelJob(queue, id, reason, { force }))
      if (cancelled === 'spared') return { cancelled: false, state: 'unknown' }
      const [{ state }] = (await this.#reports.now(queue, [id])) as [JobReport]
      if (!cancelled && isOpenJob(state)) throw new JobMovingError(queueName, id)
      return { cancelled: Boolean(cancelled), state }
    })
  }

  /**
   * Calls `run` if the queue that has the job is on this node, and otherwise forwards the call to
   * that queue's node.
   * @param kwargs The arguments of the call, besides the queue's name and the job's id.
   */
  async at<T>(
    address: JobAddress,
    call: Call,
    kwargs: Readonly<Record<string, unknown>>,
    run: (queue: Queue) => Promise<T>,
  ): Promise<unknown> {
    checkJobId(address.queue_name, address.job_id)
    return this.search.at(address, call, kwargs, run)
  }

  /**
   * Like {@link at}, for a call that must not take a job for unknown while it is set aside.
   * @throws {JobMovingError} If only a queue that is set aside may have the job.
   */
  change(...[address, call, kwargs, run]: Parameters<NodeJobs['at']>): Promise<unknown> {
    return this.at(address, call, kwargs, (queue) =>
      this.#access.hasCopySetAside(queue.name)
        ? this.#refuseIfSetAside(queue, address.job_id).then(() => run(queue))
        : run(queue),
    )
  }

  /** Concurrent calls for one job share a check, so that no signal overtakes another. */
  #refuseIfSetAside(queue: Queue, id: string): Promise<void> {
    const key = `${queue.name}\n${id}`
    const check = async () => {
      if (await isKnown(queue, id)) return
      if ((await this.#access.jobsSetAside(queue.name, [id]))?.has(id))
        throw new JobMovingError(queue.name, id, { isSetAside: true })
    }
    const checking =
      this.#asideChecks.get(key) ?? check().finally(() => this.#asideChecks.delete(key))
    this.#asideChecks.set(key, checking)
    return checking
  }

  /**
   * Runs a failed, cancelled or expired job again. Jobs that failed because of it are blocked again
   * before this resolves, if their queues can be reached.
   * @param cause If given, the job is retried only if it failed because of this dependency.
   * @throws {JobNotRetryableError} If the job cannot be retried.
   */
  async retry(queue: Queue, id: string, cause?: JobReference): Promise<{ retried: boolean }> {
    const job = await queue.jobs.stored(id)
    if (job === undefined || !isRetryableJob(job.state as JobState)) return { retried: false }
    if (cause !== undefined && job.cause !== referenceText(cause)) return { retried: false }
    // Once the outcome has reached the other queue, a retry goes there.
    if (queue.moves?.isLeaving === true)
      throw new JobNotYetRetryableError(queue.name, id, 'its queue is being merged', 'in a moment')
    if (job.message === undefined)
      throw new JobNotRetryableError(queue.name, id, 'its payload was not kept; submit a new job')
    const refusal = await retryRefusalOf(queue.jobs, id)
    if (refusal !== undefined) throw new JobNotRetryableError(queue.name, id, refusal)
    const repeatKey = this.newId()
    const { options } = job.message
    const headers = { ...options.headers, [JOB_RETRY_HEADER]: repeatKey }
    const again = {
      ...job.message,
      options: { ...options, headers },
      repeatKey,
      after: job.children,
    }
    if (!(await this.#withHolds(queue, id, again, () => queue.jobs.reopen(job, again)))) {
      if ((await queue.jobs.stored(id))?.sinceMs !== job.sinceMs) return { retried: false }
      throw new JobNotYetRetryableError(
        queue.name,
        id,
        'its last handler is still running',
        'when that has ended',
      )
    }
    await renewCancellation(queue, id)
    // A passive node follows no blocked jobs. If this fails, a worker or a node releases the job.
    if (queue.shared?.isPassive) await this.releaseIfFree(queue, id).catch(() => {})
    const self = { queue_name: queue.name, job_id: id }
    const parents = await parentsOf(queue.jobs, id)
    await Promise.allSettled(parents.map((parent) => this.#resume(parent, self)))
    return { retried: true }
  }

  /** Forks a run. A child that cannot be cancelled is only logged, because the fork has begun. */
  async fork(queue: Queue, id: string, order: ForkOrder): Promise<ForkAnswer> {
    if (!order.replaces) return forkRun(queue, id, order)
    const { abandoned, ...answer } = await replaceRun(this.#env, queue, id, order)
    if (answer.is_new) this.outputs.forgetJobs(queue, [id])
    for (const job of abandoned)
      await this.#onceOpen(job.queue_name, () => this.#abandon(id, job)).catch((error: unknown) =>
        this.#env.log
          .scope('queue')
          .warn(
            `a fork has replaced run ${id} of queue ${queue.name}, but its job ${job.job_id} of queue ${job.queue_name} may go on until you cancel it: ${errorLine(error)}`,
          ),
      )
    return answer
  }

  /** The job is cancelled even if the fence fails. */
  async #abandon(runId: string, job: AbandonedJob): Promise<void> {
    const reason = 'a fork has replaced the run that was waiting for it'
    try {
      await fencePlannedJob(this.#access, this.#ownCall('queue_erase_step'), job)
    } finally {
      for (const { job_id, queue_name } of job.relay ? withPossibleIds(runId, job) : [job]) {
        const address = { job_id, queue_name, local_only: false, token: null }
        await this.cancel(address, this.#ownCall('queue_job_cancel'), reason, false)
      }
    }
  }

  /** See {@link JobDependencies.releaseIfFree}. */
  releaseIfFree(queue: Queue, id: string): Promise<boolean> {
    return this.#dependencies.releaseIfFree(queue, id)
  }

  /** See {@link JobHolds.released}. */
  holdsReleased(): Promise<unknown> {
    return this.#holds.released()
  }

  /**
   * Resolves with {@link JobWaits}. A queue that is being merged may be about to get other runs.
   */
  obstacles(address: JobAddress, call: Call): Promise<unknown> {
    return this.at(address, call, {}, async (queue) =>
      this.#access.isMerging(queue) ? { wait: null } : waitsOf(queue, address.job_id),
    )
  }

  /** Asks the queue of a job, wherever that is. */
  async waitsOf(job: JobReference): Promise<JobWaits> {
    const call = this.#ownCall('queue_job_obstacles')
    const answer = await this.obstacles({ ...job, local_only: false }, call)
    return (answer instanceof RawJson ? answer.parse() : answer) as JobWaits
  }

  /** Drops the pruned jobs from a run's list of descendants, in the background. */
  pruneDescendants(queue: Queue, id: string): void {
    pruneDescendants(queue, id, this.#env, (name, ids) =>
      this.#onceOpen(name, () => this.#awaitJobs(name, ids, 0)),
    ).catch(() => {})
  }

  /** Returns whether a queue that this cluster does not have knows any of these jobs. */
  async isInOtherCluster(name: string, ids: readonly string[]): Promise<boolean> {
    if (!this.#access.isListed(name)) return false
    const reports = await this.#ask(name, this.#ownCall('queue_job_status'), ids, 0)
    return reports.some(({ state }) => state !== 'unknown')
  }

  /** Records that `parent` waits for these jobs. */
  link(queue: Queue, ids: readonly string[], parent: JobReference): Promise<void> {
    return queue.jobs.addParts(ids.map((id) => ({ id, ...parentPart(parent) })))
  }

  setHolds({ jobs }: Queue, holds: readonly JobHold[], change: 'place' | 'release'): Promise<void> {
    const parts = holds.map(holdPart)
    return change === 'place' ? jobs.addParts(parts) : jobs.removeParts(parts)
  }

  /**
   * Holds the dependencies of a job before `block` makes it a blocked one. The holds are released
   * if `block` resolves with false.
   */
  async #withHolds(
    queue: Queue,
    id: string,
    waiter: Waiter,
    block: () => Promise<boolean>,
  ): Promise<boolean> {
    if (waiter.after.length === 0) return block()
    await this.#holds.place(waiter)
    const isBlocked = await block().catch((error: unknown) => {
      // The job may be stored despite an error of the storage.
      if (!(error instanceof StorageError)) this.#holds.release(waiter)
      throw error
    })
    if (isBlocked) this.#dependencies.takeHolds(queue, id, waiter)
    else this.#holds.release(waiter)
    return isBlocked
  }

  #resume({ job_id: id, queue_name: queueName }: JobReference, cause: JobReference) {
    const call = this.#ownCall('queue_job_retry')
    const run = (queue: Queue) => this.retry(queue, id, cause)
    const address = { queue_name: queueName, job_id: id, local_only: false }
    return this.#onceOpen(queueName, () => this.at(address, call, { cause }, run))
  }

  /** Runs `work` on a queue that the caller has not named, and that a client must open first. */
  #onceOpen<T>(name: string, work: () => Promise<T>): Promise<T> {
    return this.#onDemand?.lookUp(name, true).then(work) ?? work()
  }

  /**
   * The order of relays does not matter, and the store ignores a repeated id. The id is therefore
   * looked up only if the relay cannot be stored.
   */
  async #blockRelay(
    queue: Queue,
    call: Call,
    job: Submission & { readonly id: string },
  ): Promise<SubmitAnswer> {
    const blocking = this.#block(queue, call, job)
    const answer = await blocking.catch(() => undefined)
    if (answer?.error_message === null || !(await isKnown(queue, job.id))) return blocking
    return { job_id: job.id, error_message: null, is_new: false }
  }

  /** Submits a job with dependencies. They must already exist, which also rules out cycles. */
  async #block(queue: Queue, call: Call, job: Submission): Promise<SubmitAnswer> {
    const { after, onDependencyFailure, options, payload, topic } = job
    refuseEncryptedHeader(queue.name, job)
    const { random } = this.#env
    const id = job.id ?? random.ulid()
    const byQueue = [...Map.groupBy(after, ({ queue_name }) => queue_name)].map(
      ([name, references]) => [name, references.map(({ job_id }) => job_id)] as const,
    )
    const message = { repeatKey: random.ulid(), topic, payload: payload.text, options }
    const blocked = { ...message, after, onDependencyFailure }
    let problem: string | undefined
    const isNew = await this.#withHolds(queue, id, blocked, async () => {
      problem = await this.#unknownAmong(byQueue, call)
      if (problem !== undefined) return false
      const answer = await queue.jobs.block(id, blocked)
      problem = answer.problem
      return answer.isNew
    })
    if (!isNew) return { job_id: id, error_message: problem ?? null, is_new: false }
    for (const hold of announcedHolds(options)) await queue.jobs.addParts([{ id, ...hold }])
    const parent = { queue_name: queue.name, job_id: id }
    await Promise.all(byQueue.map(([name, ids]) => this.#linkAnywhere(name, ids, parent)))
    return { job_id: id, error_message: null, is_new: true }
  }

  /** Returns the reason to refuse a job that would wait for these jobs, if there is one. */
  async #unknownAmong(
    byQueue: readonly (readonly [name: string, ids: readonly string[]])[],
    call: Call,
  ): Promise<string | undefined> {
    for (const [name, ids] of byQueue) {
      const unknown = (await this.#ask(name, call, ids, 0)).find(({ state }) => state === 'unknown')
      if (unknown !== undefined)
        return `the job would wait for job ${unknown.job_id} of queue ${name}, which is unknown: ${unknown.error}`
    }
    return undefined
  }

  /**
   * Links a parent to its dependencies. Errors are only logged, because a missing link merely hides
   * the parent from a job's details, delays its resumption, and prolongs the hold that announced
   * it.
   */
  async #linkAnywhere(name: string, ids: readonly string[], parent: JobReference): Promise<void> {
    const kwargs = () => ({ job_ids: ids, parent })
    const run = (queue: Queue) => this.link(queue, ids, parent)
    try {
      await this.#access.at(name, false, this.#ownCall('queue_job_link'), kwargs, run)
    } catch (error) {
      this.#env.log.scope('queue').debug(`jobs not linked queue=${name} ${errorLine(error)}`)
    }
  }

  #ownCall(fun: string): Call {
    const caller = ownCaller(this.#access.clusterId)
    return ownCall(this.#env, caller, fun, ANSWER_MS, new AbortController().signal)
  }

  async #awaitJobs(name: string, ids: readonly string[], waitMs: number): Promise<JobReport[]> {
    const controller = new AbortController()
    const caller = ownCaller(this.#access.clusterId)
    const limitMs = waitMs + ANSWER_MS
    const call = ownCall(this.#env, caller, 'queue_job_status', limitMs, controller.signal)
    this.#calls.add(controller)
    try {
      const reports = await this.#ask(name, call, ids, waitMs)
      if (this.#env.clock.monotonic() - this.#startedMs >= this.#joiningMs) return reports
      const certain = reports.filter(({ state }) => state !== 'unknown')
      if (certain.length === 0 && reports.length > 0) throw new Error('the node is still joining')
      return certain
    } finally {
      this.#calls.delete(controller)
    }
  }

  #ask(name: string, call: Call, ids: readonly string[], waitMs: number): Promise<JobReport[]> {
    const bytesMax = this.#access.bytesFor(call, null)
    return this.search.status(name, false, call, {
      ids,
      waitMs,
      versions: {},
      bytesMax,
      skipsReplaced: true,
    })
  }
}

async function isKnown(queue: Queue, id: string): Promise<boolean> {
  const [report] = await queue.jobs.reports([id])
  return report?.state !== 'unknown'
}
