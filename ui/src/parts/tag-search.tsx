/** Finds the runs and jobs of all queues by their tags, and offers the actions on all of them. */
import { withoutMatchTags } from '../../../src/core/wire/systems/event-tags.ts'
import { type Tags, tagsText } from '../../../src/jobs/wire/tags.ts'
import { go, link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now, who } from '../data/fabric.ts'
import { clock, named, visible } from '../words.ts'
import { Actions } from './actions.tsx'
import { Asked } from './asked.tsx'
import { hasRuns, JobName, StateGlyph, WORKFLOW_PREFIX } from './job-parts.tsx'
import { Listing } from './listing.tsx'

const EVERY_MS = 5_000
const PAGE_SIZE = 50

export const tagsPage = (tags: string): string => link('/workflows', { tags })

/** That page searches and changes only the cluster of the node that serves the dashboard. */
export const hasTagsPage = (cluster: string): boolean => who.value?.node.cluster_id === cluster

/** It applies its text only on Enter or on leaving, because half of a tag is no valid filter. */
export function TagsFilter() {
  return (
    <label>
      Tags
      <input
        type="search"
        placeholder="customer=c-17"
        key={parameter('tags')}
        defaultValue={parameter('tags')}
        onChange={({ currentTarget: { value } }) =>
          go(link(null, { tags: value.trim() || null, cursor: null }), true)
        }
      />
    </label>
  )
}

export function TagLinks({ cluster, tags }: { readonly cluster: string; readonly tags: Tags }) {
  return (
    <>
      {Object.entries(withoutMatchTags(tags)).map(([name, value]) => (
        <div key={name}>
          <a href={hasTagsPage(cluster) ? tagsPage(tagsText({ [name]: value })) : undefined}>
            <bdi>{visible(`${name}=${value}`)}</bdi>
          </a>
        </div>
      ))}
    </>
  )
}

export function TaggedJobs({ tags }: { readonly tags: string }) {
  const query = { tags, cursor: parameter('cursor'), limit: PAGE_SIZE }
  return (
    <Asked state={useAnswer('/jobs', { query }, EVERY_MS).value}>
      {({ cluster_id: cluster, jobs, page }) => (
        <>
          <Actions subject="tags" id={tags} name={tags} thing={{}} />
          <Listing
            title={`Runs and jobs with these tags in cluster ${named(cluster)}`}
            none={
              page.next_cursor === null
                ? 'No run or job has all of these tags.'
                : 'The search has not reached the older jobs yet.'
            }
            heads={[
              ['Id'],
              ['Workflow or queue', 'p2'],
              ['State', 'w-time'],
              ['Submitted', 'w-short p2'],
            ]}
          >
            {jobs.map(({ queue_name: name, ...job }) => (
              <tr class="go" key={`${job.job_id} ${name}`}>
                <td>
                  <StateGlyph state={job.state} />
                  <JobName cluster={cluster} job={{ ...job, queue_name: name }} />
                </td>
                <td class="p2">
                  <bdi>{named(hasRuns({ name }) ? name.slice(WORKFLOW_PREFIX.length) : name)}</bdi>
                </td>
                <td class={job.state === 'failed' ? 'crit' : ''}>{named(job.state)}</td>
                <td class="p2">{clock(job.submitted_at, now.peek(), true)}</td>
              </tr>
            ))}
          </Listing>
          <nav class="filters" aria-label="Pages">
            {query.cursor !== undefined && <a href={link(null, { cursor: null })}>Newest jobs</a>}
            {page.next_cursor !== null && (
              <a href={link(null, { cursor: page.next_cursor })}>Older jobs</a>
            )}
          </nav>
        </>
      )}
    </Asked>
  )
}
