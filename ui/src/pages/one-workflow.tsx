/** Where are the runs of one workflow: what do they wait for, and which steps are slow or fail? */
import type { JobCounts } from '../../../src/core/wire/monitoring/management-jobs.ts'
import { useAnswer } from '../data/answer.ts'
import { now, problemsOf } from '../data/fabric.ts'
import { WORK_EVERY_MS } from '../data/work-changes.ts'
import { Asked } from '../parts/asked.tsx'
import { InvestigateLink } from '../parts/investigation.tsx'
import { JobErrors } from '../parts/job-errors.tsx'
import {
  JobActions,
  JobName,
  jobsPage,
  type QueueProps,
  WORKFLOW_PREFIX,
} from '../parts/job-parts.tsx'
import { JobRows } from '../parts/job-rows.tsx'
import { Name } from '../parts/links.tsx'
import { Listing } from '../parts/listing.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { Schedules } from '../parts/schedules.tsx'
import { WorkCharts } from '../parts/work-charts.tsx'
import { workPage } from '../parts/work-table.tsx'
import { rangeTitle, wholeRangeQuery } from '../range.ts'
import { amount, capitalized, compareNames, duration, named, visible, whole } from '../words.ts'

interface WorkflowProps {
  readonly cluster: string
  readonly workflow: string
}

interface CountsProps {
  readonly counts: JobCounts
  readonly queue: QueueProps
}

const EVERY_MS = 5_000
const LATEST_RUNS = 10
const OPEN_STATES = ['waiting', 'running', 'suspended']
/** The other states are shown only if a run has them. */
const USUAL_STATES = [...OPEN_STATES, 'completed', 'failed', 'cancelled']

export function OneWorkflow({ cluster, workflow }: WorkflowProps) {
  const queue = { cluster, name: WORKFLOW_PREFIX + workflow }
  const id = `${cluster}/${queue.name}`
  const state = useAnswer('/queues/{cluster}/{name}/job-counts', { parts: queue }, EVERY_MS)
  const problems = problemsOf('queue', id)
  return (
    <>
      <h1>
        {'Workflow '}
        <bdi>{named(workflow)}</bdi>
        <InvestigateLink kind="run" name={workflow} />
      </h1>
      <Asked state={state.value}>
        {(counts) => (
          <>
            <p class="lead">
              {'Ended runs count for as long as the queue '}
              <Name kind="queue" id={id}>
                {queue.name}
              </Name>
              {' keeps them.'}
            </p>
            {counts.missing !== null && <p class="nothing warn">{visible(counts.missing)}</p>}
            <States counts={counts} queue={queue} />
            <ProblemList problems={problems} detail="normal" />
            <Waits counts={counts} queue={queue} />
            <Schedules counts={counts} />
            <LatestRuns {...queue} />
            <Steps cluster={cluster} workflow={workflow} />
            <JobErrors counts={counts} queue={queue} />
            <JobActions
              {...queue}
              inputs={{ 'job-retry': counts.errors.length > 0 && { state: 'failed' } }}
            >
              <span class="quiet">All failed runs:</span>
            </JobActions>
            <WorkCharts
              scope={{ kind: 'run', name: workflow, cluster }}
              marked={problems}
              hidesEmpty
            />
          </>
        )}
      </Asked>
    </>
  )
}

function States({ counts: { is_partial: isPartial, states }, queue }: CountsProps) {
  const counts = new Map(states.map(({ count, state }) => [state, count]))
  const textOf = (state: string): string => {
    const count = whole(counts.get(state) ?? 0)
    if (!isPartial || OPEN_STATES.includes(state)) return count
    return state === 'completed' ? '–' : `${count}+`
  }
  return (
    <nav class="run-states" aria-label="Runs by state">
      {[...new Set([...USUAL_STATES, ...counts.keys()])].map((state) => (
        <a key={state} href={jobsPage(queue, { state })}>
          {`${capitalized(state)} `}
          <b class={state === 'failed' && counts.has(state) ? 'crit' : ''}>{textOf(state)}</b>
        </a>
      ))}
    </nav>
  )
}

function Waits({ counts, queue: { cluster, name } }: CountsProps) {
  return (
    <Listing
      title="Open runs"
      none="No run is open."
      heads={[
        ['Waiting for'],
        ['Longest waiting run', 'w-job p2'],
        ['Runs', 'num w-figure'],
        ['Longest', 'num w-number'],
      ]}
    >
      {counts.waits.map(({ count, job_id, reason, since }) => (
        <tr key={reason}>
          <td class="wrap">{capitalized(visible(reason))}</td>
          <td class="p2">
            {job_id !== null && <JobName cluster={cluster} job={{ queue_name: name, job_id }} />}
          </td>
          <td class="num">{whole(count)}</td>
          <td class="num">{since === null ? '–' : duration(Math.max(0, now.value - since))}</td>
        </tr>
      ))}
    </Listing>
  )
}

function LatestRuns(queue: QueueProps) {
  const asked = { parts: { ...queue }, query: { limit: LATEST_RUNS } }
  const { answer } = useAnswer('/queues/{cluster}/{name}/jobs', asked, EVERY_MS).value
  if (!answer?.jobs.length) return null
  return (
    <section class="latest-runs">
      <div class="head">
        <h2>Latest runs</h2>
        <a class="end" href={jobsPage(queue)}>
          All runs
        </a>
      </div>
      <JobRows jobs={answer.jobs} queue={queue} />
    </section>
  )
}

function Steps({ cluster, workflow }: WorkflowProps) {
  const query = { kind: 'step', cluster, ...wholeRangeQuery() }
  const { answer } = useAnswer('/work', { query }, WORK_EVERY_MS).value
  if (answer === undefined) return null
  const steps = answer.work
    .filter(({ name }) => name.startsWith(`${workflow}/`))
    .sort((a, b) => compareNames(a.name, b.name))
  const isPartial = answer.work.some(({ name }) => name === '(other)')
  return (
    <Listing
      title={`Steps: ${rangeTitle().toLowerCase()}${isPartial ? ' (rare steps may be missing)' : ''}`}
      none="No attempt of a step has ended in this time."
      heads={[
        ['Step'],
        ['Attempts', 'num w-figure'],
        ['Failures', 'num w-figure'],
        ['p50 ms', 'num w-figure p2'],
        ['p95 ms', 'num w-figure'],
      ]}
    >
      {steps.map(({ count, errors: [error], failures, name, p50_ms, p95_ms }) => (
        <tr key={name}>
          <td class="wrap">
            <a href={workPage('step', name)}>
              <bdi>{named(name.slice(workflow.length + 1))}</bdi>
            </a>
            {error !== undefined && <div class="quiet">{visible(error.example)}</div>}
          </td>
          <td class="num">{whole(count)}</td>
          <td class={`num ${failures > 0 ? 'warn strong' : ''}`}>{whole(failures)}</td>
          <td class="num p2">{amount(p50_ms)}</td>
          <td class="num">{amount(p95_ms)}</td>
        </tr>
      ))}
    </Listing>
  )
}
