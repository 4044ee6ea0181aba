/** Counts the jobs of a queue by state, by what they wait for, and by error. */

import type { ErrorForms } from '../../../core/base/index.ts'
import { errorPattern } from '../../../core/telemetry/index.ts'
import type { JobCounts } from '../../../core/wire/index.ts'
import {
  type OpenGroup,
  openWaits,
  type Queue,
  unsuccessfulJobs,
} from '../../../jobs/server/index.ts'
import type { JobState, QueueSchedule } from '../../../jobs/wire/index.ts'

const GROUPS_MAX = 20
const ERROR_LENGTH_MAX = 300

const STATES = {
  ready: 'waiting',
  rate_limited: 'waiting',
  behind_key: 'waiting',
  retrying: 'waiting',
  delayed: 'waiting',
  in_flight: 'running',
  blocked: 'blocked',
  suspended: 'suspended',
} satisfies Record<OpenGroup['state'], JobState>

/** @param now Unix seconds. */
export async function countJobs(
  queue: Queue,
  now: number,
  schedules: readonly QueueSchedule[],
  forms: ErrorForms,
): Promise<JobCounts> {
  const [open, { examined, isPartial, jobs }] = await Promise.all([
    queue.openGroups(),
    unsuccessfulJobs(queue.jobs),
    queue.shared?.refresh(),
  ])
  // Most ended jobs have completed, so their number is derived instead of reading them all.
  const completed = isPartial ? 0 : Math.max(0, queue.jobs.summary().outcomes_kept - examined)
  const counts = {
    states: [
      ...open.map(({ count, state }) => ({ state: STATES[state], count })),
      ...jobs.map(({ state }) => ({ state, count: 1 })),
      { state: 'completed', count: completed },
    ],
    waits: openWaits(queue, open).map(({ count, id = null, oldestMs, reason }) => ({
      reason,
      count,
      since: oldestMs === undefined ? null : now - oldestMs / 1000,
      job_id: id,
    })),
    errors: jobs
      .filter(({ state }) => state === 'failed')
      .map(({ ended_at, error }) => ({ ended_at, error: forms.text(error ?? '') }))
      .map(({ ended_at, error }) => ({
        error: error.slice(0, ERROR_LENGTH_MAX),
        pattern: errorPattern(error),
        count: 1,
        last_at: ended_at ?? now,
      })),
    is_partial: isPartial,
    schedules,
    schedule_count: schedules.length,
  }
  return mergedCounts([counts])
}

/** Adds up equal groups, also across separate queues of one name. */
export function mergedCounts(all: readonly JobCounts[]): JobCounts {
  const waits = all
    .flatMap((one) => one.waits)
    .sort((a, b) => (a.since ?? Number.MAX_VALUE) - (b.since ?? Number.MAX_VALUE))
  const errors = all.flatMap((one) => one.errors).sort((a, b) => b.last_at - a.last_at)
  const states = all.flatMap((one) => one.states)
  const schedules = all
    .flatMap((one) => one.schedules ?? [])
    .sort((a, b) => Number(a.paused ?? false) - Number(b.paused ?? false) || a.due_at - b.due_at)
  return {
    states: summed(states, 'state'),
    waits: summed(waits, 'reason'),
    errors: summed(errors, 'pattern'),
    is_partial: all.some(({ is_partial }) => is_partial),
    ...(schedules.length > 0 && {
      schedules: schedules.slice(0, GROUPS_MAX),
      schedule_count: all.reduce((sum, one) => sum + (one.schedule_count ?? 0), 0),
    }),
  }
}

/** Returns the largest groups. Each takes its other members from its first row. */
function summed<Row extends { readonly count: number }>(
  rows: readonly Row[],
  by: keyof Row,
): Row[] {
  return [...Map.groupBy(rows, (row) => row[by]).values()]
    .map((same) => ({ ...(same[0] as Row), count: same.reduce((sum, row) => sum + row.count, 0) }))
    .filter(({ count }) => count > 0)
    .sort((a, b) => b.count - a.count)
    .slice(0, GROUPS_MAX)
}
