/**
 * Reports the status of the jobs in a queue on this node, either immediately or as soon as one
 * changes.
 */

import type { Env } from '../../../core/base/index.ts'
import { encodeJson, messageForUsers, withoutStacks } from '../../../core/wire/index.ts'
import { isOpenJob, type JobReport, PAST_VERSION } from '../../wire/index.ts'
import { isLateReport, lateReport } from '../front/encryption/late-keys.ts'
import { mayBeEncrypted } from '../front/encryption/queue-encryption.ts'
import type { DescribedCopy } from '../front/jobs/job-copies.ts'
import { type JobStore, type JobWatcher, jobReport } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { errorDetailsOf } from './job-inspection.ts'

/** The application's users must not get the details of errors. */
type ErrorDetail = 'whole' | 'forUsers'

export interface StatusRequest {
  readonly ids: readonly string[]
  /**
   * If 0, all jobs are reported immediately. Otherwise the request waits until a job has ended or
   * has a new version, and reports only such jobs.
   */
  readonly waitMs: number
  /**
   * The versions that the caller has seen, by job id. For other jobs, the caller only waits for the
   * end.
   */
  readonly versions: Readonly<Record<string, string>>
  /** The size limit of the reply. Reports that do not fit are left out. */
  readonly bytesMax: number
  /**
   * Whether to ignore a queue whose node is unreachable, if another queue has been created in its
   * place.
   */
  readonly skipsReplaced?: boolean
  /**
   * What the report of a failed job says about the error that its handler threw, besides its text.
   */
  readonly errors?: ErrorDetail
  /** Whether the reports may be compared with those of another queue with the same name. */
  readonly withCopies?: boolean
}

/** The report that a node gives if it is asked about its own queue alone. */
export interface CopyReport extends JobReport {
  /** Set only if the queue has the job, and is going to be merged with another. */
  readonly copy?: DescribedCopy | undefined
}

/** The fixed size of a report, besides its variable-length fields. */
const REPORT_BYTES = 512
/** The number of errors that one request reads at a time, so that it leaves room for other work. */
const ERROR_READS_MAX = 8

export class JobReports {
  readonly #timers: Env['timers']
  readonly #queues: QueueRegistry
  readonly #access: QueueAccess
  /**
   * Set while the node is stopping. Its queues close then, but their jobs must not be reported as
   * removed.
   */
  isStopping = false

  constructor(timers: Env['timers'], queues: QueueRegistry, access: QueueAccess) {
    this.#timers = timers
    this.#queues = queues
    this.#access = access
  }

  /**
   * Answers a status request. Rejects with `StorageError` or `TooManyJobWaitersError`.
   * @param signal Ends the wait.
   */
  async status(queue: Queue, request: StatusRequest, signal: AbortSignal): Promise<CopyReport[]> {
    const reports =
      request.waitMs === 0
        ? await this.#inTime(queue, request)
        : await this.#awaitChange(queue, request, signal)
    // A result that the caller has already must not take the room of other reports.
    const brief = reports.map((one) => (isSeenEnd(one, request) ? { ...one, result: null } : one))
    let sent = fitting(brief, request.bytesMax)
    if (sent.some(mayBeEncrypted))
      sent = await Promise.all(sent.map((one) => queue.encryption.checkReport(one)))
    if (request.errors !== undefined && sent.some(({ state }) => state === 'failed'))
      sent = fitting(await withErrorDetails(queue.jobs, sent, request.errors), request.bytesMax)
    for (const { job_id: id, state } of sent) if (state === 'completed') queue.jobs.noteRead?.(id)
    return request.withCopies === true ? this.#withCopies(queue, sent, request.bytesMax) : sent
  }

  /** Like {@link now}, but a late key does not hold up the reports of other keys. */
  async #inTime(queue: Queue, { ids }: StatusRequest): Promise<JobReport[]> {
    const mayPass = ids.length > 1 && queue.encryption.cipher.readsPastLateKeys
    // Before a merge, the true state of a job decides which of its copies counts.
    if (!mayPass || (queue.moves !== undefined && this.#access.willMerge(queue.name)))
      return this.now(queue, ids)
    const reports = await this.now(queue, ids, () => {})
    if (reports.length === 0) return this.now(queue, ids)
    const byId = new Map(reports.map((report) => [report.job_id, report]))
    return ids.map((id) => byId.get(id) ?? lateReport(id))
  }

  async #withCopies(queue: Queue, reports: JobReport[], bytesMax: number): Promise<CopyReport[]> {
    const { moves, name } = queue
    if (moves === undefined) return reports
    if (!this.#access.willMerge(name)) return reports
    const copies = await moves.copiesOf(reports.map(({ job_id }) => job_id))
    const all = reports.map((report, at) => (copies[at] ? { ...report, copy: copies[at] } : report))
    return fitting(all, bytesMax)
  }

  /**
   * Returns the current report for each id. Rejects with `StorageError` if the storage fails.
   * @param onLate See {@link JobStore.reports}.
   */
  async now(queue: Queue, ids: readonly string[], onLate?: JobWatcher): Promise<JobReport[]> {
    let reports = await queue.jobs.reports(ids, onLate)
    const unknown = reports.filter(({ state }) => state === 'unknown').map(({ job_id }) => job_id)
    if (unknown.length === 0) return reports
    const asking = this.#access.jobsSetAside(queue.name, unknown)
    const aside = asking && (await asking)
    // A merge may have brought the jobs here while the other node was being asked.
    if (aside !== undefined) reports = await queue.jobs.reports(ids, onLate)
    // During a merge, an unknown job may be in transit between the two nodes.
    const isMerging = this.#access.isMerging(queue)
    return reports.map((report) =>
      report.state === 'unknown' && (isMerging || aside?.has(report.job_id))
        ? jobReport(report.job_id, 'waiting')
        : report,
    )
  }

  async #awaitChange(
    queue: Queue,
    request: StatusRequest,
    signal: AbortSignal,
  ): Promise<JobReport[]> {
    let changed = Promise.withResolvers<void>()
    let isOver = signal.aborted
    const end = (): void => {
      isOver = true
      changed.resolve()
    }
    /** Reports that the store passed to the watcher, which need not be read again. */
    const passed = new Map<string, JobReport>()
    const onReport: JobWatcher = (report) => {
      if (report !== undefined && !endsWait(report, request)) return
      if (report !== undefined) passed.set(report.job_id, report)
      changed.resolve()
    }
    const unwatch = queue.jobs.watch(request.ids, onReport)
    const cancelTimer = this.#timers.after(request.waitMs, end)
    signal.addEventListener('abort', end)
    const wantsChanges = Object.keys(request.versions).length > 0
    let known = wantsChanges ? undefined : queue.jobs.recentlyEnded?.(request.ids)
    try {
      while (!this.isStopping) {
        changed = Promise.withResolvers()
        const reports = known ?? (await this.now(queue, request.ids, onReport))
        known = undefined
        const isGone = this.#queues.get(queue.name) !== queue
        if (isGone && (this.isStopping || queue.moves?.isLeaving === true)) break
        if (isGone) return reports.map(withoutQueue)
        const awaited = reports.filter((report) => endsWait(report, request))
        if (awaited.length > 0 || isOver) return awaited
        await changed.promise
        if (queue.jobs.signals.outbox?.isInUse) passed.clear()
        if (passed.size > 0) return await this.#withEndTimes(queue, [...passed.values()], request)
      }
      return []
    } finally {
      unwatch()
      cancelTimer()
      signal.removeEventListener('abort', end)
    }
  }

  /**
   * The notice of a completion has no time, so its version differs from the stored one. A caller
   * that compares versions would take the two for different jobs.
   */
  async #withEndTimes(
    queue: Queue,
    passed: JobReport[],
    { versions }: StatusRequest,
  ): Promise<JobReport[]> {
    if (!passed.some((one) => one.state === 'completed' && Object.hasOwn(versions, one.job_id)))
      return passed
    const stored = await this.now(
      queue,
      passed.map(({ job_id }) => job_id),
    )
    return passed.map((one, at) => {
      const again = stored[at]
      return again?.state === 'completed' && again.result?.text === one.result?.text ? again : one
    })
  }
}

/** Whether a report ends the wait of a request. */
export function endsWait(report: JobReport, request: StatusRequest): boolean {
  const { job_id: id, state, version } = report
  if (!isOpenJob(state)) return !isSeenEnd(report, request)
  if (isLateReport(report)) return false
  return Object.hasOwn(request.versions, id) && request.versions[id] !== version
}

/** Whether the caller has seen this end of a job, and waits for the next job with its id. */
export function isSeenEnd(
  { job_id: id, version }: JobReport,
  { versions }: StatusRequest,
): boolean {
  return Object.hasOwn(versions, id) && versions[id] === PAST_VERSION + version
}

/** Returns as many of the first reports as fit in `bytesMax` bytes, but at least one. */
export function fitting(reports: CopyReport[], bytesMax: number): CopyReport[] {
  let bytes = 0
  const end = reports.findIndex((report) => {
    const { copy, error, error_details, progress, result, user_error, waits_for } = report
    bytes += REPORT_BYTES + Buffer.byteLength(encodeJson([error, progress, waits_for]))
    if (user_error !== undefined) bytes += Buffer.byteLength(encodeJson(user_error))
    if (error_details !== undefined) bytes += Buffer.byteLength(encodeJson(error_details))
    if (copy !== undefined) bytes += Buffer.byteLength(encodeJson(copy))
    bytes += Buffer.byteLength(result?.text ?? '')
    return bytes > bytesMax
  })
  return end === -1 ? reports : reports.slice(0, Math.max(1, end))
}

async function withErrorDetails(
  store: JobStore,
  given: readonly JobReport[],
  detail: ErrorDetail,
): Promise<JobReport[]> {
  const reports = [...given]
  const failed = given.entries().filter(([, { state }]) => state === 'failed')
  const read = async (): Promise<void> => {
    for (const [at, report] of failed)
      reports[at] = { ...report, ...(await failureOfJob(store, report.job_id, detail)) }
  }
  await Promise.all(Array.from({ length: ERROR_READS_MAX }, read))
  return reports
}

/** Returns what is stored about the failure of a job, besides the text of its error. */
export async function failureOfJob(
  store: JobStore,
  id: string,
  detail: ErrorDetail,
): Promise<Pick<JobReport, 'error_details' | 'trace_id' | 'user_error'>> {
  const job = await store.stored(id)
  const { error_details: thrown } = job === undefined ? {} : await errorDetailsOf(store, job)
  const message = messageForUsers(thrown)
  return {
    ...(thrown && detail === 'whole' && { error_details: withoutStacks(thrown) }),
    ...(message !== undefined && { user_error: message }),
    ...(job?.traceId && { trace_id: job.traceId }),
  }
}

/** The report of a job whose queue was deleted while a caller waited for it. */
function withoutQueue(report: JobReport): JobReport {
  if (report.state !== 'unknown' && !isOpenJob(report.state)) return report
  return jobReport(report.job_id, 'removed', { error: 'its queue was deleted' })
}
