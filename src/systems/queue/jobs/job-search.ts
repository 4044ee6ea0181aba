/**
 * Finds jobs in the fabric. Mostly one queue has the name, and that is asked. Where there are
 * several, as with a queue for each machine or before a merge, a job may be in any of them: then
 * all are asked, and a job is unknown only if all have answered so.
 */
import { copiedText, type Env } from '../../../base/index.ts'
import { type Call, ownCall } from '../../../rpc/index.ts'
import {
  encodeJson,
  isOpenJob,
  type JobReport,
  type QueueEntry,
  RawJson,
  RPC_CODES,
  RpcError,
  scanArray,
  sliceAt,
} from '../../../wire/index.ts'
import type { Queue } from '../core/queue.ts'
import {
  type QueueAccess,
  QueueFunctionMissingError,
  QueueUnreachableError,
} from '../functions/queue-access.ts'
import type { NodeQueues } from '../local/node-queues.ts'
import { claimOf } from '../merging/ownership.ts'
import { queueOf } from '../remote/listing.ts'
import { endsWait, fitting, type JobReports, type StatusRequest } from './job-reports.ts'

const STATUS = 'queue_job_status'
/**
 * For one of several nodes to say whether it has a job. It may have failed without this node
 * knowing yet.
 */
const FIND_MS = 5_000
/**
 * Of several reports on a job, the highest counts. During a merge, a queue reports jobs that it
 * does not know as waiting.
 */
const WEIGHTS = { none: 0, unknown: 1, waiting: 2, open: 3, ended: 4 }

/** A queue of this node, or of another one. */
export type Holder = { readonly queue: Queue } | { readonly entry: QueueEntry }

interface Found {
  /** By id: the report of each job with the highest weight. */
  readonly jobs: ReadonlyMap<string, { readonly holder: Holder; readonly report: JobReport }>
  /** Why a holder has not answered; undefined: all have. */
  readonly failure: unknown
}

export class JobSearch {
  readonly #env: Env
  readonly #queues: NodeQueues
  readonly #access: QueueAccess
  readonly #reports: JobReports

  constructor(env: Env, queues: NodeQueues, access: QueueAccess, reports: JobReports) {
    this.#env = env
    this.#queues = queues
    this.#access = access
    this.#reports = reports
  }

  /**
   * @param isLocal only a queue of this node counts.
   * @throws QueueNotFoundError, QueueUnreachableError, and what a node answers
   */
  async status(
    name: string,
    isLocal: boolean,
    call: Call,
    request: StatusRequest,
  ): Promise<JobReport[]> {
    const holders = await this.#holders(name, isLocal, call, request)
    const reports = await this.#askAll(holders, call, request)
    if (isLocal || !reports.some(({ state }) => state === 'unknown')) return reports
    // A linked node may have a queue of the name that is not announced here yet.
    await this.#access.joined?.fabric.synced()
    const now = await this.#holders(name, isLocal, call, request)
    return now.length > holders.length ? this.#askAll(now, call, request) : reports
  }

  /** The queue that has a job; any of them if none has it. Throws as {@link status} does. */
  async holderOf(name: string, isLocal: boolean, call: Call, id: string): Promise<Holder> {
    const holders = await this.#holders(name, isLocal, call)
    if (holders.length === 1) return holders[0] as Holder
    const request = { ids: [id], waitMs: 0, versions: {}, bytesMax: 1 }
    const { failure, jobs } = await this.#find(holders, call, request, WEIGHTS.open)
    const found = jobs.get(id)
    if (found === undefined || (found.report.state === 'unknown' && failure !== undefined))
      throw failure
    return found.holder
  }

  /**
   * Calls the function of `call` at the node of a queue.
   * @throws QueueUnreachableError
   */
  askNode(entry: QueueEntry, call: Call, kwargs: Readonly<Record<string, unknown>>) {
    const { cluster_id: cluster, node_id: node, queue_name: name } = entry
    const away = this.#access.joined?.absent.lately(name).find((one) => one.entry.node_id === node)
    const problem = this.#access.problemOf(node) ?? away?.problem
    if (problem !== undefined) throw new QueueUnreachableError(name, node, problem)
    const all = { queue_name: name, ...kwargs, local_only: true }
    return this.#access.askNode(node, call, all, cluster)
  }

  /** One for each queue of the name, also for those whose node has just gone. Never empty. */
  async #holders(
    name: string,
    isLocal: boolean,
    call: Call,
    { skipsReplaced }: Pick<StatusRequest, 'skipsReplaced'> = {},
  ): Promise<Holder[]> {
    const access = this.#access
    // It may have been made a moment ago.
    if (!isLocal && this.#queues.get(name) === undefined && access.announced(name).length === 0)
      await access.joined?.synced(name)
    const queue = this.#queues.get(name)
    const absent = access.joined?.absent.lately(name) ?? []
    const entries = isLocal ? [] : [...access.announced(name), ...absent.map(({ entry }) => entry)]
    // Of the nodes that share a queue, one that can be reached stands for all.
    const others = [...Map.groupBy(entries, queueOf)]
      .filter(([identity]) => identity !== queue?.shared?.id)
      .map(([, all]) => all.find((one) => access.problemOf(one.node_id) === undefined) ?? all[0])
      .map((entry) => ({ entry: entry as QueueEntry }))
    const all: Holder[] = queue === undefined ? others : [{ queue }, ...others]
    if (all.length === 0) throw access.missing(name, undefined, call)
    if (skipsReplaced !== true) return all
    // A younger queue of the name serves while an older one is away only if it was forced.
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
    const awaited = request.waitMs === 0 ? reports : reports.filter((one) => endsWait(one, request))
    if (awaited.length > 0) return fitting(awaited, request.bytesMax)
    const waits = Map.groupBy(certain, ({ holder }) => holder)
    const over = new AbortController()
    const each = this.#subcall(call, AbortSignal.any([call.signal, over.signal]))
    try {
      const asked = [...waits].map(([holder, its]) =>
        this.#ask(holder, each, { ...request, ids: its.map(({ report }) => report.job_id) }),
      )
      // A job that has left its holder meanwhile is searched by the next call.
      return (await Promise.race(asked)).filter(({ state }) => state !== 'unknown')
    } finally {
      over.abort(new Error('another node has answered'))
    }
  }

  /**
   * Asks all holders how the jobs stand.
   * @param enough weight of a report after which the others need not be waited for
   */
  async #find(
    holders: readonly Holder[],
    call: Call,
    request: StatusRequest,
    enough: number,
  ): Promise<Found> {
    const jobs = new Map<string, { holder: Holder; report: JobReport }>()
    const failures: unknown[] = []
    const allFound = Promise.withResolvers<void>()
    const each = this.#subcall(call, call.signal, Math.min(call.remainingMs(), FIND_MS))
    let answeredByAll = request.ids.length
    const ask = async (holder: Holder): Promise<void> => {
      const reports = await this.#ask(holder, each, { ...request, waitMs: 0 })
      answeredByAll = Math.min(answeredByAll, reports.length)
      for (const report of reports)
        if (weightOf(report) > weightOf(jobs.get(report.job_id)?.report))
          jobs.set(report.job_id, { holder, report })
      if (request.ids.every((id) => weightOf(jobs.get(id)?.report) >= enough)) allFound.resolve()
    }
    const asked = holders.map((holder) => ask(holder).catch((error) => failures.push(error)))
    await Promise.race([allFound.promise, Promise.all(asked)])
    if (failures.length === holders.length) throw failures[0]
    // An answer that was too long has left out the last ones.
    for (const id of request.ids.slice(answeredByAll))
      if (jobs.get(id)?.report.state === 'unknown') jobs.delete(id)
    return { jobs, failure: failures.find(mayHideJobs) }
  }

  async #ask(holder: Holder, call: Call, request: StatusRequest): Promise<JobReport[]> {
    if ('queue' in holder) return this.#reports.status(holder.queue, request, call.signal)
    const { bytesMax, ids, versions, waitMs } = request
    const kwargs = { job_ids: ids, wait_seconds: waitMs / 1000, versions, max_bytes: bytesMax }
    const asked = call.fun === STATUS ? call : this.#subcall(call, call.signal)
    return reportsIn(encodeJson(await this.askNode(holder.entry, asked, kwargs)))
  }

  /** A question on behalf of the caller. */
  #subcall(call: Call, signal: AbortSignal, limitMs = call.remainingMs()): Call {
    return ownCall(this.#env, call.caller, STATUS, limitMs, signal)
  }
}

function weightOf(report: JobReport | undefined): number {
  if (report === undefined) return WEIGHTS.none
  const { state } = report
  if (state === 'unknown' || state === 'waiting') return WEIGHTS[state]
  return isOpenJob(state) ? WEIGHTS.open : WEIGHTS.ended
}

/**
 * False where the caller cannot have a job: on a node of a release without jobs, or one that
 * refuses its cluster.
 */
function mayHideJobs(error: unknown): boolean {
  if (error instanceof RpcError && error.rpcCode === RPC_CODES.forbidden) return false
  return !(error instanceof QueueFunctionMissingError)
}

/** Reads an answer of another node. Results stay text, so that their numbers pass unchanged. */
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
