/** What does each event trigger, and what have the latest events done? */
import type { EventsReport } from '../../../src/core/wire/monitoring/management-triggers.ts'
import { EVENTS_QUEUE } from '../../../src/jobs/wire/events.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { Actions } from '../parts/actions.tsx'
import { Asked } from '../parts/asked.tsx'
import { JobName, WORKFLOW_PREFIX, WorkflowName } from '../parts/job-parts.tsx'
import { Listing } from '../parts/listing.tsx'
import { TagLinks } from '../parts/tag-search.tsx'
import { clock, named, visible } from '../words.ts'

const EVERY_MS = 5_000

type Props<List extends keyof EventsReport> = EventsReport[List][number] & {
  readonly cluster: string
}

export function Events() {
  const name = parameter('name')
  return (
    <>
      <h1>{name === undefined ? 'Events' : `Event ${named(name)}`}</h1>
      <Asked state={useAnswer('/workflow-events', { query: { name } }, EVERY_MS).value}>
        {({ cluster_id: cluster, is_in_development: sends, names, recent }) => (
          <>
            {name !== undefined && sends && (
              <Actions subject="event" id={`${cluster}/${name}`} name={name} thing={{}} />
            )}
            <Listing
              title="Triggers"
              none="No workflow has a trigger. The option on of node.workflow() adds one."
              heads={[['Event'], ['What it does']]}
            >
              {names.map((one) => (
                <Name key={one.name} {...one} cluster={cluster} />
              ))}
            </Listing>
            <Listing
              title="Latest events"
              none="No event is stored."
              heads={[['Event'], ['What it did'], ['Sent', 'w-short p2']]}
            >
              {recent.map((one) => (
                <Sent key={one.job_id} {...one} cluster={cluster} />
              ))}
            </Listing>
          </>
        )}
      </Asked>
    </>
  )
}

function Name({ cluster, name, similar, triggers }: Props<'names'>) {
  return (
    <tr>
      <td>
        <a href={link('/events', { name })}>{named(name)}</a>
      </td>
      <td class="words">
        {triggers.length === 0 &&
          `It has no trigger.${similar ? ` Did you mean ${named(similar)}?` : ''}`}
        {triggers.map(({ does, workflow }) => (
          <div key={workflow}>
            <WorkflowName cluster={cluster} name={WORKFLOW_PREFIX + workflow} />: {visible(does)}
          </div>
        ))}
      </td>
    </tr>
  )
}

function Sent(event: Props<'recent'>) {
  const { cluster, effects, job_id, keys = [], name, sent_at, tags = {}, unfinished } = event
  const job = (queue_name: string, id: string) => (
    <JobName cluster={cluster} job={{ queue_name, job_id: id }} />
  )
  return (
    <tr>
      <td>
        {!job_id.startsWith(name) && `${named(name)} `}
        {job(EVENTS_QUEUE, job_id)}
        {keys.map((key) => (
          <div key={key}>
            Key <bdi>{visible(key)}</bdi>
          </div>
        ))}
        <TagLinks cluster={cluster} tags={tags} />
      </td>
      <td class="words">
        {effects.length + unfinished.length === 0 && 'No workflow had a trigger for it.'}
        {effects.map(({ effect, reason, run_id, workflow }) => (
          <div key={`${workflow} ${run_id}`}>
            <bdi>{named(workflow)}</bdi>: {visible(reason ?? effect)}{' '}
            {run_id !== null &&
              job(effect === 'collected' ? EVENTS_QUEUE : WORKFLOW_PREFIX + workflow, run_id)}
          </div>
        ))}
        {unfinished.map(({ job_id: id, state }) => (
          <div key={id} class={state === 'failed' ? 'crit' : ''}>
            Job {job(EVENTS_QUEUE, id)} is {named(state)}.
          </div>
        ))}
      </td>
      <td class="p2">{clock(sent_at, now.peek(), true)}</td>
    </tr>
  )
}
