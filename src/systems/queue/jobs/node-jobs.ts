/** What a node does with the jobs of its queues, whichever store has them, and how it asks for the jobs of other nodes. */
import { copiedText, type Env } from '../../../base/index.ts'
import { type Call, ownCall, ownCaller } from '../../../rpc/index.ts'
import {
  encodeJson,
  isOpenJob,
  type JobReference,
  type JobReport,
  type QueueSendOptions,
  RawJson,
  scanArray,
  sliceAt,
} from '../../../wire/index.ts'
import { defaultOptions, sendOptions } from '../core/config.ts'
import type { Queue } from '../core/queue.ts'
import type { QueueAccess } from '../functions/queue-access.ts'
import type { NodeQueues } from '../local/node-queues.ts'
import { JobDependencies } from './job-dependencies.ts'
import { JobMovingError } from './job-errors.ts'
import { jobOptions, jobReport } from './job-store.ts'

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

export interface StatusRequest {
  readonly ids: readonly string[]
  /** 0: all jobs are reported at once. Otherwise only those that have ended or have another version, as soon as there is one. */
  readonly waitMs: number
  /** What the caller has seen, by id. Of other jobs it wants only the end. */
  readonly versions: Readonly<Record<string, string>>
  readonly bytesMax: number
}

/** Of a call that waits, for its answer to arrive. */
const ANSWER_MS = 5_000
/** Of a report besides its texts. */
const REPORT_BYTES = 512

export class NodeJobs {
  readonly #env: Env
  readonly #queues: NodeQueues
  readonly #access: QueueAccess
  readonly #dependencies: JobDependencies
  readonly #stopping = new AbortController()
  /** Of the calls that wait for dependencies: each has its own, for a signal warns of more than ten listeners. */
  readonly #calls = new Set<AbortController>()

  constructor(env: Env, queues: NodeQueues, access: QueueAccess) {
    this.#env = env
    this.#queues = queues
    this.#access = access
    this.#dependencies = new JobDependencies(env, (...request) => this.#awaitJobs(...request))
  }

  get isStopping(): boolean {
    return this.#stopping.signal.aborted
  }

  /** Begins to release blocked jobs. */
  start(): void {
    for (const queue of this.#queues.list()) this.#dependencies.add(queue)
    this.#queues.observe({
      created: (queue) => this.#dependencies.add(queue),
      removed: (queue) => this.#dependencies.remove(queue),
    })
  }

  close(): void {
    this.#stopping.abort()
    this.#dependencies.close()
    for (const call of this.#calls) call.abort(new Error('the node stops'))
  }

  /** A job whose id the queue knows is not submitted again. @throws QueueOptionError, StorageError (by way of the promise) */
  async submit(queue: Queue, call: Call, job: Submission): Promise<SubmitAnswer> {
    const { after, id, options, payload, topic } = job
    // A blocked job has to be refused now: later nobody hears of it.
    sendOptions(queue.name, options, defaultOptions(queue.config))
    if (id !== null && (await isKnown(queue, id))) return { job_id: id, error_message: null }
    if (after.length > 0) return this.#block(queue, call, job)
    const all = jobOptions(options, [])
    const sent = await queue.durably.send(topic, payload, 'at_least_once', all, id ?? undefined)
    const { error_message: refusal, message_id: sentId } = sent
    // The record of a durable queue is stored when it is reported.
    const isSure = refusal !== null || (id === null && queue.shared !== undefined)
    if (isSure || (await isKnown(queue, sentId)) || id === null)
      return { job_id: sentId, error_message: refusal }
    const problem = `a message with the id ${id} was sent within the last five minutes, and is not known as a job; choose another id`
    return { job_id: id, error_message: problem }
  }

  /** @throws StorageError, TooManyJobWaitersError (by way of the promise) */
  async status(queue: Queue, call: Call, request: StatusRequest): Promise<JobReport[]> {
    const reports =
      request.waitMs === 0
        ? await this.#reports(queue, request.ids)
        : await this.#awaitNews(queue, call.signal, request)
    return fitting(reports, request.bytesMax)
  }

  /** @throws JobMovingError, StorageError (by way of the promise) */
  async cancel(queue: Queue, id: string, reason: string) {
    const cancelled = await queue.jobs.cancel(id, reason)
    const [{ state }] = (await this.#reports(queue, [id])) as [JobReport]
    if (!cancelled && isOpenJob(state)) throw new JobMovingError(queue.name, id)
    return { cancelled, state }
  }

  /** Asks for jobs wherever their queue is. @returns their reports, or the answer of another node. @throws QueueNotFoundError, QueueUnreachableError */
  async statusAnywhere(
    name: string,
    isLocal: boolean,
    call: Call,
    request: StatusRequest,
  ): Promise<unknown> {
    const { bytesMax, ids, versions, waitMs } = request
    const kwargs = () => ({
      job_ids: ids,
      wait_seconds: waitMs / 1000,
      versions,
      max_bytes: bytesMax,
    })
    return this.#access.at(name, isLocal, call, kwargs, (queue) =>
      this.status(queue, call, request),
    )
  }

  /** Dependencies must exist before the job does, which also rules out cycles. */
  async #block(queue: Queue, call: Call, job: Submission): Promise<SubmitAnswer> {
    const { after, options, payload, topic } = job
    const id = job.id ?? this.#env.random.ulid()
    const asked = ownCall(
      this.#env,
      call.caller,
      'queue_job_status',
      call.remainingMs(),
      call.signal,
    )
    for (const [name, references] of Map.groupBy(after, ({ queue_name }) => queue_name)) {
      const ids = references.map(({ job_id }) => job_id)
      const unknown = (await this.#ask(name, asked, ids, 0)).find((j) => j.state === 'unknown')
      if (unknown === undefined) continue
      const problem = `the job would wait for job ${unknown.job_id} of queue ${name}, which is unknown: ${unknown.error}`
      return { job_id: id, error_message: problem }
    }
    const repeatKey = this.#env.random.ulid()
    const blocked = { repeatKey, topic, payload: payload.text, options, after, results: {} }
    return { job_id: id, error_message: (await queue.jobs.block(id, blocked)) ?? null }
  }

  async #reports(queue: Queue, ids: readonly string[]): Promise<JobReport[]> {
    const reports = await queue.jobs.reports(ids)
    const isMerging = (this.#access.joined?.merging?.partsOf(queue.name).length ?? 0) > 0
    if (!isMerging && queue.moves?.isLeaving !== true) return reports
    // The other node may have it.
    return reports.map((report) =>
      report.state === 'unknown' ? jobReport(report.job_id, 'waiting') : report,
    )
  }

  async #awaitNews(
    queue: Queue,
    signal: AbortSignal,
    { ids, versions, waitMs }: StatusRequest,
  ): Promise<JobReport[]> {
    const isNews = ({ job_id: id, state, version }: JobReport): boolean =>
      !isOpenJob(state) || (Object.hasOwn(versions, id) && versions[id] !== version)
    let changed = Promise.withResolvers<void>()
    let isOver = signal.aborted
    const end = (): void => {
      isOver = true
      changed.resolve()
    }
    const unwatch = queue.jobs.watch(ids, () => changed.resolve())
    const cancelTimer = this.#env.timers.after(waitMs, end)
    signal.addEventListener('abort', end)
    try {
      while (!this.isStopping) {
        changed = Promise.withResolvers()
        const reports = await this.#reports(queue, ids)
        const isGone = this.#queues.get(queue.name) !== queue
        if (isGone && (this.isStopping || queue.moves?.isLeaving === true)) break
        if (isGone) return reports.map(withoutQueue)
        const news = reports.filter(isNews)
        if (news.length > 0 || isOver) return news
        await changed.promise
      }
      return []
    } finally {
      unwatch()
      cancelTimer()
      signal.removeEventListener('abort', end)
    }
  }

  async #awaitJobs(name: string, ids: readonly string[], waitMs: number): Promise<JobReport[]> {
    const controller = new AbortController()
    const caller = ownCaller(this.#access.clusterId)
    const limitMs = waitMs + ANSWER_MS
    const call = ownCall(this.#env, caller, 'queue_job_status', limitMs, controller.signal)
    this.#calls.add(controller)
    try {
      return await this.#ask(name, call, ids, waitMs)
    } finally {
      this.#calls.delete(controller)
    }
  }

  async #ask(
    name: string,
    call: Call,
    ids: readonly string[],
    waitMs: number,
  ): Promise<JobReport[]> {
    const request = { ids, waitMs, versions: {}, bytesMax: this.#access.bytesFor(call, null) }
    return reportsIn(encodeJson(await this.statusAnywhere(name, false, call, request)))
  }
}

async function isKnown(queue: Queue, id: string): Promise<boolean> {
  const [report] = await queue.jobs.reports([id])
  return report?.state !== 'unknown'
}

/** The report of a job whose queue was deleted while somebody waited for it. */
function withoutQueue(report: JobReport): JobReport {
  if (report.state !== 'unknown' && !isOpenJob(report.state)) return report
  return jobReport(report.job_id, 'removed', { error: 'its queue was deleted' })
}

/** The first reports, as many as so many bytes hold, and at least one. */
function fitting(reports: JobReport[], bytesMax: number): JobReport[] {
  let bytes = 0
  const end = reports.findIndex(({ error, progress, result, waits_for }) => {
    bytes += REPORT_BYTES + Buffer.byteLength(encodeJson([error, progress, waits_for]))
    bytes += Buffer.byteLength(result?.text ?? '')
    return bytes > bytesMax
  })
  return end === -1 ? reports : reports.slice(0, Math.max(1, end))
}

/** Reads an answer of `queue_job_status`. Results stay text, so that their numbers pass unchanged. */
function reportsIn(text: string): JobReport[] {
  const reports: JobReport[] = []
  scanArray(text, 0, (start, end) => {
    const one = text.slice(start, end)
    const report = JSON.parse(one) as JobReport
    const result = copiedText(sliceAt(one, ['result']) ?? 'null')
    reports.push({ ...report, result: report.state === 'completed' ? new RawJson(result) : null })
  })
  return reports
}
