/**
 * Shows what is keeping a queue's messages from its consumers: per-key limits, and jobs that are
 * waiting for other jobs.
 */
import type { QueueDetail } from '../../../src/core/wire/monitoring/management-queues.ts'
import { counted, named, whole } from '../words.ts'
import { JobName } from './job-parts.tsx'
import { Name } from './links.tsx'
import { Listing } from './listing.tsx'

type BlockedJob = NonNullable<QueueDetail['blocked_jobs']>['oldest'][number]

export function QueueHolds({ queue }: { readonly queue: QueueDetail }) {
  const { blocked_jobs: blocked, cluster_id: cluster, config, held_by_key: held } = queue
  return (
    <>
      {held !== undefined && held.messages > 0 && (
        <Listing
          title={`Limits hold ${counted(held.messages, 'message')}`}
          none="The queue has reached its limit of rate-limited keys."
          heads={[['Key'], ['Limit'], ['Messages', 'num w-number']]}
        >
          {held.keys.map(({ key, limit, messages }) => (
            <tr key={key}>
              <td class="wrap">{key === '' ? 'without a key' : <bdi>{named(key)}</bdi>}</td>
              <td class="wrap">{`${named(limit)} ${Number(config[limit])}`}</td>
              <td class="num">{whole(messages)}</td>
            </tr>
          ))}
        </Listing>
      )}
      {blocked !== undefined && (
        <Listing
          title={counted(blocked.count, 'blocked job')}
          none="What they wait for is not known yet."
          heads={[['Oldest jobs'], ['Waits for']]}
        >
          {blocked.oldest.map((job) => (
            <tr key={job.job_id}>
              <td class="wrap">
                <JobName cluster={cluster} job={{ queue_name: queue.name, job_id: job.job_id }} />
              </td>
              <td class="wrap">
                <Awaited cluster={cluster} job={job} />
              </td>
            </tr>
          ))}
        </Listing>
      )}
    </>
  )
}

function Awaited({ cluster, job }: { readonly cluster: string; readonly job: BlockedJob }) {
  const { open, waits_for: first } = job
  if (first === null) return <>room in this queue</>
  return (
    <>
      <JobName cluster={cluster} job={first} />
      {' of '}
      <Name kind="queue" id={`${cluster}/${first.queue_name}`}>
        {first.queue_name}
      </Name>
      {open > 1 && ` and ${whole(open - 1)} more`}
    </>
  )
}
