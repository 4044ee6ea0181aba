/**
 * What a node does for callers with jobs: it accepts them, reports and cancels them wherever they
 * are, and releases those that wait for others.
 */
import type { Env } from '../../../base/index.ts'
import { type Call, ownCall, ownCaller } from '../../../rpc/index.ts'
import {
  isOpenJob,
  type JobReference,
  type JobReport,
  type QueueSendOptions,
  type RawJson,
} from '../../../wire/index.ts'
import type { Queue } from '../core/queue.ts'
import type { QueueAccess } from '../functions/queue-access.ts'
import type { NodeQueues } from '../local/node-queues.ts'
import { JobDependencies } from './job-dependencies.ts'
import { JobMovingError } from './job-errors.ts'
import { JobReports } from './job-reports.ts'
import { JobSearch } from './job-search.ts'
import { jobOptions } from './job-store.ts'

export interface Submission {
  /** Null: a new one. */
  readonly id: string | null
  readonly topic: string
  readonly payload: RawJson
  readonly options: QueueSendOptions
  readonly after: readonly JobReference[]
}

export interface SubmitAnswer {
  readonly job_id: string
  readonly error_message: string | null
}

/** Of a call that waits, for its answer to arrive. */
const ANSWER_MS = 5_000
/**
 * After its start, a node may not know all queues of a name yet. Until then no job fails because
 * its dependency is unknown.
 */
const JOINING_MS = 30_000

export class NodeJobs {
  readonly #env: Env
  readonly #queues: NodeQueues
  readonly #access: QueueAccess
  readonly #reports: JobReports
  readonly search: JobSearch
  readonly #dependencies: JobDependencies
  /**
   * Of the calls that wait for dependencies: each has its own, for a signal warns of more than ten
   * listeners.
   */
  readonly #calls = new Set<AbortController>()
  /** By queue: the latest submission that waits for the lookup of an id. */
  readonly #lookups = new Map<Queue, Promise<boolean>>()
  /** Monotonic. */
  #startedMs = 0

  constructor(env: Env, queues: NodeQueues, access: QueueAccess) {
    this.#env = env
    this.#queues = queues
    this.#access = access
    this.#reports = new JobReports(env.timers, queues, access)
    this.search = new JobSearch(env, queues, access, this.#reports)
    this.#dependencies = new JobDependencies(env, (...request) => this.#awaitJobs(...request))
  }

  get isStopping(): boolean {
    return this.#reports.isStopping
  }

  /** Begins to release blocked jobs. */
  start(): void {
    this.#startedMs = this.#env.clock.monotonic()
    for (const queue of this.#queues.list()) this.#dependencies.add(queue)
    this.#queues.observe({
      created: (queue) => this.#dependencies.add(queue),
      removed: (queue) => this.#dependencies.remove(queue),
    })
  }

  close(): void {
    this.#reports.isStopping = true
    this.#dependencies.close()
    for (const call of this.#calls) call.abort(new Error('the node stops'))
  }

  /**
   * A job whose id the queue knows is not submitted again.
   * @throws QueueOptionError, StorageError (by way of the promise)
   */
  async submit(queue: Queue, call: Call, job: Submission): Promise<SubmitAnswer> {
    const { after, id, options, payload, topic } = job
    const turn = this.#turnOf(queue, id)
    if (turn !== undefined && (await turn) && id !== null)
      return { job_id: id, error_message: null }
    if (after.length > 0) return this.#block(queue, call, job)
    const all = jobOptions(options, [])
    const sent = await queue.durably.send(topic, payload, 'at_least_once', all, id ?? undefined)
    const { error_message: refusal, message_id: sentId } = sent
    // A queue on disk writes the record after the message, and answers `reports` once it has.
    // Without the record, a job would be unknown after a crash until the node reads its message.
    if (refusal === null && queue.shared === undefined) await queue.jobs.reports([])
    if (refusal !== null || id === null || (await isKnown(queue, sentId)))
      return { job_id: sentId, error_message: refusal }
    const problem = `a message with the id ${id} was sent within the last five minutes, and is not known as a job; choose another id`
    return { job_id: id, error_message: problem }
  }

  /**
   * Looks up the id of a new job, and resolves with whether it is known. Lookups run side by side,
   * but they resolve in the order of the submissions, so that no job overtakes an earlier one.
   * Returns undefined if the job can be stored at once.
   */
  #turnOf(queue: Queue, id: string | null): Promise<boolean> | undefined {
    const before = this.#lookups.get(queue)
    const isNew = id === null || (before === undefined && queue.jobs.isNew?.(id) === true)
    if (isNew && before === undefined) return undefined
    const lookup = id !== null && isKnown(queue, id)
    const turn = Promise.allSettled([before, lookup]).then(() => lookup)
    const forget = () => this.#lookups.get(queue) === turn && this.#lookups.delete(queue)
    this.#lookups.set(queue, turn)
    turn.then(forget, forget)
    return turn
  }

  /**
   * @returns `{cancelled, state}`.
   * @throws JobMovingError, and as {@link JobSearch.status} does
   */
  async cancel(name: string, isLocal: boolean, call: Call, id: string, reason: string) {
    const holder = await this.search.holderOf(name, isLocal, call, id)
    if ('entry' in holder) return this.search.askNode(holder.entry, call, { job_id: id, reason })
    const { queue } = holder
    const cancelled = await queue.jobs.cancel(id, reason)
    const [{ state }] = (await this.#reports.now(queue, [id])) as [JobReport]
    if (!cancelled && isOpenJob(state)) throw new JobMovingError(name, id)
    return { cancelled, state }
  }

  /** Dependencies must exist before the job does, which also rules out cycles. */
  async #block(queue: Queue, call: Call, job: Submission): Promise<SubmitAnswer> {
    const { after, options, payload, topic } = job
    const { random } = this.#env
    const id = job.id ?? random.ulid()
    for (const [name, references] of Map.groupBy(after, ({ queue_name }) => queue_name)) {
      const ids = references.map(({ job_id }) => job_id)
      const unknown = (await this.#ask(name, call, ids, 0)).find(({ state }) => state === 'unknown')
      if (unknown === undefined) continue
      const problem = `the job would wait for job ${unknown.job_id} of queue ${name}, which is unknown: ${unknown.error}`
      return { job_id: id, error_message: problem }
    }
    const message = { repeatKey: random.ulid(), topic, payload: payload.text, options }
    const problem = await queue.jobs.block(id, { ...message, after, results: {} })
    return { job_id: id, error_message: problem ?? null }
  }

  async #awaitJobs(name: string, ids: readonly string[], waitMs: number): Promise<JobReport[]> {
    const controller = new AbortController()
    const caller = ownCaller(this.#access.clusterId)
    const limitMs = waitMs + ANSWER_MS
    const call = ownCall(this.#env, caller, 'queue_job_status', limitMs, controller.signal)
    this.#calls.add(controller)
    try {
      const reports = await this.#ask(name, call, ids, waitMs)
      if (this.#env.clock.monotonic() - this.#startedMs >= JOINING_MS) return reports
      const certain = reports.filter(({ state }) => state !== 'unknown')
      if (certain.length === 0 && reports.length > 0) throw new Error('the node is still joining')
      return certain
    } finally {
      this.#calls.delete(controller)
    }
  }

  #ask(name: string, call: Call, ids: readonly string[], waitMs: number): Promise<JobReport[]> {
    const bytesMax = this.#access.bytesFor(call, null)
    return this.search.status(name, false, call, { ids, waitMs, versions: {}, bytesMax })
  }
}

async function isKnown(queue: Queue, id: string): Promise<boolean> {
  const [report] = await queue.jobs.reports([id])
  return report?.state !== 'unknown'
}
