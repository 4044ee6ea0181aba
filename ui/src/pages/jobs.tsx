/** Which jobs does a queue have, and which of them have failed? */
import type { ManagementAnswer } from '../../../src/core/wire/monitoring/management-answers.ts'
import { go, link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { JobErrors } from '../parts/job-errors.tsx'
import {
  hasRuns,
  JobActions,
  jobsPage,
  type QueueProps,
  WorkflowName,
} from '../parts/job-parts.tsx'
import { JobRows } from '../parts/job-rows.tsx'
import { Name } from '../parts/links.tsx'
import { hasTagsPage, TagsFilter, tagsPage } from '../parts/tag-search.tsx'
import { isRangeChosen, rangeName, rangeTitle, wholeRangeQuery } from '../range.ts'
import { capitalized, visible } from '../words.ts'

type JobList = ManagementAnswer<'/queues/{cluster}/{name}/jobs'>

const EVERY_MS = 5_000
const PAGE_SIZE = 50
const RETRYABLE = ['failed', 'cancelled', 'expired']
const STATES = ['blocked', 'waiting', 'running', 'suspended', 'completed', ...RETRYABLE, 'removed']

export function Jobs(queue: QueueProps) {
  const { cluster, name } = queue
  const [state, id, key, error, cursor] = ['state', 'id', 'key', 'error', 'cursor'].map(parameter)
  const tags = parameter('tags')
  const times = timesChosen()
  const query = { state, id, key, tags, error, cursor, limit: PAGE_SIZE, ...times }
  const parts = { cluster, name }
  const found = useAnswer('/queues/{cluster}/{name}/jobs', { parts, query }, EVERY_MS).value
  const isSearched = Boolean(id ?? key ?? tags ?? error ?? times.last ?? times.from ?? times.to)
  const retried = {
    state,
    job_ids: id && [id.trim()],
    key: key?.trim() || undefined,
    error: error?.trim() || undefined,
    since: times.last === undefined ? times.from : Math.floor(now.peek() - times.last),
    until: times.to,
  }
  // The action of a queue knows no tags, so it would retry more than the list shows.
  const canRetry =
    tags === undefined && RETRYABLE.includes(state ?? '') && Boolean(found.answer?.jobs.length)
  return (
    <>
      <h1>
        {hasRuns(queue) ? 'Runs of ' : 'Jobs of '}
        {hasRuns(queue) ? (
          <WorkflowName {...queue} />
        ) : (
          <Name kind="queue" id={`${cluster}/${name}`}>
            {name}
          </Name>
        )}
      </h1>
      <p class="lead">
        {times.last === undefined
          ? `Submitted ${(times.from ?? times.to) === undefined ? 'at any time' : 'in the time below'}, the newest first. `
          : `Submitted in the ${rangeTitle().toLowerCase()}, the newest first. `}
        {(isSearched || state !== undefined) && <a href={jobsPage(queue)}>Show all jobs</a>}
      </p>
      <nav class="filters" aria-label="State">
        {[undefined, ...statesOf(name)].map((one) => (
          <a
            key={one}
            href={link(null, { state: one ?? null, cursor: null })}
            aria-current={one === state ? 'true' : undefined}
          >
            {capitalized(one ?? 'all')}
          </a>
        ))}
      </nav>
      <div class="ask job-search">
        <TextFilter name="error" label="Error contains" />
        <TextFilter name="id" label="Id" />
        <TextFilter name="key" label="Key" />
        <TagsFilter />
        <TimeFilter name="since" label="Submitted from" />
        <TimeFilter name="until" label="Submitted until" />
      </div>
      {state === 'failed' && !isSearched && cursor === undefined && <Failures {...queue} />}
      <JobActions {...queue} inputs={{ 'job-retry': canRetry && retried }}>
        <span class="quiet">{`All ${state} jobs that match:`}</span>
      </JobActions>
      {tags !== undefined && hasTagsPage(cluster) && (
        <nav class="filters" aria-label="Tags">
          <a href={tagsPage(tags)}>Show, cancel or retry these tags in all queues</a>
        </nav>
      )}
      <Asked state={found}>{(list) => <JobTable queue={queue} list={list} />}</Asked>
    </>
  )
}

function Failures(queue: QueueProps) {
  const { answer } = useAnswer(
    '/queues/{cluster}/{name}/job-counts',
    { parts: { ...queue } },
    EVERY_MS,
  ).value
  return answer?.errors.length ? <JobErrors counts={answer} queue={queue} /> : null
}

/** Only the runs of a workflow can be suspended. */
function statesOf(queue: string): readonly string[] {
  return STATES.filter((state) => state !== 'suspended' || hasRuns({ name: queue }))
}

/** Unlike a chart, the list has no time limit unless the URL names one. */
function timesChosen(): Readonly<Record<string, number | undefined>> {
  if (isRangeChosen() && rangeName.value !== undefined) return wholeRangeQuery()
  return {
    from: Number(parameter('since')) || undefined,
    to: Number(parameter('until')) || undefined,
  }
}

interface FilterProps {
  /** The query parameter that holds the value. */
  readonly name: string
  readonly label: string
}

function TextFilter({ label, name }: FilterProps) {
  return (
    <label>
      {label}
      <input
        type="search"
        value={parameter(name) ?? ''}
        onInput={({ currentTarget: { value } }) =>
          go(link(null, { [name]: value, cursor: null }), true)
        }
      />
    </label>
  )
}

function TimeFilter({ label, name }: FilterProps) {
  const date = new Date(Number(parameter(name)) * 1000)
  const local = new Date(date.getTime() - date.getTimezoneOffset() * 60_000)
  const choose = (text: string): void => {
    const seconds = Date.parse(text) / 1000
    go(link(null, { [name]: seconds > 0 ? `${seconds}` : null, range: null, cursor: null }), true)
  }
  return (
    <label>
      {label}
      <input
        type="datetime-local"
        // A field that followed the URL would lose what has been typed of a date.
        key={parameter(name)}
        defaultValue={local.toJSON()?.slice(0, 16)}
        onBlur={(event) => choose(event.currentTarget.value)}
        onKeyDown={(event) => event.key === 'Enter' && choose(event.currentTarget.value)}
      />
    </label>
  )
}

function JobTable({ list, queue }: { readonly list: JobList; readonly queue: QueueProps }) {
  const { is_partial: isPartial, jobs, missing, page } = list
  return (
    <>
      {missing !== null && <p class="nothing warn">{visible(missing)}</p>}
      {jobs.length === 0 && !isPartial && (
        <p class="nothing">No job matches. Messages that were sent without submit are not jobs.</p>
      )}
      {jobs.length > 0 && <JobRows jobs={jobs} queue={queue} />}
      {isPartial && <p class="nothing">The search has not reached the older jobs yet.</p>}
      <nav class="filters" aria-label="Pages">
        {parameter('cursor') !== undefined && (
          <a href={link(null, { cursor: null })}>Newest jobs</a>
        )}
        {page.next_cursor !== null && (
          <a href={link(null, { cursor: page.next_cursor })} onClick={() => scrollTo(0, 0)}>
            {isPartial ? 'Search older jobs' : 'Older jobs'}
          </a>
        )}
      </nav>
    </>
  )
}
