/** Groups the failed jobs of a queue by their error. Each group leads to its jobs. */
import type { JobCounts } from '../../../src/core/wire/monitoring/management-jobs.ts'
import { now } from '../data/fabric.ts'
import { clock, visible, whole } from '../words.ts'
import { jobsPage, type QueueProps } from './job-parts.tsx'
import { Listing } from './listing.tsx'

export function JobErrors({
  counts,
  queue,
}: {
  readonly counts: JobCounts
  readonly queue: QueueProps
}) {
  const failed = counts.states.find(({ state }) => state === 'failed')?.count ?? 0
  const others = counts.errors.reduce((rest, { count }) => rest - count, failed)
  return (
    <>
      <Listing
        title={counts.is_partial ? 'The newest failures by error' : 'Failures by error'}
        none="None has failed."
        heads={[['Error'], ['Failed', 'num w-figure'], ['Latest', 'num w-short p2']]}
      >
        {counts.errors.map(({ count, error, last_at: last, pattern }) => (
          <tr key={error}>
            <td class="wrap">
              <a href={jobsPage(queue, { state: 'failed', error: pattern })}>
                {visible(error || 'No message')}
              </a>
            </td>
            <td class="num">{whole(count)}</td>
            <td class="num p2">{clock(last, now.peek(), true)}</td>
          </tr>
        ))}
      </Listing>
      {others > 0 && <p class="quiet">{`${whole(others)} more failed with other errors.`}</p>}
    </>
  )
}
