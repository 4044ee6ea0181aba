/**
 * Releases jobs that wait for other jobs. The node that has a blocked job asks the queues of its
 * dependencies for their outcomes, as a sender would. The other queues need not know of it, so
 * there is nothing to hand over when either side restarts: the stored job says what to ask.
 *
 * Each step can be repeated. Nodes that share a queue all take them, and the queue accepts the
 * message once.
 */
import { backOff, type Env, type LogScope, LongPolls } from '../../../base/index.ts'
import {
  errorLine,
  isOpenJob,
  JOB_RESULT_CHARACTERS_MAX,
  type JobReference,
  type JobReport,
  RawJson,
} from '../../../wire/index.ts'
import type { Queue } from '../core/queue.ts'
import { QueueNotFoundError } from '../functions/queue-access.ts'
import { type BlockedJob, jobOptions, jobReport } from './job-store.ts'

/**
 * Waits for jobs of a queue, wherever it is.
 * @returns those that have ended.
 * @throws QueueNotFoundError, and whatever keeps the answer away
 */
export type AwaitJobs = (
  queue: string,
  ids: readonly string[],
  waitMs: number,
) => Promise<readonly JobReport[]>

/** For so long a queue that no node announces may be that of a node which restarts. */
const MISSING_MS_MAX = 10 * 60_000
/** Of the results that one job gets. */
const RESULTS_CHARACTERS_MAX = 4 * JOB_RESULT_CHARACTERS_MAX
/** Refusals of a queue that a later attempt would meet again. */
const LASTING_REFUSAL = /^(Message has more bytes|Duplicate message)/

/** A blocked job that this node follows. */
interface Followed {
  readonly queue: Queue
  readonly id: string
  /** Aborts when the job is no longer blocked, or its queue is gone. */
  readonly stopped: AbortController
  /** Dependencies that have not ended. */
  readonly open: Set<Dependency>
  /** Results that have come and are not stored yet, by place. */
  unsaved: Record<number, string>
  /** Why the job fails. */
  failure: string | undefined
  /** Wakes {@link JobDependencies.#advance}. */
  wake: () => void
}

interface Dependency extends JobReference {
  readonly job: Followed
  readonly place: number
}

/** The dependencies in one queue. */
interface Source {
  readonly polls: LongPolls<Dependency>
  /** Monotonic ms; undefined: the queue is known. */
  missingSinceMs: number | undefined
  /** The last question has failed, which is logged once. */
  isFailing: boolean
}

export class JobDependencies {
  readonly #env: Env
  readonly #log: LogScope
  readonly #awaitJobs: AwaitJobs
  /** By queue, then by id. */
  readonly #followed = new Map<Queue, Map<string, Followed>>()
  /** By name of the queue. */
  readonly #sources = new Map<string, Source>()

  constructor(env: Env, awaitJobs: AwaitJobs) {
    this.#env = env
    this.#log = env.log.scope('queue')
    this.#awaitJobs = awaitJobs
  }

  /** Follows the blocked jobs of a queue from now on. */
  add(queue: Queue): void {
    if (this.#followed.has(queue)) return
    this.#followed.set(queue, new Map())
    queue.jobs.followBlocked((id, isBlocked) => {
      if (isBlocked) this.#start(queue, id)
      else this.#stop(queue, id)
    })
  }

  remove(queue: Queue): void {
    for (const id of this.#followed.get(queue)?.keys() ?? []) this.#stop(queue, id)
    this.#followed.delete(queue)
  }

  close(): void {
    for (const queue of this.#followed.keys()) this.remove(queue)
  }

  #start(queue: Queue, id: string): void {
    const jobs = this.#followed.get(queue)
    if (jobs === undefined || jobs.has(id)) return
    const job: Followed = {
      queue,
      id,
      stopped: new AbortController(),
      open: new Set(),
      unsaved: {},
      failure: undefined,
      wake() {},
    }
    jobs.set(id, job)
    void this.#follow(job)
  }

  #stop(queue: Queue, id: string): void {
    const job = this.#followed.get(queue)?.get(id)
    if (job === undefined) return
    this.#followed.get(queue)?.delete(id)
    job.stopped.abort()
    for (const dependency of job.open) this.#close(dependency)
    job.wake()
  }

  /** Never rejects. */
  async #follow(job: Followed): Promise<void> {
    const { signal } = job.stopped
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        return await this.#advance(job)
      } catch (error) {
        if (failures === 1 && !signal.aborted)
          this.#log.warn(
            `job ${job.id} of queue ${job.queue.name} stays blocked, and is tried again: ${errorLine(error)}`,
          )
        await backOff(this.#env, failures, signal).catch(() => {})
      }
    }
  }

  /**
   * Takes a job from what is stored of it to its release or failure.
   * @throws what keeps it from that for now
   */
  async #advance(job: Followed): Promise<void> {
    const { id, queue, stopped } = job
    for (;;) {
      const stored = await queue.jobs.blockedJob(id)
      if (stored === undefined || stopped.signal.aborted) return
      const { unsaved } = job
      const results = { ...stored.results, ...unsaved }
      const failure = job.failure ?? sizeProblem(results)
      if (failure !== undefined) return queue.jobs.failBlocked(id, failure)
      if (Object.keys(results).length === stored.after.length)
        return this.#release(job, { ...stored, results })
      if (job.open.size === 0) this.#open(job, { ...stored, results })
      const woken = Promise.withResolvers<void>()
      job.wake = woken.resolve
      const saved = Object.keys(unsaved)
      if (saved.length > 0) await queue.jobs.saveResults(id, { ...unsaved })
      for (const place of saved) delete unsaved[Number(place)]
      await woken.promise
    }
  }

  async #release({ id, queue }: Followed, job: BlockedJob): Promise<void> {
    if (queue.moves?.isLeaving === true) throw new Error('its queue goes to another node')
    const results = job.after.map((_, place) => job.results[place] as string)
    const options = jobOptions(job.options, results)
    const payload = new RawJson(job.payload)
    const { repeatKey, topic } = job
    const sent = await queue.durably.send(topic, payload, 'at_least_once', options, id, repeatKey)
    const { error_message: refusal, message_id: sentId } = sent
    if (refusal === null && sentId === id) return queue.jobs.released(id)
    if (refusal !== null && !LASTING_REFUSAL.test(refusal)) throw new Error(refusal)
    // The queue has given the message another id, which no handle of the job has.
    if (refusal === null) await queue.jobs.cancel(sentId, 'its id was taken')
    const why = refusal ?? 'another message has its id'
    await queue.jobs.failBlocked(id, `its queue did not take it: ${why}`)
  }

  #open(job: Followed, { after, results }: BlockedJob): void {
    for (const [place, reference] of after.entries()) {
      if (results[place] !== undefined) continue
      const dependency = { ...reference, job, place }
      job.open.add(dependency)
      this.#sourceOf(reference.queue_name).polls.add(dependency)
    }
  }

  #close(dependency: Dependency): void {
    const polls = this.#sources.get(dependency.queue_name)?.polls
    dependency.job.open.delete(dependency)
    polls?.delete(dependency)
    if (polls?.size === 0) this.#sources.delete(dependency.queue_name)
  }

  #sourceOf(name: string): Source {
    const known = this.#sources.get(name)
    if (known !== undefined) return known
    const source: Source = {
      polls: new LongPolls(this.#env, async (dependencies, waitMs) => {
        const ids = [...new Set(dependencies.map(({ job_id }) => job_id))]
        const reports = await this.#ask(name, source, ids, waitMs)
        const byId = new Map(reports.map((report) => [report.job_id, report]))
        for (const dependency of dependencies) this.#note(dependency, byId.get(dependency.job_id))
      }),
      missingSinceMs: undefined,
      isFailing: false,
    }
    this.#sources.set(name, source)
    return source
  }

  async #ask(
    name: string,
    source: Source,
    ids: readonly string[],
    waitMs: number,
  ): Promise<readonly JobReport[]> {
    try {
      const reports = await this.#awaitJobs(name, ids, waitMs)
      source.missingSinceMs = undefined
      source.isFailing = false
      return reports
    } catch (error) {
      if (!source.isFailing && source.polls.size > 0)
        this.#log.warn(
          `blocked jobs cannot learn the outcomes of queue ${name}, which is tried again: ${errorLine(error)}`,
        )
      source.isFailing = true
      const nowMs = this.#env.clock.monotonic()
      const sinceMs = source.missingSinceMs ?? nowMs
      source.missingSinceMs = error instanceof QueueNotFoundError ? sinceMs : undefined
      if (source.missingSinceMs === undefined || nowMs - sinceMs < MISSING_MS_MAX) throw error
      return ids.map((id) => jobReport(id, 'unknown', { error: 'its queue does not exist' }))
    }
  }

  #note(dependency: Dependency, report: JobReport | undefined): void {
    const { job, place } = dependency
    if (report === undefined || isOpenJob(report.state) || !job.open.has(dependency)) return
    this.#close(dependency)
    if (report.result !== null) job.unsaved[place] = report.result.text
    else job.failure ??= dependencyFailure(dependency, report)
    job.wake()
  }
}

const ENDINGS: Partial<Record<JobReport['state'], string>> = {
  cancelled: 'was cancelled',
  removed: 'was removed',
  unknown: 'is unknown',
}

/** Why a job does not run, whose dependency ended without a result. */
function dependencyFailure(
  { job_id: id, queue_name: queue }: JobReference,
  { error, state }: JobReport,
): string {
  return `it waited for job ${id} of queue ${queue}, which ${ENDINGS[state] ?? state}: ${error}`
}

function sizeProblem(results: BlockedJob['results']): string | undefined {
  const characters = Object.values(results).reduce((sum, text) => sum + text.length, 0)
  return characters > RESULTS_CHARACTERS_MAX
    ? `the results of the jobs that it waited for have more than ${RESULTS_CHARACTERS_MAX} characters: return references to large data instead`
    : undefined
}
