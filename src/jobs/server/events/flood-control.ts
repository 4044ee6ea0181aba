/**
 * Keeps a flood of events from delaying or locking out the others. Each job gets a flow, and the
 * queue shares its deliveries among the flows. The option `fair_share` cannot do this job: on
 * SQLite it loads the whole backlog into memory, and it would let stored jobs without a fair key
 * overtake those of their order key.
 *
 * Like a traffic policer, it also has small allowances. Events beyond that of their tenant get
 * separate flows. Only events within that of their workflow may use the last of the room.
 */
import { type Clock, KeyedRateLimiter } from '../../../core/base/index.ts'
import { queueRefusal } from '../../../core/wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { EventJob } from './event-jobs.ts'
import { inFlow, tenantOf } from './flows.ts'
import { EventRefusedError, type PlannedEvent } from './store-events.ts'

const ALLOWANCE = { burst: 50, ratePerSecond: 10, keysMax: 1_000 }
const BACKLOG_MIN = 200
/** A call with this many events causes a backlog by itself. */
const BULK_EVENTS_MIN = 100
const RESERVE_SHARE = 0.1
const PRIORITIES = { ahead: 1, behind: -1 }

export class FloodControl {
  readonly #allowances: KeyedRateLimiter
  readonly #tenantAllowances: KeyedRateLimiter

  constructor(clock: Clock) {
    this.#allowances = new KeyedRateLimiter(clock, ALLOWANCE)
    this.#tenantAllowances = new KeyedRateLimiter(clock, ALLOWANCE)
  }

  /**
   * Sets the flows and priorities of a call's jobs.
   * @throws {EventRefusedError} If they would need the reserve.
   */
  admit(queue: Queue, events: readonly PlannedEvent[]): readonly PlannedEvent[] {
    const withFlow = (job: EventJob): EventJob => {
      const tenant = tenantOf(job)
      const isBulk = events.length > ALLOWANCE.burst || !this.#tenantAllowances.tryTake(tenant)
      return inFlow(job, isBulk ? 'bulk' : 'event', tenant)
    }
    return this.#ranked(queue, events).map((one) => ({ ...one, jobs: one.jobs.map(withFlow) }))
  }

  /** Priorities also apply within an order key, so only the jobs without one get a priority. */
  #ranked(queue: Queue, events: readonly PlannedEvent[]): readonly PlannedEvent[] {
    const waiting = queue.statistics().current_queue_size
    const hasBacklog = waiting >= BACKLOG_MIN
    if (!hasBacklog && events.length < BULK_EVENTS_MIN) return events
    const jobs = events.flatMap((one) => one.jobs)
    const allowed = new Set(hasBacklog ? this.#withinAllowance(jobs) : [])
    const needsReserve = waiting + jobs.length > (1 - RESERVE_SHARE) * queue.config.max_size
    if (needsReserve && allowed.size < jobs.length) throw floodRefusal()
    function ranked(job: EventJob): EventJob {
      if (job.options.order_key) return job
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

function floodRefusal(): EventRefusedError {
  const { code, text } = queueRefusal('queue_full')
  return new EventRefusedError({
    code,
    text: `${text}, apart from a reserve for occasional events; send these later, or raise its maxSize`,
  })
}
