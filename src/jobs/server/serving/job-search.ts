/**
 * Finds jobs in the fabric. Usually only one queue has the given name, and that queue is asked.
 * There can be several, for example with one queue per machine or before a merge. A job may then be
 * in any of them, so all are asked, and a job is unknown only if all of them say so.
 */

import { type Cancel, copiedText, type Env } from '../../../core/base/index.ts'
import { type Call, knownUser, ownCall } from '../../../core/rpc/index.ts'
import {
  answeredError,
  encodeJson,
  type QueueEntry,
  RawJson,
  RPC_CODES,
  RpcError,
  remoteFailure,
  scanArray,
  sliceAt,
} from '../../../core/wire/index.ts'
import { type JobReport, PAST_VERSION, type QueueOperationName } from '../../wire/index.ts'
import { jobReport } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import type { JobAddress, JobFinder } from '../jobs/job-finder.ts'
import {
  type CopyReport,
  endsWait,
  fitting,
  isSeenEnd,
  type JobReports,
  type StatusRequest,
} from '../jobs/job-reports.ts'
import { QueueUnreachableError } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { queueOf } from '../remote/listing.ts'
import { type Announced, claimOf, willMerge } from '../remote/merging/ownership.ts'
import { type FabricAccess, QueueFunctionMissingError } from './fabric-access.ts'
import {
  type Answer,
  type Counting,
  counting,
  mayBeRetried,
  WEIGHTS,
  weightOf,
} from './report-weights.ts'

const STATUS = 'queue_job_status'
/**
 * The timeout for each of several nodes to say whether it has a job. A node may have failed without
 * this node knowing yet.
 */
const FIND_MS = 5_000
/** How long the other queue of a merge may take to say that it has a newer copy of a job. */
const OTHER_COPY_MS = 500
/** These changes must outlast a merge, whichever copy of their job it keeps. */
const FOR_ALL_COPIES: ReadonlySet<string> = new Set([
  'queue_job_cancel',
  'queue_job_request',
  'queue_job_signal',
] satisfies QueueOperationName[])

/** A queue that may have a job, on this node or on another one. */
type Holder = { readonly queue: Queue } | { readonly entry: QueueEntry }

interface HolderAnswer extends Answer {
  readonly holder: Holder
}

interface Found {
  /** The answer that counts for each job, by id. */
  readonly jobs: ReadonlyMap<string, Counting<HolderAnswer>>
  /** The error of a holder that did not answer, or undefined if all of them answered. */
  readonly failure: unknown
}

export class JobSearch implements JobFinder {
  readonly #env: Env
  readonly #queues: QueueRegistry
  readonly #access: FabricAccess
  readonly #reports: JobReports

  constructor(env: Env, queues: QueueRegistry, access: FabricAccess, reports: JobReports) {
    this.#env = env
    this.#queues = queues
    this.#access = access
    this.#reports = reports
  }

  /**
   * Reports the status of jobs, wherever they are. Errors from other nodes are passed on.
   * @param isLocal If true, only a queue on this node is considered.
   * @throws {QueueNotFoundError} If no node has the queue.
   * @throws {QueueUnreachableError} If the queue's node cannot be reached.
   */
  async status(
    name: string,
    isLocal: boolean,
    call: Call,
    request: StatusRequest,
  ): Promise<JobReport[]> {
    const holders = await this.#holders(name, isLocal, call, request)
    // The node that asks for this queue alone may be comparing it with others.
    if (isLocal)
      return this.#askAll(holders, call, { ...request, withCopies: request.waitMs === 0 })
    const reports = (await this.#askAll(holders, call, request)).map(withoutCopy)
    if (!reports.some(({ state }) => state === 'unknown')) return reports
    // A linked node may have a queue with this name whose announcement has not arrived yet.
    await this.#access.joined?.fabric.synced()
    const now = await this.#holders(name, isLocal, call, request)
    if (now.length <= holders.length) return reports
    return (await this.#askAll(now, call, request)).map(withoutCopy)
  }

  async at(
    { job_id: id, local_only: isLocal, queue_name: queueName }: JobAddress,
    call: Call,
    kwargs: Readonly<Record<string, unknown>>,
    run: (queue: Queue) => Promise<unknown>,
  ): Promise<unknown> {
    const { holder, rivals } = await this.#holderOf(queueName, isLocal, call, id)
    const ask = (one: Holder): Promise<unknown> =>
      'queue' in one ? run(one.queue) : this.#askNode(one.entry, call, { job_id: id, ...kwargs })
    if (FOR_ALL_COPIES.has(call.fun)) for (const rival of rivals) await ask(rival)
    return ask(holder)
  }

  /**
   * Returns the queue that has a job, or any of the queues if none has it. It throws in the same
   * cases as {@link status}.
   * @returns Also the queues of {@link Counting.rivals}.
   */
  async #holderOf(
    name: string,
    isLocal: boolean,
    call: Call,
    id: string,
  ): Promise<{ readonly holder: Holder; readonly rivals: readonly Holder[] }> {
    const holders = await this.#holders(name, isLocal, call)
    if (holders.length === 1) return { holder: holders[0] as Holder, rivals: [] }
    const request = { ids: [id], waitMs: 0, versions: {}, bytesMax: 1 }
    const { failure, jobs } = await this.#find(holders, call, request, WEIGHTS.open)
    const found = jobs.get(id)
    if (found === undefined || (found.report.state === 'unknown' && failure !== undefined))
      throw failure
    return { holder: found.holder, rivals: (found.rivals ?? []).map(({ holder }) => holder) }
  }

  /**
   * Makes a change in every queue of this name. It rejects with the first failure that is worth a
   * retry, after all queues have answered.
   * @param run Makes the change on this node. Other nodes get `call` with `kwargs`.
   */
  async changeAll(
    name: string,
    call: Call,
    kwargs: Readonly<Record<string, unknown>>,
    run: (queue: Queue) => Promise<void>,
  ): Promise<void> {
    const holders = await this.#holders(name, false, call, { skipsReplaced: true })
    const changes = holders.map(async (holder) =>
      'queue' in holder ? run(holder.queue) : this.#askNode(holder.entry, call, kwargs),
    )
    for (const change of await Promise.allSettled(changes))
      if (change.status === 'rejected' && mayHideJobs(change.reason)) throw change.reason
  }

  /**
   * Forwards `call` to the node that has a queue.
   * @throws {QueueUnreachableError} If that node cannot be reached.
   */
  #askNode(entry: QueueEntry, call: Call, kwargs: Readonly<Record<string, unknown>>) {
    const { cluster_id: cluster, node_id: node, queue_name: name } = entry
    const away = this.#access.joined?.absent.lately(name).find((one) => one.entry.node_id === node)
    const problem = this.#access.problemOf(node) ?? away?.problem
    if (problem !== undefined) throw new QueueUnreachableError(name, node, problem)
    const all = { queue_name: name, ...kwargs, local_only: true }
    return this.#access.askNode(node, call, all, cluster)
  }

  /**
   * Returns a holder for each queue with this name, including those whose node has recently become
   * unreachable. The list is never empty.
   */
  async #holders(
    name: string,
    isLocal: boolean,
    call: Call,
    { skipsReplaced }: Pick<StatusRequest, 'skipsReplaced'> = {},
  ): Promise<Holder[]> {
    const access = this.#access
    // The queue may have been created a moment ago, so wait for the catalog to catch up.
    if (!isLocal && this.#queues.get(name) === undefined && access.announced(name).length === 0)
      await access.joined?.synced(name)
    const queue = this.#queues.get(name)
    const absent = access.joined?.absent.lately(name) ?? []
    const entries = isLocal ? [] : [...access.announced(name), ...absent.map(({ entry }) => entry)]
    // If several nodes share a queue, one reachable node represents them all.
    const others = [...Map.groupBy(entries, queueOf)]
      .filter(([identity]) => identity !== queue?.shared?.id)
      .map(([, all]) => all.find((one) => access.problemOf(one.node_id) === undefined) ?? all[0])
      .map((entry) => ({ entry: entry as QueueEntry }))
    const all: Holder[] = queue === undefined ? others : [{ queue }, ...others]
    if (all.length === 0) throw access.missing(name, undefined, call)
    if (skipsReplaced !== true) return all
    // A newer queue with this name is active while an older one is unreachable only if its creation
    // was forced.
    const isAway = (entry: QueueEntry): boolean =>
      access.problemOf(entry.node_id) !== undefined || absent.some((one) => one.entry === entry)
    const claims = [access.claimId(name), ...entries.filter((one) => !isAway(one)).map(claimOf)]
    const isReplaced = (entry: QueueEntry): boolean =>
      isAway(entry) && claims.some((claim = '') => claim > (claimOf(entry) ?? claim))
    return all.filter((one) => 'queue' in one || !isReplaced(one.entry))
  }

  async #askAll(
    holders: readonly Holder[],
    call: Call,
    request: StatusRequest,
  ): Promise<JobReport[]> {
    if (holders.length === 1) return this.#ask(holders[0] as Holder, call, request)
    const { failure, jobs } = await this.#find(holders, call, request, WEIGHTS.waiting)
    const all = [...jobs.values()]
    const certain = all.filter(({ report }) => failure === undefined || report.state !== 'unknown')
    if (certain.length < (request.waitMs === 0 ? all.length : 1)) throw failure
    const reports = certain.map(({ report }) => report)
    // The next job of an id may begin in any of the queues, so its caller has to ask again later.
    const isAwaited = (one: JobReport): boolean => endsWait(one, request) || isSeenEnd(one, request)
    const awaited = request.waitMs === 0 ? reports : reports.filter(isAwaited)
    if (awaited.length > 0) return fitting(awaited, request.bytesMax)
    const waits = Map.groupBy(certain, ({ holder }) => holder)
    const over = new AbortController()
    const each = this.#subcall(call, AbortSignal.any([call.signal, over.signal]))
    try {
      const asked = [...waits].map(([holder, its]) =>
        this.#ask(holder, each, { ...request, ids: its.map(({ report }) => report.job_id) }),
      )
      // If a job has left its holder in the meantime, the next call searches for it again.
      return (await Promise.race(asked)).filter(({ state }) => state !== 'unknown')
    } finally {
      over.abort(new Error('another node has answered'))
    }
  }

  /**
   * Asks all holders for the status of the jobs.
   * @param enough Once every job has a report of this weight, the remaining holders are not
   *   awaited. A queue that is merged gets a moment more, because it may have a newer copy.
   */
  async #find(
    holders: readonly Holder[],
    call: Call,
    request: StatusRequest,
    enough: number,
  ): Promise<Found> {
    const jobs = new Map<string, Counting<HolderAnswer>>()
    const claimOfHolder = (holder: Holder): Announced =>
      'queue' in holder ? this.#access.ownClaim(holder.queue.name) : holder.entry
    const withCopies = willMerge(holders.map(claimOfHolder))
    const failures: unknown[] = []
    const allFound = Promise.withResolvers<void>()
    const each = this.#subcall(call, call.signal, Math.min(call.remainingMs(), FIND_MS))
    const answering = new Set<string>()
    const isEnough = (found: HolderAnswer | undefined): boolean =>
      found !== undefined && weightOf(found.report) >= enough && !mayBeRetried(found, answering)
    let cancelWait: Cancel | undefined
    let answeredByAll = request.ids.length
    const ask = async (holder: Holder): Promise<void> => {
      const reports = await this.#ask(holder, each, { ...request, waitMs: 0, withCopies })
      const queue = claimOfHolder(holder)
      answering.add(queue.node_id)
      answeredByAll = Math.min(answeredByAll, reports.length)
      for (const report of reports)
        jobs.set(report.job_id, counting({ holder, queue, report }, jobs.get(report.job_id)))
      if (!request.ids.every((id) => isEnough(jobs.get(id)))) return
      if (withCopies) cancelWait ??= this.#env.timers.after(OTHER_COPY_MS, allFound.resolve)
      else allFound.resolve()
    }
    const asked = holders.map((holder) => ask(holder).catch((error) => failures.push(error)))
    await Promise.race([allFound.promise, Promise.all(asked)])
    cancelWait?.()
    if (failures.length === holders.length) throw failures[0]
    // A reply that hit its size limit omitted the last jobs, so those cannot be reported as
    // unknown, or from a copy that may be stale.
    for (const id of request.ids.slice(answeredByAll))
      if (withCopies || jobs.get(id)?.report.state === 'unknown') jobs.delete(id)
    const failure = failures.find(mayHideJobs)
    // The callers pass the failure on in place of an unknown job.
    if (failure !== undefined)
      for (const [id, found] of jobs)
        if (mayBeRetried(found, answering))
          jobs.set(id, { ...found, report: jobReport(id, 'unknown') })
    return { jobs, failure }
  }

  async #ask(holder: Holder, call: Call, request: StatusRequest): Promise<JobReport[]> {
    if ('queue' in holder) {
      const errors = knownUser(call.caller) === undefined ? 'whole' : 'forUsers'
      return this.#reports.status(holder.queue, { ...request, errors }, call.signal)
    }
    const { bytesMax, ids, waitMs } = request
    const versions = versionsToSend(request)
    const kwargs = { job_ids: ids, wait_seconds: waitMs / 1000, versions, max_bytes: bytesMax }
    const asked = call.fun === STATUS ? call : this.#subcall(call, call.signal)
    return reportsIn(encodeJson(await this.#askNode(holder.entry, asked, kwargs)))
  }

  /** Creates a status call on behalf of the original caller. */
  #subcall(call: Call, signal: AbortSignal, limitMs = call.remainingMs()): Call {
    return ownCall(this.#env, call.caller, STATUS, limitMs, signal)
  }
}

/**
 * Without a wait, only the versions of seen ends matter to the other node. A node of 0.8.0
 * reports a late encryption key only if it gets none.
 */
function versionsToSend({ versions, waitMs }: StatusRequest): StatusRequest['versions'] | null {
  const isEnd = (version: unknown) => String(version).startsWith(PAST_VERSION)
  return waitMs > 0 || Object.values(versions).some(isEnd) ? versions : null
}

function withoutCopy(report: CopyReport): JobReport {
  if (report.copy === undefined) return report
  const { copy: _, ...rest } = report
  return rest
}

/**
 * Whether a holder that failed may have the caller's jobs. It cannot if it is a Python node, or if
 * it refuses the caller's cluster.
 */
function mayHideJobs(error: unknown): boolean {
  if (error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden) return false
  return !(error instanceof QueueFunctionMissingError)
}

/**
 * Parses the reply of another node. Results stay as JSON text, so that their numbers are passed on
 * unchanged.
 * @throws {RpcError} If the reply is the error of that node, which arrives as a value.
 */
function reportsIn(text: string): JobReport[] {
  const failure = text.startsWith('{') ? remoteFailure(JSON.parse(text)) : undefined
  if (failure !== undefined) throw answeredError(failure)
  const reports: JobReport[] = []
  scanArray(text, 0, (start, end) => {
    const one = text.slice(start, end)
    const report = JSON.parse(one) as JobReport
    const result = copiedText(sliceAt(one, ['result']) ?? 'null')
    reports.push({ ...report, result: report.state === 'completed' ? new RawJson(result) : null })
  })
  return reports
}
