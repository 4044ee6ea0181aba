/**
 * Watches jobs for a client or a consumer. All watched jobs of a queue share a few long polls of
 * `queue_job_status`.
 */

import { type Cancel, isTransientError, type LiteEnv, LongPolls } from '../../core/base/index.ts'
import {
  CommandNotFoundError,
  OperationRefusedError,
  TooManyPendingError,
} from '../../core/client/errors.ts'
import {
  copyValue,
  MISSING_FUNCTION_TEXT,
  RPC_CODES,
  RpcError,
  thrownClassOf,
} from '../../core/wire/browser.ts'
import { isOpenJob, type JobReport, PAST_VERSION } from '../wire/browser.ts'
import type { JobId } from './job-api.ts'

export type CallForJobs<More = unknown> = (
  options: More & {
    readonly kwargs: Readonly<Record<string, unknown>>
    readonly timeoutMs?: number
    readonly idempotent?: boolean
  },
  fun: string,
) => Promise<unknown>

export interface JobListener {
  /**
   * Whether the listener gets every report. If false, it gets only the final one, when the job
   * ends.
   */
  readonly wantsChanges: boolean
  /**
   * Whether the job is known to have existed. If so, a "command not found" error only means that
   * the queue's node is unreachable, and the wait continues.
   */
  readonly wasSeen: boolean
  /**
   * Whether the listener stays when the job has ended or is unknown, for the next job of its id.
   */
  readonly pastEnd?: boolean | undefined
  onReport(report: JobReport<unknown>): void
  /** Called when the job cannot be watched any longer. */
  onError(error: unknown): void
}

interface Follower {
  readonly id: string
  readonly listener: JobListener
  wasSeen: boolean
  /** The version of the last report, or an empty string if there has been none. */
  version: string
}

/**
 * The timeout of each poll. Besides the poll's own wait, it allows for the 20 s that a node waits
 * for a queue that it does not know.
 */
export const POLL_TIMEOUT_MS = 35_000
/** A job for whose successor no node can wait is polled at this interval. */
const PAUSE_MS = 5_000

export class JobFollowers {
  readonly #env: Pick<LiteEnv, 'log' | 'random' | 'timers'>
  readonly #call: CallForJobs<{ readonly timeoutMs: number }>
  /** The long polls by queue name. A queue has an entry as long as one of its jobs is watched. */
  readonly #polls = new Map<string, LongPolls<Follower>>()
  /** The followers that are left out of the polls until the pause ends, each with its queue. */
  readonly #paused = new Map<Follower, string>()
  #cancelPause: Cancel | undefined
  /** Whether the last poll failed on a node. A run of such failures is logged only once. */
  #isFailing = false

  constructor(
    env: Pick<LiteEnv, 'log' | 'random' | 'timers'>,
    call: CallForJobs<{ readonly timeoutMs: number }>,
  ) {
    this.#env = env
    this.#call = call
  }

  /**
   * Watches a job until `listener.onError` is called or, without `pastEnd`, until the job ends.
   * @returns A function that stops watching earlier.
   */
  follow({ id, queue }: JobId, listener: JobListener): Cancel {
    const follower = { id, listener, wasSeen: listener.wasSeen, version: '' }
    this.#add(queue, follower)
    return () => {
      this.#remove(queue, follower)
      if (this.#paused.delete(follower) && this.#paused.size === 0) this.#cancelPause?.()
    }
  }

  #add(queue: string, follower: Follower): void {
    const polls =
      this.#polls.get(queue) ??
      new LongPolls<Follower>(this.#env, (followers, waitMs) =>
        this.#poll(queue, followers, waitMs),
      )
    this.#polls.set(queue, polls)
    polls.add(follower)
  }

  /**
   * A node answers immediately if the job is hidden from the user, or if several queues have its
   * name. The other jobs then go on in a poll that waits.
   */
  #pause(queue: string, follower: Follower): void {
    if (!this.#remove(queue, follower) || this.#paused.set(follower, queue).size > 1) return
    this.#cancelPause = this.#env.timers.after(PAUSE_MS, () => {
      for (const [paused, itsQueue] of this.#paused) this.#add(itsQueue, paused)
      this.#paused.clear()
    })
  }

  /** @returns False if the follower had already been removed. */
  #remove(queue: string, follower: Follower): boolean {
    const polls = this.#polls.get(queue)
    if (polls?.has(follower) !== true) return false
    polls.delete(follower)
    if (polls.size === 0) this.#polls.delete(queue)
    return true
  }

  async #poll(queue: string, followers: readonly Follower[], waitMs: number): Promise<void> {
    const kwargs = {
      queue_name: queue,
      job_ids: [...new Set(followers.map(({ id }) => id))],
      wait_seconds: waitMs / 1000,
      versions: versionsOf(followers),
    }
    try {
      const options = { kwargs, timeoutMs: POLL_TIMEOUT_MS, idempotent: true }
      const reports = (await this.#call(options, 'queue_job_status')) as JobReport<unknown>[]
      this.#isFailing = false
      const byId = new Map(reports.map((report) => [report.job_id, report]))
      const isShared = kwargs.job_ids.length < followers.length
      for (const follower of followers) {
        // Callers that wait for the same job must not see each other's changes to its result.
        const report = byId.get(follower.id)
        if (follower.version !== PAST_VERSION + report?.version)
          this.#deliverReport(queue, follower, isShared ? copyValue(report) : report)
        else if (kwargs.versions[follower.id] !== '') this.#pause(queue, follower)
      }
    } catch (error) {
      for (const follower of followers)
        if (!isRetryable(error, follower.wasSeen) && this.#remove(queue, follower))
          follower.listener.onError(error)
      if (error instanceof RpcError && this.#polls.has(queue)) this.#warn(queue, error)
      throw error
    }
  }

  #warn(queue: string, { message }: RpcError): void {
    if (!this.#isFailing)
      this.#env.log
        .scope('client.api')
        .warn(`jobs of queue ${queue} could not be polled, and the client will retry: ${message}`)
    this.#isFailing = true
  }

  #deliverReport(queue: string, follower: Follower, report: JobReport<unknown> | undefined): void {
    if (report === undefined || this.#polls.get(queue)?.has(follower) !== true) return
    const { listener } = follower
    if (report.unreadable && this.#remove(queue, follower))
      return listener.onError(new OperationRefusedError(report.unreadable))
    const isOpen = isOpenJob(report.state)
    follower.wasSeen = true
    follower.version = isOpen ? report.version : PAST_VERSION + report.version
    if (!isOpen && !listener.pastEnd) this.#remove(queue, follower)
    if (!isOpen || listener.wantsChanges) listener.onReport(report)
  }
}

/**
 * Returns the version of each job that its followers have seen. An empty version never matches the
 * queue's, so the queue then answers immediately.
 */
function versionsOf(followers: readonly Follower[]): Record<string, string> {
  const versions = new Map<string, string>()
  for (const { id, listener, version, wasSeen } of followers)
    if (listener.wantsChanges || !wasSeen)
      versions.set(id, (versions.get(id) ?? version) === version ? version : '')
  // A follower that only waits for the end needs it even if another one has seen it.
  if (versions.size > 0)
    for (const { id, listener } of followers)
      if (!listener.pastEnd && versions.get(id)?.startsWith(PAST_VERSION)) versions.set(id, '')
  return Object.fromEntries(versions)
}

/**
 * Returns whether a failed poll should be retried. A poll fails on the node while the queue's own
 * node or its database is unreachable.
 */
export function isRetryable(error: unknown, wasSeen: boolean): boolean {
  if (error instanceof RpcError && error.rpcCode === RPC_CODES.executionFailed)
    return (wasSeen || !lacksJobs(error)) && thrownClassOf(error) !== 'EncryptionError'
  return error instanceof TooManyPendingError || isTransientError(error, wasSeen)
}

/**
 * Returns whether a job request failed because no node has queues, or because the queue is on a
 * Python node, which has no jobs.
 */
function lacksJobs(error: unknown): boolean {
  if (error instanceof CommandNotFoundError) return true
  if (!(error instanceof RpcError)) return false
  const named = (error.explanation as { readonly missing_function?: unknown } | null)
    ?.missing_function
  // The `explanation` of an error does not survive a hop between nodes, but its message does.
  return String(named ?? MISSING_FUNCTION_TEXT.read(error.message)).startsWith('queue_job_')
}
