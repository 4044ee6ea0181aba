/** The steps of an erasure in one queue. They run on the queue's node, and each can be repeated. */

import type { Env } from '../../../core/base/index.ts'
import type { JobScan } from '../../storage/index.ts'
import {
  hasTags,
  isOpenJob,
  JOB_RELAY_PREFIX,
  type JobState,
  type Tags,
  tagsIn,
} from '../../wire/index.ts'
import type { JobInstance, SeenSchedule, TagSelection } from '../front/erasure-store.ts'
import type { Queue } from '../front/queue.ts'
import { scheduledMsOf } from '../front/ticks.ts'
import { cancelJob } from '../jobs/cancel-job.ts'
import { LATEST, STORED_STATES } from '../jobs/job-inspection.ts'
import type { NodeOutputs } from '../output/node-outputs.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import type { ErasureHost } from './erasure-host.ts'
import { ERASURE_REASON, failedLetters } from './failures.ts'
import { type Candidate, inspectJob } from './inspect-job.ts'

const UNSCHEDULE_TRIES = 10
const FOUND_AT_ONCE = 1_000
const REWRITES_KEPT = 1_000

export type StepName = Exclude<keyof ErasureSteps, 'run'>
export type StepInput<Name extends StepName> = Parameters<ErasureSteps[Name]>[1]
export type StepOutput<Name extends StepName> = Awaited<ReturnType<ErasureSteps[Name]>>

interface Rewrite {
  readonly done: Promise<void>
  /** The attempt in which it has failed. */
  failedIn?: number
}

interface RewriteRequest {
  readonly attempt: number
  readonly key: string
  readonly waitMs: number
}

interface Instances {
  readonly instances: readonly JobInstance[]
}

export class ErasureSteps {
  readonly #env: Env
  readonly #access: QueueAccess
  readonly #queues: QueueRegistry
  readonly #outputs: NodeOutputs
  readonly #host: ErasureHost
  readonly #rewrites = new Map<string, Rewrite>()

  constructor(
    env: Env,
    access: QueueAccess,
    queues: QueueRegistry,
    outputs: NodeOutputs,
    host: ErasureHost,
  ) {
    this.#env = env
    this.#access = access
    this.#queues = queues
    this.#outputs = outputs
    this.#host = host
  }

  async run(queue: Queue, name: string, input: object): Promise<unknown> {
    if (name === 'run' || !Object.hasOwn(ErasureSteps.prototype, name))
      throw new Error(`its node does not know the step '${name}' of an erasure; upgrade that node`)
    this.#checkStays(queue)
    const output = await this[name as StepName](queue, input as never)
    this.#checkStays(queue)
    return output
  }

  /** Data that moves could pass from a queue that is yet to be searched to one that has been. */
  #checkStays(queue: Queue): void {
    if (this.#access.isMerging(queue)) throw new Error('it is being merged')
    if (this.#queues.get(queue.name) !== queue) throw new Error('it has just been moved or closed')
  }

  /** Removes the schedules with these tags, and returns their number. */
  async unschedule(queue: Queue, selection: TagSelection) {
    const { isDryRun, tags, untilMs } = selection
    if (isDryRun) return (await this.#schedulesIn(queue, selection)).length
    // Like a schedule, a committed start would add a run after the search for runs.
    await queue.erasure.jobs.signals.outbox?.dropTagged(tags, untilMs)
    let removed = 0
    for (let tries = 0; tries < UNSCHEDULE_TRIES; tries++) {
      const meant = await this.#schedulesIn(queue, selection)
      if (meant.length === 0) return removed
      for (const one of meant)
        if (await this.#queues.unschedule(queue.name, one.name, one)) removed++
    }
    throw new Error('a schedule with these tags keeps being set again; stop its sender')
  }

  async #schedulesIn(queue: Queue, { tags, untilMs }: TagSelection): Promise<SeenSchedule[]> {
    const all = await (queue.erasure.schedules?.() ?? this.#ownSchedules(queue))
    return all.filter(
      ({ options }) =>
        hasTags(tagsIn(options.headers ?? undefined), tags) &&
        (scheduledMsOf(options) ?? 0) <= untilMs,
    )
  }

  /**
   * Returns a page of the jobs with these tags, and the position of the next page. The first page
   * also has the errors of the dead letters, unless an older node answers.
   */
  async find(
    queue: Queue,
    { before = LATEST, tags }: { tags: Tags; before?: JobScan['before'] | undefined },
  ) {
    const page = await queue.erasure.jobs.scan({
      tags,
      before,
      states: STORED_STATES,
      sinceMs: 0,
      max: FOUND_AT_ONCE,
    })
    const last = page[FOUND_AT_ONCE - 1]
    return {
      ids: page.filter((job) => hasTags(job.tags, tags)).map(({ id }) => id),
      letters: before === LATEST ? await failedLetters(queue, tags) : undefined,
      next: last === undefined ? null : { id: last.id, submittedMs: last.submittedMs },
    }
  }

  /** Returns whether any work has these tags. Another cluster may ask this, and nothing else. */
  async holds(queue: Queue, { tags }: { tags: Tags }) {
    const selection = { tags, untilMs: Number.MAX_SAFE_INTEGER, isDryRun: true }
    const { deadLetters, messages } = await queue.erasure.eraseMessages(selection)
    if (messages + deadLetters + (await this.unschedule(queue, selection)) > 0) return true
    return (await this.find(queue, { tags })).ids.length > 0
  }

  /** See `ErasureStore.fence`. */
  async fence({ erasure }: Queue, { names }: { names: readonly string[] }) {
    await erasure.fence(names)
    return true
  }

  /** With `fences`, a descendant that is not found can no longer be submitted either. */
  async inspect(
    queue: Queue,
    { candidates, fences }: { candidates: readonly Candidate[]; fences: boolean },
  ) {
    const relays = fences ? candidates.flatMap(({ relay }) => relay ?? []) : []
    if (relays.length > 0) await queue.erasure.fence([...new Set(relays)])
    return Promise.all(candidates.map((candidate) => inspectJob(queue, candidate)))
  }

  /** Returns the ids of the runs whose cleanup `force` has cut short. */
  async cancel({ config, erasure }: Queue, { force, instances }: Instances & { force: boolean }) {
    const ended = await Promise.all(
      instances.map(({ beganMs, id }) =>
        erasure.withInstance({ beganMs, id }, async (jobs) => {
          const job = await erasure.current(id)
          if (job === undefined || job.beganMs > beganMs || !isOpenJob(job.state as JobState))
            return []
          return (await cancelJob({ config, jobs }, id, ERASURE_REASON, { force })) ? [id] : []
        }),
      ),
    )
    return force && config.unwind_cancelled_jobs ? ended.flat() : []
  }

  /** Returns how many jobs it has deleted, without relays. */
  async delete(queue: Queue, { instances }: Instances) {
    const { erasure } = queue
    const isRelay = (id: string) => id.startsWith(JOB_RELAY_PREFIX)
    const ids = instances.map(({ id }) => id)
    const [reports, letters] = await Promise.all([
      erasure.jobs.reports(ids),
      erasure.operations.lettersOf(ids),
    ])
    const states = new Map(reports.map(({ job_id, state }) => [job_id, state]))
    // An operator may have retried a job since it was cancelled.
    const open = instances.filter(({ id }) => isOpenJob(states.get(id) ?? 'unknown'))
    await Promise.all(
      open.map((one) =>
        isRelay(one.id)
          ? erasure.jobs.steps.dropRelay(one.id)
          : this.cancel(queue, { instances: [one], force: true }),
      ),
    )
    const erased = await erasure.eraseJobs(instances)
    this.#outputs.forgetJobs(queue, [
      ...erased,
      ...ids.filter((id) => states.get(id) === 'unknown'),
    ])
    return {
      jobs: erased.filter((id) => !isRelay(id)).length,
      deadLetters: letters.filter(({ message }) => states.get(message.message_id) === 'unknown')
        .length,
    }
  }

  deleteMessages({ erasure }: Queue, selection: TagSelection) {
    return erasure.eraseMessages(selection)
  }

  /**
   * Rids the node's files of deleted rows. It does so once for each key, however many queues the
   * node has, and however often an erasure is continued without deleting anything. After a failure,
   * only the next attempt tries again.
   * @returns False if it is still at work after `waitMs`.
   */
  async rewrite(queue: Queue, { attempt, key, waitMs }: RewriteRequest) {
    const known = this.#rewrites.get(key)
    const rewrite: Rewrite =
      known && (known.failedIn ?? attempt) === attempt ? known : { done: this.#host.rewriteFiles() }
    if (this.#rewrites.size >= REWRITES_KEPT) this.#rewrites.clear()
    this.#rewrites.set(key, rewrite)
    const late = Promise.withResolvers<'late'>()
    const cancel = this.#env.timers.after(waitMs, () => late.resolve('late'))
    try {
      if ((await Promise.race([rewrite.done, late.promise])) === 'late') return false
    } catch (error) {
      rewrite.failedIn = attempt
      throw error
    } finally {
      cancel()
    }
    const problem = await this.#access.whyIncomplete(queue)
    if (problem !== undefined) throw new Error(problem)
    return true
  }

  async #ownSchedules({ name: queue }: Queue): Promise<SeenSchedule[]> {
    const all: SeenSchedule[] = []
    for (const { name } of this.#queues.info(queue)?.schedules ?? []) {
      const found = await this.#queues.findSchedule(queue, name)
      if (found !== undefined) all.push(found.schedule)
    }
    return all
  }
}
