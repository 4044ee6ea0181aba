/**
 * Keeps a flood of events from delaying or locking out the others. Like a traffic policer, it gives
 * each workflow a small allowance. While the queue has a backlog, events within it go first, and
 * only they may use the last of the room.
 *
 * Priorities also apply within an order key. So a job with a key is never moved back, and it is
 * moved ahead only if no other job of its key waits. The option `fair_share` cannot do this job: on
 * SQLite it loads the whole backlog into memory, and it would let the jobs of release 0.7.0, which
 * have no fair key, overtake those of their order key.
 */
import { type Clock, KeyedRateLimiter } from '../../../core/base/index.ts'
import { queueRefusal } from '../../../core/wire/index.ts'
import type { Queue } from '../front/queue.ts'
import { ENDED_STATES, LATEST, STORED_STATES } from '../jobs/job-inspection.ts'
import type { EventJob } from './event-jobs.ts'
import { EventRefusedError, type PlannedEvent } from './store-events.ts'

export interface FloodOptions {
  /** Set if earlier jobs may be out of sight, as they are in a transaction or during a merge. */
  readonly hasHiddenJobs: boolean
}

const ALLOWANCE = { burst: 50, ratePerSecond: 10, keysMax: 1_000 }
const BACKLOG_MIN = 200
/** A call with this many events causes a backlog by itself. */
const BULK_EVENTS_MIN = 100
const RESERVE_SHARE = 0.1
const PRIORITIES = { ahead: 1, behind: -1 }
/** A key with a longer history is assumed to be busy. */
const SCANNED_MAX = 200

export class FloodControl {
  readonly #allowances: KeyedRateLimiter

  constructor(clock: Clock) {
    this.#allowances = new KeyedRateLimiter(clock, ALLOWANCE)
  }

  /** Sets the priorities of a call's jobs. Rejects with `EventRefusedError` or `StorageError`. */
  async admit(
    queue: Queue,
    events: readonly PlannedEvent[],
    options: FloodOptions,
  ): Promise<readonly PlannedEvent[]> {
    const waiting = queue.statistics().current_queue_size
    const hasBacklog = waiting >= BACKLOG_MIN
    if (!hasBacklog && events.length < BULK_EVENTS_MIN) return events
    const jobs = events.flatMap((one) => one.jobs)
    const allowed = new Set(hasBacklog ? this.#withinAllowance(jobs) : [])
    const needsReserve = waiting + jobs.length > (1 - RESERVE_SHARE) * queue.config.max_size
    if (needsReserve && allowed.size < jobs.length) throw floodRefusal()
    const idle = await idleKeysOf(queue, options.hasHiddenJobs ? [] : [...allowed])
    function ranked(job: EventJob): EventJob {
      const { order_key: key } = job.options
      if (key && !idle.has(key)) return job
      const priority = allowed.has(job) ? PRIORITIES.ahead : PRIORITIES.behind
      return { ...job, options: { ...job.options, priority } }
    }
    return events.map((one) => ({ ...one, jobs: one.jobs.map(ranked) }))
  }

  /** A list that exceeds an allowance uses none of it, so single events still pass an import. */
  #withinAllowance(jobs: readonly EventJob[]): EventJob[] {
    return [...Map.groupBy(jobs, ({ delivery }) => delivery?.workflow ?? '')].flatMap(
      ([workflow, own]) => (this.#allowances.tryTake(workflow, own.length) ? own : []),
    )
  }
}

/**
 * Returns those order keys of the jobs that have nothing left to deliver. It leaves out workflows
 * with `match`, which needs even concurrent sends to be delivered in the order of their storage.
 */
async function idleKeysOf(queue: Queue, jobs: readonly EventJob[]): Promise<Set<string>> {
  const keys = jobs.flatMap(
    ({ delivery, options }) => (!delivery?.stamp && options.order_key) || [],
  )
  const scan = { states: STORED_STATES, sinceMs: 0, before: LATEST, max: SCANNED_MAX }
  const idle = new Set<string>()
  for (const key of new Set(keys)) {
    const all = await queue.jobs.scan({ ...scan, key })
    const isAtRest = all.every(({ state }) => state === 'suspended' || ENDED_STATES.includes(state))
    if (isAtRest && all.length < SCANNED_MAX) idle.add(key)
  }
  return idle
}

function floodRefusal(): EventRefusedError {
  const { code, text } = queueRefusal('queue_full')
  return new EventRefusedError({
    code,
    text: `${text}, apart from a reserve for occasional events; send these later, or raise its maxSize`,
  })
}
