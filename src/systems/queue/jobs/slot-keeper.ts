/**
 * Begins the held runs of one queue, and cancels those that have been superseded. All of its work
 * follows from the stored jobs (slot-store.ts), so any node can take it up after a crash.
 */
import type { Cancel, Env } from '../../../base/index.ts'
import {
  errorLine,
  type QueueRefusal,
  type QueueSendOptions,
  queueRefusal,
  RUN_NESTED_HEADER,
} from '../../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueAccess } from '../serving/queue-access.ts'
import { cancelJob } from './cancel-job.ts'

const RETRY_MS = 500
const SUPERSEDED = 'a newer run has the same replaceKey'

export class SlotKeeper {
  readonly #env: Env
  readonly #queue: Queue
  readonly #access: QueueAccess
  /** Whether something may have changed since the latest round began. */
  #isStale = false
  #isBusy = false
  #isFailing = false
  #isClosed = false
  #cancelRetry: Cancel | undefined

  constructor(env: Env, queue: Queue, access: QueueAccess) {
    this.#env = env
    this.#queue = queue
    this.#access = access
    queue.jobs.slots.follow(() => {
      this.#isStale = true
      if (this.#isBusy) return
      this.#isBusy = true
      // The store is in the middle of a change.
      queueMicrotask(() => void this.#work())
    })
  }

  close(): void {
    this.#isClosed = true
    this.#cancelRetry?.()
  }

  async #work(): Promise<void> {
    while (this.#isStale && !this.#isClosed) {
      this.#isStale = false
      if ((await this.#round()) || this.#isClosed) continue
      this.#isStale = true
      this.#cancelRetry = this.#env.timers.after(RETRY_MS, () => void this.#work())
      return
    }
    this.#isBusy = false
  }

  /** Returns false if the round must be repeated later. Never rejects. */
  async #round(): Promise<boolean> {
    const queue = this.#queue
    // A held run may arrive before the runs that have its slots.
    if (this.#access.isMerging(queue)) return false
    try {
      const superseded = await queue.jobs.slots.advance()
      await Promise.all(superseded.map((id) => cancelJob(queue, id, SUPERSEDED)))
      this.#isFailing = false
    } catch (error) {
      if (!this.#isFailing && !this.#isClosed)
        this.#env.log
          .scope('queue')
          .warn(
            `the runs of queue ${queue.name} that wait for a slot could not be started, which will be retried: ${errorLine(error)}`,
          )
      this.#isFailing = true
    }
    return !this.#isFailing
  }
}

/**
 * Held runs are no messages, so the queue's size limits are applied to them here, for each key.
 * Returns undefined at once if there is certainly room.
 */
export function heldRunsRefusal(
  { config, jobs }: Queue,
  { fair_key: key, headers }: QueueSendOptions,
): Promise<QueueRefusal | undefined> | undefined {
  const { max_open_per_key: limit = null, max_size, max_size_per_key: keyMax = null } = config
  if (limit === null || typeof key !== 'string' || headers?.[RUN_NESTED_HEADER]) return undefined
  if (keyMax === null && (jobs.summary().suspended ?? 0) < max_size) return undefined
  const max = keyMax ?? max_size
  const refusal =
    keyMax === null ? queueRefusal('queue_full') : queueRefusal('key_full', key, keyMax)
  return jobs.slots.countHeld(key, max).then((held) => (held < max ? undefined : refusal))
}
