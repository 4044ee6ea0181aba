/**
 * Keeps the dependencies of a blocked job from being pruned. The job's node places a hold on each
 * of them before it stores the job, and releases the hold once the job has stored that outcome or
 * is no longer blocked. A hold whose release is lost in a crash ends after `JOB_HOLD_SECONDS`.
 *
 * A hold is named after the `repeatKey` of the blocked job. That key differs after each retry, so a
 * late release never ends a newer hold.
 */
import { backOff, type Env, type LogScope } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { JobReference } from '../../wire/index.ts'
import type { BlockedJob, JobHold } from '../front/jobs/job-store.ts'
import { QueueNotFoundError } from '../registry/queue-access.ts'

/** The number of holds that one call places or releases. */
export const HOLDS_AT_ONCE = 1_000
/** The releases that may wait for one unreachable queue. Further holds end by their time limit. */
const UNSENT_MAX = 100_000
/** A queue that is still missing after this many requests is taken to be deleted. */
const MISSING_REQUESTS_MAX = 20

export type Waiter = Pick<BlockedJob, 'after' | 'repeatKey'>

export interface HoldTarget {
  /** A client does no work between its calls, so it tries each release only once. */
  readonly repeatsReleases: boolean
  /** Places or releases holds in every queue of this name. */
  setHolds(queue: string, holds: readonly JobHold[], change: 'place' | 'release'): Promise<void>
}

export class JobHolds {
  readonly #env: Env
  readonly #log: LogScope
  readonly #target: HoldTarget
  /** The releases by queue. A queue has an entry while its releases are being sent. */
  readonly #unsent = new Map<string, { holds: JobHold[]; readonly closed: AbortController }>()
  readonly #sending = new Set<Promise<unknown>>()
  #isClosed = false

  constructor(env: Env, target: HoldTarget) {
    this.#env = env
    this.#log = env.log.scope('queue')
    this.#target = target
  }

  /** Never rejects, because a job can also wait without holds. */
  async place(waiter: Waiter): Promise<void> {
    const placed = holdsOf(waiter).map(([queue, holds]) =>
      this.#target
        .setHolds(queue, holds, 'place')
        .catch((error) => this.#log.debug(`jobs not held queue=${queue} ${errorLine(error)}`)),
    )
    await Promise.all(placed)
  }

  /** Releases the holds in the background. Releasing a hold twice does no harm. */
  release(waiter: Waiter): void {
    if (this.#isClosed) return
    for (const [queue, holds] of holdsOf(waiter)) {
      const unsent = this.#unsent.get(queue)?.holds
      if (unsent === undefined) {
        const sent: Promise<unknown> = this.#send(queue, holds).then(() =>
          this.#sending.delete(sent),
        )
        this.#sending.add(sent)
      } else if (unsent.length < UNSENT_MAX) unsent.push(...holds)
    }
  }

  /** Resolves when the releases so far have been sent or given up. */
  released(): Promise<unknown> {
    return Promise.all(this.#sending)
  }

  close(): void {
    this.#isClosed = true
    for (const { closed } of this.#unsent.values()) closed.abort()
  }

  /** Sends the releases of one queue until none is left. Never rejects. */
  async #send(queue: string, holds: JobHold[]): Promise<void> {
    const closed = new AbortController()
    this.#unsent.set(queue, { holds, closed })
    for (let failures = 0; holds.length > 0 && !this.#isClosed;) {
      const batch = holds.slice(0, HOLDS_AT_ONCE)
      try {
        await this.#target.setHolds(queue, batch, 'release')
        holds.splice(0, batch.length)
        failures = 0
      } catch (error) {
        this.#log.debug(`jobs not released queue=${queue} ${errorLine(error)}`)
        const isDeleted = ++failures >= MISSING_REQUESTS_MAX && error instanceof QueueNotFoundError
        if (isDeleted || !this.#target.repeatsReleases) break
        await backOff(this.#env, failures, closed.signal).catch(() => {})
      }
    }
    this.#unsent.delete(queue)
  }
}

function holdsOf({ after, repeatKey: key }: Waiter): [queue: string, holds: JobHold[]][] {
  const byQueue = Map.groupBy(after, ({ queue_name }: JobReference) => queue_name)
  return [...byQueue].map(([queue, jobs]) => [queue, jobs.map(({ job_id }) => ({ job_id, key }))])
}
