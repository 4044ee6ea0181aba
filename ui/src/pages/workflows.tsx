/** Which workflows exist, and how many of their runs are open? */
import type { QueueRow } from '../../../src/core/wire/monitoring/management-queues.ts'
import { parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { statusWith } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { Glyph, MARK_OF } from '../parts/glyph.tsx'
import { hasRuns, WorkflowName } from '../parts/job-parts.tsx'
import { Listing } from '../parts/listing.tsx'
import { TaggedJobs, TagsFilter } from '../parts/tag-search.tsx'
import { named, whole } from '../words.ts'

export function Workflows() {
  const tags = parameter('tags')
  return (
    <>
      <h1>Workflows</h1>
      <div class="ask job-search">
        <TagsFilter />
      </div>
      {tags === undefined ? <OpenRuns /> : <TaggedJobs key={tags} tags={tags} />}
    </>
  )
}

function OpenRuns() {
  const state = useAnswer('/catalog?type=queues', { query: { limit: 1000 } })
  return (
    <Asked state={state.value}>
      {({ queues }) => (
        <Listing
          title="Open runs"
          none="There are no workflows. An application defines one with node.workflow()."
          heads={[
            ['Workflow'],
            ['Cluster', 'w-short p2'],
            ['Waiting', 'num w-figure'],
            ['Running', 'num w-figure'],
            ['Suspended', 'num w-number', 'Runs that sleep, or wait for a signal or a job'],
            ['Workers', 'num w-number p2'],
          ]}
        >
          {queues.filter(hasRuns).map((queue) => (
            <Workflow key={`${queue.name} ${queue.nodes[0]}`} queue={queue} />
          ))}
        </Listing>
      )}
    </Asked>
  )
}

function Workflow({ queue }: { readonly queue: QueueRow }) {
  const { cluster_id: cluster, name, status } = queue
  const shown = (count: number | null = null) => whole(status === 'unavailable' ? null : count)
  return (
    <tr class="go">
      <td>
        <Glyph mark={MARK_OF[statusWith('queue', `${cluster}/${name}`, status)]} />
        <WorkflowName cluster={cluster} name={name} />
      </td>
      <td class="p2">
        <bdi>{named(cluster)}</bdi>
      </td>
      <td class="num">{shown(queue.waiting)}</td>
      <td class="num">{shown(queue.in_flight)}</td>
      <td class="num">{shown(queue.suspended)}</td>
      <td class="num p2">{shown(queue.consumers)}</td>
    </tr>
  )
}
