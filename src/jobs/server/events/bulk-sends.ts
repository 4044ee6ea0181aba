/** Lets single events overtake an import, as far as no order of a key forbids that. */
import type { EventJob } from './event-jobs.ts'
import type { PlannedEvent } from './store-events.ts'

const BULK_EVENTS_MIN = 100
const BULK_PRIORITY = -1

/** Lowers the priority of a large call's jobs, except for those with an order key. */
export function behindSingleEvents(events: readonly PlannedEvent[]): readonly PlannedEvent[] {
  if (events.length < BULK_EVENTS_MIN) return events
  const lowered = (job: EventJob): EventJob =>
    job.options.order_key ? job : { ...job, options: { ...job.options, priority: BULK_PRIORITY } }
  return events.map((one) => ({ ...one, jobs: one.jobs.map(lowered) }))
}
