/**
 * Releases jobs that wait for other jobs. The node that has a blocked job polls the queues of its
 * dependencies for their outcomes, just as a client would. Nothing must be handed over when either
 * side restarts, because the stored job lists what to poll. Holds keep those queues from pruning
 * the outcomes meanwhile (job-holds.ts).
 *
 * Every step is idempotent. Nodes that share a queue all perform the steps, and the queue accepts
 * the message only once.
 */

import {
  backOff,
  type Cancel,
  type Env,
  type LogScope,
  LongPolls,
} from '../../../core/base/index.ts'
import { encodeJson, errorLine, RawJson, type StoredError } from '../../../core/wire/index.ts'
import { JOB_PARTS, type JobPart, type NewJobSignal } from '../../storage/index.ts'
import {
  type DependencyFailurePolicy,
  isOpenJob,
  isRetryableJob,
  JOB_HEADER,
  JOB_RESULT_CHARACTERS_MAX,
  type JobReference,
  type JobReport,
} from '../../wire/index.ts'
import { relayTargetOf } from '../front/jobs/descendant-parts.ts'
import {
  dependencyPart,
  type InheritedError,
  inheritedErrorIn,
  outcomeIn,
  outcomeText,
  pagesOfParts,
  placeOf,
} from '../front/jobs/job-parts.ts'
import { type BlockedJob, jobOptions, jobReport } from '../front/jobs/job-store.ts'
import { isAccepted, type Signalled } from '../front/jobs/signal-store.ts'
import type { Queue } from '../front/queue.ts'
import { QueueNotFoundError } from '../registry/queue-access.ts'
import { type DependencySource, FailedParents } from './failed-parents.ts'
import type { JobHolds, Waiter } from './job-holds.ts'
import { keptRunsOf } from './job-inspection.ts'

/** How long a queue that no node announces is assumed to belong to a node that is restarting. */
export const MISSING_MS_MAX = 10 * 60_000
/** Results up to this total travel with the message. The consumer reads larger ones on demand. */
const HEADER_CHARACTERS_MAX = 4 * JOB_RESULT_CHARACTERS_MAX
/** The refusals that are permanent, so that a retry would not help. */
const LASTING_REFUSALS: readonly unknown[] = [
  'message_too_large',
  'duplicate_message',
  'queue_not_fair',
]
/** How often a job with the policy `wait` asks whether its failed dependency has been retried. */
const RECHECK_MS = 1_000

/** A blocked job that this node tracks. */
interface Followed {
  readonly queue: Queue
  readonly id: string
  /** Aborts when the job is no longer blocked, or its queue is gone. */
  readonly stopped: AbortController
  /** Dependencies that have not ended. */
  readonly open: Set<Dependency>
  /** Outcomes that have arrived but are not stored yet. */
  readonly unsaved: (JobPart & { readonly id: string })[]
  /** The holds that are not released yet, by their index in `after`. Undefined until known. */
  holds: { readonly repeatKey: string; readonly jobs: Map<number, JobReference> } | undefined
  policy: DependencyFailurePolicy
  /** Whether it is a relay that may signal its outcome without storing it. It tries that once. */
  mayRelayUnsaved: boolean
  /** Set once a dependency has failed in a way that fails this job. */
  failure: Failure | undefined
  /** Wakes {@link JobDependencies.#advance}. */
  wake: () => void
}

interface Failure {
  readonly reason: string
  readonly dependency: JobReference
  /** What the handler of the dependency, or of one further back, has thrown. */
  readonly thrown: StoredError | undefined
}

interface Dependency extends JobReference {
  readonly job: Followed
  readonly place: number
}

/** The dependencies in one queue. */
interface Source {
  readonly polls: LongPolls<Dependency>
  /**
   * When the queue was first found missing, in monotonic milliseconds. It is undefined while the
   * queue is known.
   */
  missingSinceMs: number | undefined
  /** Whether the latest poll failed. Only the first of consecutive failures is logged. */
  isFailing: boolean
}

export class JobDependencies {
  readonly #env: Env
  readonly #log: LogScope
  readonly #holds: JobHolds
  readonly #source: DependencySource
  readonly failedParents: FailedParents
  /** Failed dependencies whose retry a job is waiting for. */
  readonly #parked = new Set<Dependency>()
  #cancelRecheck: Cancel | undefined
  /** The tracked jobs, by queue and then by id. */
  readonly #followed = new Map<Queue, Map<string, Followed>>()
  /** The sources of dependencies, by queue name. */
  readonly #sources = new Map<string, Source>()

  constructor(env: Env, holds: JobHolds, source: DependencySource) {
    this.#env = env
    this.#log = env.log.scope('queue')
    this.#holds = holds
    this.#source = source
    this.failedParents = new FailedParents(env.timers, source)
  }

  /** Starts to track the blocked jobs of a queue. */
  add(queue: Queue): void {
    if (this.#followed.has(queue)) return
    this.#followed.set(queue, new Map())
    queue.jobs.followBlocked((id, isBlocked) => {
      if (isBlocked) this.#start(queue, id)
      else this.#stop(queue, id)
    })
    queue.jobs.followFailedParents(() => {
      if (this.#followed.has(queue)) this.failedParents.start(queue)
    })
  }

  remove(queue: Queue): void {
    for (const id of this.#followed.get(queue)?.keys() ?? []) this.#stop(queue, id)
    this.#followed.delete(queue)
    this.failedParents.stop(queue)
  }

  /**
   * Takes over the holds of a job that this node has just blocked. The job may end before its
   * dependencies have been read from the store, and may even have ended already.
   */
  takeHolds(queue: Queue, id: string, waiter: Waiter): void {
    const job = this.#followed.get(queue)?.get(id)
    if (job === undefined) {
      // A client tracks no queue, and leaves the holds to the nodes.
      if (this.#followed.has(queue) && queue.moves?.isLeaving !== true) this.#holds.release(waiter)
    } else if (job.holds?.repeatKey !== waiter.repeatKey) {
      // Another node may have ended an earlier job with this id, which this node still tracks.
      this.#releaseHolds(job, job.holds?.jobs.keys() ?? [])
      job.holds = holdsOf(waiter)
    }
  }

  /**
   * Releases a blocked job that has no dependencies, without tracking it. Returns false for any
   * other.
   */
  async releaseIfFree(queue: Queue, id: string): Promise<boolean> {
    const job = await queue.jobs.blockedJob(id)
    if (job?.after.length === 0) await this.#enqueue({ id, queue }, job)
    return !job?.after.length
  }

  close(): void {
    this.#cancelRecheck?.()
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
      unsaved: [],
      holds: undefined,
      policy: 'fail',
      mayRelayUnsaved: false,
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
    // A job that goes to another node still needs its holds.
    if (queue.moves?.isLeaving !== true) this.#releaseHolds(job, job.holds?.jobs.keys() ?? [])
    job.wake()
  }

  #releaseHolds({ holds }: Followed, places: Iterable<number>): void {
    if (holds === undefined) return
    const after: JobReference[] = []
    for (const place of places) {
      const dependency = holds.jobs.get(place)
      if (dependency !== undefined) after.push(dependency)
      holds.jobs.delete(place)
    }
    this.#holds.release({ after, repeatKey: holds.repeatKey })
  }

  /** Advances a job until it is no longer blocked, retrying after errors. It never rejects. */
  async #follow(job: Followed): Promise<void> {
    const { signal } = job.stopped
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        return await this.#advance(job)
      } catch (error) {
        if (failures === 1 && !signal.aborted)
          this.#log.warn(
            `job ${job.id} of queue ${job.queue.name} could not be released, and stays blocked until a retry succeeds: ${errorLine(error)}`,
          )
        await backOff(this.#env, failures, signal).catch(() => {})
      }
    }
  }

  /**
   * Takes a job from its stored state to its release or failure. Rejects if an error prevents that
   * for now.
   */
  async #advance(job: Followed): Promise<void> {
    const { open, queue, stopped, unsaved } = job
    if (open.size === 0 && job.failure === undefined) await this.#open(job)
    while (!stopped.signal.aborted) {
      if (unsaved.length > 0 && job.mayRelayUnsaved) {
        job.mayRelayUnsaved = false
        return this.#release(job)
      }
      if (unsaved.length > 0) {
        // Store the outcomes now, so that their queues need not keep them until the last dependency
        // has ended.
        const saved = [...unsaved]
        await queue.jobs.addParts(saved)
        unsaved.splice(0, saved.length)
        this.#releaseHolds(
          job,
          saved.map(({ name }) => placeOf(name)),
        )
      } else if (job.failure !== undefined) return this.#fail(job, job.failure)
      else if (open.size === 0) return this.#release(job)
      else await new Promise<void>((resolve) => Object.assign(job, { wake: resolve }))
    }
  }

  async #fail({ id, queue }: Followed, { dependency, reason, thrown }: Failure): Promise<void> {
    const value = thrown && JSON.stringify({ reason, error: thrown } satisfies InheritedError)
    const name = JOB_PARTS.inheritedError
    // PostgreSQL does not replace a part. An equal one is from another replica, and must stay.
    const [stored] = await queue.jobs.parts(id, name, '')
    // So must one about another dependency, unless this failure has an error to put in its place.
    if (stored && (value ? stored.value !== value : inheritedErrorIn(stored, reason)))
      await queue.jobs.removeParts([{ id, name }])
    if (value !== undefined) await queue.jobs.addParts([{ id, name, value }])
    await queue.jobs.failBlocked(id, reason, dependency)
  }

  async #release({ id, queue, stopped, unsaved }: Followed): Promise<void> {
    if (queue.moves?.isLeaving === true) throw new Error('its queue is moving to another node')
    const job = await queue.jobs.blockedJob(id)
    if (job === undefined) return
    const target = relayTargetOf(id, job)
    if (target !== undefined) return this.#relay(queue, id, target, unsaved[0])
    return this.#enqueue({ id, queue, stopped }, job)
  }

  async #enqueue(
    { id, queue, stopped }: Pick<Followed, 'id' | 'queue'> & Partial<Followed>,
    job: BlockedJob,
  ): Promise<void> {
    const { options, payload, repeatKey, topic } = job
    const send = (header: string) =>
      queue.enqueue({
        topic,
        payload: new RawJson(payload),
        options: jobOptions(options, header),
        id,
        repeatKey,
        isRelease: true,
      })
    const [header, fallback] = await headersOf(queue, id, job)
    let sent = await send(header)
    if (sent.error_code === 'message_too_large' && fallback !== undefined)
      sent = await send(fallback)
    const { error_code: code, error_message: refusal, message_id: sentId } = sent
    // A run that was held for a slot may be blocked again by now, on its way back into the queue.
    if (refusal === null && sentId === id)
      return stopped?.signal.aborted ? undefined : queue.jobs.released(id)
    if (refusal !== null && !LASTING_REFUSALS.includes(code)) throw new Error(refusal)
    // The queue gave the message a different id, which no handle of the job knows, so cancel it.
    if (refusal === null) await queue.jobs.cancel(sentId, 'its id was taken')
    const why = refusal ?? 'another message has its id'
    await queue.jobs.failBlocked(id, `its queue did not take it: ${why}`)
  }

  /** Signals the outcome of a blocked job's dependency to the job `target` of the same queue. */
  async #relay(queue: Queue, id: string, target: string, unsaved?: JobPart): Promise<void> {
    const { jobs } = queue
    const part = unsaved ?? (await jobs.parts(id, JOB_PARTS.dependency, ''))[0]
    if (part !== undefined) {
      const signal = { key: id, name: id, value: encodeJson(outcomeIn(part.value)) }
      const { outcome, state } = await signalOutcome(queue, target, signal)
      if (state === 'unknown' && this.#source.isDivided(queue))
        throw new Error(`run ${target} may still come from another queue of this name`)
      // The run would otherwise wait for this outcome for ever.
      if (outcome === 'full') await jobs.cancel(target, 'it has too many signals and jobs')
    }
    await jobs.steps.dropRelay(id)
  }

  /** Starts to wait for the dependencies whose outcomes the job has not stored. */
  async #open(job: Followed): Promise<void> {
    const { id, queue, stopped, unsaved } = job
    const stored = await queue.jobs.blockedJob(id)
    if (stored === undefined) return stopped.abort()
    job.holds ??= holdsOf(stored)
    const parts = await queue.jobs.partSizes(id, JOB_PARTS.dependency)
    if (stopped.signal.aborted) return
    const known = new Set([...parts, ...unsaved].map(({ name }) => placeOf(name)))
    this.#releaseHolds(
      job,
      parts.map(({ name }) => placeOf(name)),
    )
    job.policy = stored.onDependencyFailure ?? 'fail'
    job.mayRelayUnsaved =
      unsaved.length === 0 && stored.after.length === 1 && relayTargetOf(id, stored) !== undefined
    for (const [place, reference] of stored.after.entries()) {
      if (known.has(place)) continue
      const dependency = { ...reference, job, place }
      job.open.add(dependency)
      this.#sourceOf(reference.queue_name).polls.add(dependency)
    }
  }

  /**
   * Polls a failed dependency again after a delay. A long poll for an ended job would return
   * immediately.
   */
  #park(dependency: Dependency): void {
    this.#close(dependency)
    dependency.job.open.add(dependency)
    this.#parked.add(dependency)
    this.#cancelRecheck ??= this.#env.timers.after(RECHECK_MS, () => {
      this.#cancelRecheck = undefined
      for (const one of this.#parked) this.#sourceOf(one.queue_name).polls.add(one)
      this.#parked.clear()
    })
  }

  #close(dependency: Dependency): void {
    const polls = this.#sources.get(dependency.queue_name)?.polls
    dependency.job.open.delete(dependency)
    this.#parked.delete(dependency)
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
      const reports = await this.#source.awaitJobs(name, ids, waitMs)
      source.missingSinceMs = undefined
      source.isFailing = false
      return reports
    } catch (error) {
      if (!(error instanceof QueueNotFoundError)) source.missingSinceMs = undefined
      else if (await this.#isLost(name, source))
        return ids.map((id) => jobReport(id, 'unknown', { error: 'its queue does not exist' }))
      if (!source.isFailing && source.polls.size > 0)
        this.#log.warn(
          `blocked jobs could not read the outcomes of their dependencies in queue ${name}, and will retry: ${errorLine(error)}`,
        )
      source.isFailing = true
      throw error
    }
  }

  async #isLost(name: string, source: Source): Promise<boolean> {
    const nowMs = this.#env.clock.monotonic()
    source.missingSinceMs ??= nowMs
    return this.#source.isQueueLost?.(name) ?? nowMs - source.missingSinceMs >= MISSING_MS_MAX
  }

  #note(dependency: Dependency, report: JobReport | undefined): void {
    const { job, place } = dependency
    if (report?.unreadable !== undefined && job.open.has(dependency)) return this.#park(dependency)
    if (report === undefined || isOpenJob(report.state) || !job.open.has(dependency)) return
    if (job.policy === 'wait' && isRetryableJob(report.state)) return this.#park(dependency)
    this.#close(dependency)
    // The dependency may have been pruned after another node stored its outcome in the relay.
    if (report.state === 'unknown') job.mayRelayUnsaved = false
    if (report.result !== null || job.policy === 'run')
      job.unsaved.push({ id: job.id, name: dependencyPart(place), value: outcomeText(report) })
    else
      job.failure ??= {
        reason: dependencyFailure(dependency, report),
        dependency,
        thrown: report.error_details,
      }
    job.wake()
  }
}

/** The run of a relay may have been kept under another id. Any other run refuses its signal. */
async function signalOutcome(
  { config, jobs }: Queue,
  run: string,
  signal: NewJobSignal,
): Promise<Signalled> {
  const signalled = await jobs.signals.add(run, signal, 'node')
  if (signalled.outcome !== 'refused' || config.keep_failed_runs === undefined) return signalled
  for (const id of await keptRunsOf(jobs, run)) {
    const ofKept = await jobs.signals.add(id, signal, 'node')
    if (isAccepted(ofKept)) return ofKept
  }
  return signalled
}

function holdsOf({ after, repeatKey }: Waiter): Followed['holds'] {
  return { repeatKey, jobs: new Map(after.entries()) }
}

/** Returns the value of the job header, and a shorter one in case the message is too large. */
async function headersOf(
  { jobs }: Queue,
  id: string,
  { after, options }: BlockedJob,
): Promise<[header: string, fallback?: string]> {
  // A retried job that was stored without its dependencies has their results only in its message.
  if (after.length === 0) return [options.headers?.[JOB_HEADER] ?? '[]']
  const sizes = await jobs.partSizes(id, JOB_PARTS.dependency)
  const onDemand = JSON.stringify({ characters: sizes.reduce((sum, { size }) => sum + size, 0) })
  const results: string[] = []
  let characters = 0
  for await (const parts of pagesOfParts(jobs, id, JOB_PARTS.dependency)) {
    for (const { value } of parts) {
      results.push(outcomeIn(value).result?.text ?? 'null')
      characters += value.length
    }
    if (characters > HEADER_CHARACTERS_MAX) return [onDemand]
    if (results.length >= after.length) return [`[${results.join(',')}]`, onDemand]
  }
  throw new Error('the results of its dependencies are not stored')
}

const ENDINGS: Partial<Record<JobReport['state'], string>> = {
  cancelled: 'was cancelled',
  removed: 'was removed',
  unknown: 'is unknown',
}

/** Returns the error for a job whose dependency ended without a result. */
function dependencyFailure(
  { job_id: id, queue_name: queue }: JobReference,
  { error, state }: JobReport,
): string {
  return `it waited for job ${id} of queue ${queue}, which ${ENDINGS[state] ?? state}: ${error}`
}
