/** What the pages about jobs share: links, the icon of a state, and the buttons of actions. */
import type { ComponentChildren } from 'preact'
import type { JobLink } from '../../../src/core/wire/monitoring/management-jobs.ts'
import { link } from '../address.ts'
import { named, visible } from '../words.ts'
import { schemaOf } from './action-fields.tsx'
import { Actions, type Preset } from './actions.tsx'
import { Glyph, type Mark } from './glyph.tsx'
import { queuePath } from './links.tsx'

export interface QueueProps {
  readonly cluster: string
  readonly name: string
}

/** The runs of a workflow are the jobs of the queue with this prefix and its name. */
export const WORKFLOW_PREFIX = 'workflow.'

const MARKS: Readonly<Record<string, Mark>> = {
  completed: 'ok',
  failed: 'critical',
  expired: 'warning',
}

/** Returns the URL of a queue's jobs, without the time range that the current page may have. */
export function jobsPage({ cluster, name }: QueueProps, filters: Record<string, string> = {}) {
  const anyTime = { range: null, since: null, until: null }
  return link(`${queuePath(`${cluster}/${name}`)}/jobs`, { ...anyTime, ...filters })
}

export function JobName({ cluster, job }: { readonly cluster: string; readonly job: JobLink }) {
  const path = `${queuePath(`${cluster}/${job.queue_name}`)}/jobs/${encodeURIComponent(job.job_id)}`
  return (
    <a href={link(path)}>
      <bdi>{named(job.job_id)}</bdi>
    </a>
  )
}

/** Links to the workflow whose runs are in this queue. */
export function WorkflowName({
  children,
  cluster,
  name,
}: QueueProps & { readonly children?: string }) {
  const workflow = name.slice(WORKFLOW_PREFIX.length)
  return (
    <a href={link(`/workflows/${encodeURIComponent(cluster)}/${encodeURIComponent(workflow)}`)}>
      {children ?? <bdi>{named(workflow)}</bdi>}
    </a>
  )
}

export function hasRuns({ name }: Pick<QueueProps, 'name'>): boolean {
  return name.startsWith(WORKFLOW_PREFIX)
}

/** The state must also be written beside the icon. */
export function StateGlyph({ state }: { readonly state: string }) {
  return <Glyph mark={MARKS[state] ?? 'info'} isQuiet />
}

interface JobActionsProps extends QueueProps {
  /** The input of each action that is offered, by its name. The user fills in a signal. */
  readonly inputs: Readonly<Record<string, Preset | false>>
  readonly children?: ComponentChildren
}

export function JobActions({ children, cluster, inputs, name }: JobActionsProps) {
  return (
    <Actions
      subject="queue"
      id={`${cluster}/${name}`}
      name={name}
      thing={{}}
      preset={(action) => {
        const input = inputs[action.name]
        const members = Object.keys(schemaOf(action).properties).filter(
          (one) => one !== 'signal' && one !== 'value',
        )
        return input ? Object.fromEntries(members.map((one) => [one, input[one]])) : undefined
      }}
    >
      {children}
    </Actions>
  )
}

/** Leads from the page of a queue to its jobs. */
export function JobLinks(queue: QueueProps) {
  return (
    <nav class="filters" aria-label="Jobs">
      {hasRuns(queue) && <WorkflowName {...queue}>Workflow</WorkflowName>}
      <a href={jobsPage(queue)}>All jobs</a>
      <a href={jobsPage(queue, { state: 'failed' })}>Failed jobs</a>
      <a href={jobsPage(queue, { state: 'running' })}>Running jobs</a>
      <a href={jobsPage(queue, { state: 'blocked' })}>Blocked jobs</a>
    </nav>
  )
}

/** Shows a text of several lines from an application. */
export function Lines({ text }: { readonly text: string }) {
  return <pre class="value">{text.split('\n').map(visible).join('\n')}</pre>
}
