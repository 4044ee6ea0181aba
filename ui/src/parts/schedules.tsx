/** Lists the schedules of a queue or a workflow, with their next times. */
import type { JobCounts } from '../../../src/core/wire/monitoring/management-jobs.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { clock, duration, named, whole } from '../words.ts'
import type { QueueProps } from './job-parts.tsx'
import { Listing } from './listing.tsx'

/** The answer also counts the jobs, for which the node reads many of them. */
const EVERY_MS = 30_000

export function Schedules({ counts }: { readonly counts: JobCounts | undefined }) {
  const { schedule_count: count = 0, schedules = [] } = counts ?? {}
  if (schedules.length === 0) return null
  return (
    <Listing
      title={
        count > schedules.length
          ? `The next ${schedules.length} of ${whole(count)} schedules`
          : 'Schedules'
      }
      none=""
      heads={[['Schedule'], ['Cron'], ['Next, in your time']]}
    >
      {schedules.map(({ cron, due_at: due, name, paused, time_zone: zone }, at) => (
        <tr key={at}>
          <td class="wrap">
            <bdi>{named(name)}</bdi>
          </td>
          <td class="wrap">
            <code>{named(cron)}</code> <span class="faint">{named(zone)}</span>
          </td>
          <td class="wrap">
            {paused ? 'Paused' : clock(due, now.value)}
            {!paused && due > now.value && (
              <span class="faint">{`, in ${duration(due - now.value)}`}</span>
            )}
          </td>
        </tr>
      ))}
    </Listing>
  )
}

export function QueueSchedules({ cluster, name }: QueueProps) {
  const parts = { cluster, name }
  const { answer } = useAnswer('/queues/{cluster}/{name}/job-counts', { parts }, EVERY_MS).value
  return <Schedules counts={answer} />
}
