/** The table of jobs or runs. */
import type { JobRow } from '../../../src/core/wire/monitoring/management-jobs.ts'
import { eventKeyOf } from '../../../src/core/wire/systems/event-tags.ts'
import { now } from '../data/fabric.ts'
import { clock, named, visible, whole } from '../words.ts'
import { hasRuns, JobName, type QueueProps, StateGlyph } from './job-parts.tsx'
import { Heads } from './listing.tsx'

const ERROR_SHOWN_MAX = 160

export function JobRows({
  jobs,
  queue,
}: {
  readonly jobs: readonly JobRow[]
  readonly queue: QueueProps
}) {
  return (
    <table class="jobs">
      <Heads>
        {[
          [hasRuns(queue) ? 'Run' : 'Job', 'w-job'],
          ['State', 'w-time'],
          ['Submitted', 'w-short p2'],
          // In a run, only steps have attempts.
          ...(hasRuns(queue) ? [] : [['Attempts', 'num w-figure p2'] as const]),
          ['Key', 'why w-name p3'],
          ['Error', 'p2'],
        ]}
      </Heads>
      <tbody>
        {jobs.map((job) => (
          <Job key={job.job_id} job={job} queue={queue} />
        ))}
      </tbody>
    </table>
  )
}

function Job({ job, queue }: { readonly job: JobRow; readonly queue: QueueProps }) {
  const { attempts, job_id, state } = job
  const key = [...new Set([eventKeyOf(job.tags) ?? [], job.key ?? []].flat())].join(', ')
  const submitted = clock(job.submitted_at, now.peek(), true)
  const text = visible(job.error ?? '')
  const error = text.length > ERROR_SHOWN_MAX ? `${text.slice(0, ERROR_SHOWN_MAX)}…` : text
  return (
    <tr class="go">
      <td>
        <StateGlyph state={state} />
        <JobName cluster={queue.cluster} job={{ queue_name: queue.name, job_id }} />
        <div class="below">{`${submitted} ${error}`}</div>
      </td>
      <td class={state === 'failed' ? 'crit' : ''}>{named(state)}</td>
      <td class="p2">{submitted}</td>
      {!hasRuns(queue) && <td class="num p2">{whole(attempts)}</td>}
      <td class="why p3">{key !== '' && <bdi>{named(key)}</bdi>}</td>
      <td class="p2">{error}</td>
    </tr>
  )
}
