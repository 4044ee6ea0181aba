/**
 * Blocks a job that failed because of a dependency again, once that dependency is pending again or
 * has completed. A retry notifies the parent jobs immediately. This sweep covers the other cases:
 * redrives, merges, and parents whose node was unreachable at that moment.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import { isOpenJob, type JobReference, type JobReport } from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'

const SWEEP_MS = 1_000
const JOBS_PER_SWEEP = 500

export interface DependencySource {
  /** Reports on jobs of any queue. With `waitMs`, it waits for one of them to end. */
  awaitJobs(queue: string, ids: readonly string[], waitMs: number): Promise<readonly JobReport[]>
  /** Returns whether a merge may still bring jobs that this queue does not know. */
  isDivided(queue: Queue): boolean
  /**
   * Decides whether a missing queue is gone for good. A worker provides it, because it may not last
   * long enough to wait for the queue, and cannot see the queues outside its database.
   */
  readonly isQueueLost?: ((queue: string) => Promise<boolean>) | undefined
  /** Retries a job, if it is still failed because of `cause`. */
  resume(queue: Queue, id: string, cause: JobReference): Promise<unknown>
}

interface Sweep {
  /** Set when a job has failed since the sweep last started at the beginning. */
  isStale: boolean
  cancel?: Cancel
}

export class FailedParents {
  readonly #timers: Env['timers']
  readonly #source: DependencySource
  /**
   * The active sweeps. A queue has one as long as it may have jobs that failed because of a
   * dependency.
   */
  readonly #sweeps = new Map<Queue, Sweep>()

  constructor(timers: Env['timers'], source: DependencySource) {
    this.#timers = timers
    this.#source = source
  }

  /** Sweeps a queue until it has no jobs that failed because of a dependency. */
  start(queue: Queue): void {
    const known = this.#sweeps.get(queue)
    if (known !== undefined) known.isStale = true
    else {
      const sweep = { isStale: false }
      this.#sweeps.set(queue, sweep)
      this.#schedule(queue, sweep, '')
    }
  }

  /** Checks all failed parents without a rest, for a worker that is about to end. */
  async sweepNow(queue: Queue): Promise<void> {
    for (let afterId: string | undefined = ''; afterId !== undefined && this.#sweeps.has(queue);) {
      const parents = await queue.jobs.failedParents(afterId, JOBS_PER_SWEEP)
      await this.#resumeAmong(queue, parents)
      afterId = parents[JOBS_PER_SWEEP - 1]?.id
    }
  }

  stop(queue: Queue): void {
    this.#sweeps.get(queue)?.cancel?.()
    this.#sweeps.delete(queue)
  }

  #schedule(queue: Queue, sweep: Sweep, afterId: string): void {
    if (this.#sweeps.get(queue) !== sweep) return
    sweep.cancel = this.#timers.after(SWEEP_MS, () => {
      this.#sweep(queue, sweep, afterId).catch(() => this.#schedule(queue, sweep, afterId))
    })
  }

  async #sweep(queue: Queue, sweep: Sweep, afterId: string): Promise<void> {
    sweep.isStale = false
    const parents = await queue.jobs.failedParents(afterId, JOBS_PER_SWEEP)
    if (parents.length === 0 && afterId === '' && !sweep.isStale) return this.stop(queue)
    await this.#resumeAmong(queue, parents)
    this.#schedule(queue, sweep, parents[JOBS_PER_SWEEP - 1]?.id ?? '')
  }

  async #resumeAmong(
    queue: Queue,
    parents: Awaited<ReturnType<Queue['jobs']['failedParents']>>,
  ): Promise<void> {
    const byQueue = Map.groupBy(parents, ({ cause }) => cause.queue_name)
    // A queue that cannot be asked now must not hold up the others.
    await Promise.allSettled(
      [...byQueue].map(async ([name, waiting]) => {
        const ids = [...new Set(waiting.map(({ cause }) => cause.job_id))]
        const reports = await this.#source.awaitJobs(name, ids, 0)
        const back = reports.filter(({ state }) => isOpenJob(state) || state === 'completed')
        const backIds = new Set(back.map(({ job_id }) => job_id))
        for (const { cause, id } of waiting)
          if (backIds.has(cause.job_id)) await this.#source.resume(queue, id, cause)
      }),
    )
  }
}
