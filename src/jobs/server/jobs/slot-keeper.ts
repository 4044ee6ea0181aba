/**
 * Begins the held runs of one queue, and cancels those that have been superseded. All of its work
 * follows from the stored jobs (slot-store.ts), so any node can take it up after a crash.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import { errorLine } from '../../../core/wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { cancelJob } from './cancel-job.ts'
import type { DeadlockFinder } from './deadlocks.ts'

const RETRY_MS = 500
/**
 * In PostgreSQL, each change of a queue asks for a round, which costs a statement. A round that
 * finds nothing is therefore followed by a rest of this many times its duration.
 */
const REST_FACTOR = 4
const SUPERSEDED = 'a newer run has the same replaceKey'

type KeeperAccess = Pick<QueueAccess, 'isMerging'>

export class SlotKeeper {
  readonly #env: Env
  readonly #queue: Queue
  readonly #access: KeeperAccess
  readonly #deadlocks: Pick<DeadlockFinder, 'close' | 'watch'>
  /** Whether something may have changed since the latest round began. */
  #isStale = false
  #isBusy = false
  #isFailing = false
  #isClosed = false
  #cancelRest: Cancel | undefined

  constructor(
    env: Env,
    queue: Queue,
    access: KeeperAccess,
    deadlocks: Pick<DeadlockFinder, 'close' | 'watch'>,
  ) {
    this.#env = env
    this.#queue = queue
    this.#access = access
    this.#deadlocks = deadlocks
    queue.jobs.slots.follow(() => {
      deadlocks.watch()
      this.#isStale = true
      if (this.#isBusy) return
      this.#isBusy = true
      // The store is in the middle of a change.
      queueMicrotask(() => void this.#work())
    })
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRest?.()
    this.#deadlocks.close()
  }

  async #work(): Promise<void> {
    while (this.#isStale && !this.#isClosed) {
      this.#isStale = false
      const restMs = await this.#round()
      if (restMs < 1 || this.#isClosed) continue
      this.#cancelRest = this.#env.timers.after(restMs, () => void this.#work())
      return
    }
    this.#isBusy = false
  }

  /** Returns how many milliseconds must pass before the next round. Never rejects. */
  async #round(): Promise<number> {
    const queue = this.#queue
    // A held run may arrive before the runs that have its slots.
    if (this.#access.isMerging(queue)) return this.#retry()
    const { clock } = this.#env
    const startedMs = clock.monotonic()
    try {
      const { begun, superseded } = await queue.jobs.slots.advance()
      await Promise.all(superseded.map((id) => cancelJob(queue, id, SUPERSEDED)))
      this.#isFailing = false
      if (begun + superseded.length > 0) return 0
      return Math.min(RETRY_MS, REST_FACTOR * (clock.monotonic() - startedMs))
    } catch (error) {
      if (!this.#isFailing && !this.#isClosed)
        this.#env.log
          .scope('queue')
          .warn(
            `the runs of queue ${queue.name} that wait for a slot could not be started, which will be retried: ${errorLine(error)}`,
          )
      this.#isFailing = true
      return this.#retry()
    }
  }

  #retry(): number {
    this.#isStale = true
    return RETRY_MS
  }
}
