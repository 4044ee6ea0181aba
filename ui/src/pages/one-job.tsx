/** What happened to one job: who worked on it, why did it fail, and what depends on it? */
import { traceIdOf, traceKeyOfMessage } from '../../../src/core/base/call-graph/trace-ids.ts'
import type {
  JobDetail,
  JobLink,
  JobValue,
} from '../../../src/core/wire/monitoring/management-jobs.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { asSentence } from '../parts/actions.tsx'
import { Asked } from '../parts/asked.tsx'
import { Commands, Copy } from '../parts/command.tsx'
import { Output } from '../parts/job-output.tsx'
import {
  hasRuns,
  JobActions,
  JobName,
  jobsPage,
  Lines,
  type QueueProps,
  StateGlyph,
  WorkflowName,
} from '../parts/job-parts.tsx'
import { Name } from '../parts/links.tsx'
import { Facts, Listing } from '../parts/listing.tsx'
import { awaitedBy, RunTimeline } from '../parts/run-timeline.tsx'
import { TagLinks } from '../parts/tag-search.tsx'
import { capitalized, clock, counted, elapsed, named, visible } from '../words.ts'

interface JobProps {
  readonly job: JobDetail
}

export function OneJob({ id, ...queue }: QueueProps & { readonly id: string }) {
  const { cluster, name } = queue
  const state = useAnswer('/queues/{cluster}/{name}/jobs/{id}', { parts: { cluster, name, id } })
  const missing = (
    <>
      <h1>
        {'No job '}
        <bdi>{named(id)}</bdi>
      </h1>
      <p class="lead">
        {`${capitalized(asSentence(state.value.problem?.message ?? ''))} `}
        <a href={jobsPage(queue)}>All jobs of the queue</a>
      </p>
    </>
  )
  const chosen = { job_ids: [id] }
  return (
    <Asked state={state.value} missing={missing}>
      {({ job }) => (
        <>
          <h1 class="title">
            <StateGlyph state={job.state} />
            <bdi>{named(id)}</bdi>
          </h1>
          <p class="lead">{sentenceOf(job)}</p>
          <JobActions
            {...queue}
            inputs={{
              'job-retry': job.can_retry && chosen,
              'job-signal': job.can_cancel && hasRuns(queue) && chosen,
              'job-cancel': job.can_cancel && chosen,
              'job-erase': { job_id: id },
            }}
          />
          <JobFacts job={job} queue={queue} />
          <Failure job={job} />
          <RunTimeline cluster={cluster} job={job} run={{ queue: name, id }} />
          {job.has_output === true && job.withheld === null && (
            <Output key={`${cluster} ${name} ${id}`} {...queue} id={id} endedAt={job.ended_at} />
          )}
          <Attempts job={job} />
          <Progress job={job} />
          <Relatives
            title="Started"
            cluster={cluster}
            jobs={job.steps.flatMap((step) => step.job ?? [])}
          />
          <Relatives title="Depends on" cluster={cluster} jobs={job.children} />
          <Relatives title="Needed by" cluster={cluster} jobs={job.parents} />
          <Data job={job} title={hasRuns(queue) ? 'Input' : 'Payload'} />
          <section>
            <Commands>{job.commands}</Commands>
          </section>
        </>
      )}
    </Asked>
  )
}

function sentenceOf({
  attempts,
  children,
  delayed_until: until,
  ended_at: ended,
  error,
  slot_holders: holders,
  state,
  steps,
  wait_reason: reason,
}: JobDetail): string {
  const awaited = children.filter(({ is_awaited }) => is_awaited).length
  if (awaited > 0) return `This job is blocked: it waits for ${counted(awaited, 'other job')}.`
  if (reason !== undefined) {
    const waits = `This run waits for ${visible(reason)}`
    if (until !== undefined) return `${waits} at ${clock(until, now.value, true)}.`
    if (holders === undefined || holders.length === 0) return `${waits}.`
    return `${waits}, behind ${holders.map((id) => named(id)).join(', ')}.`
  }
  if (state === 'suspended') {
    const signals = awaitedBy(steps.filter((step) => step.state === 'waiting'))
    return `This run ${signals ? `waits for ${signals}` : 'sleeps or waits'}, and holds no worker meanwhile.`
  }
  if (ended === null) return `This job is ${named(state)}.`
  // In a run, only steps have attempts.
  const tried = attempts === 0 || steps.length > 0 ? '' : ` after ${counted(attempts, 'attempt')}`
  const what = `${capitalized(named(state))} at ${clock(ended, now.value, true)}${tried}`
  return asSentence(error === null ? what : `${what}: ${error}`)
}

function JobFacts({ job, queue }: JobProps & { readonly queue: QueueProps }) {
  const { ended_at: ended, key, releases = [], submitted_at: submitted } = job
  // The id of the job would not do, because another queue may have the same one.
  const trace = job.trace_id ?? traceIdOf(traceKeyOfMessage(queue.name, job.job_id))
  return (
    <Facts>
      {[
        hasRuns(queue) && ['Workflow', <WorkflowName key="" {...queue} />],
        [
          'Queue',
          <a key="" href={jobsPage(queue)}>
            <bdi>{named(queue.name)}</bdi>
          </a>,
        ],
        releases.length > 0 && ['Release', releases.map((one) => named(one)).join(', then ')],
        ['Submitted', clock(submitted, now.value, true)],
        job.cancel_asked_at !== undefined && [
          'Asked to cancel',
          clock(job.cancel_asked_at, now.value, true),
        ],
        ended !== null && ['Ended after', elapsed(ended - submitted)],
        key !== null && [
          'Key',
          <a key="" href={jobsPage(queue, { key })}>
            <bdi>{named(key)}</bdi>
          </a>,
        ],
        job.tags !== undefined && [
          'Tags',
          <TagLinks key="" cluster={queue.cluster} tags={job.tags} />,
        ],
        ['Trace', <Name key="" kind="call" id={trace} />],
      ]}
    </Facts>
  )
}

function Attempts({ job: { attempt_log: attempts, state, steps } }: JobProps) {
  const took = (
    { ended_at: ended, started_at: started }: (typeof attempts)[number],
    at: number,
  ) => {
    if (ended !== null) return elapsed(ended - started)
    return state === 'running' && at === attempts.length - 1 ? 'running' : 'unknown'
  }
  return (
    <Listing
      // A run returns to a worker after each wait, which does not count as another attempt.
      title={steps.length > 0 ? 'Time on workers' : 'Attempts'}
      none="No attempt is recorded."
      heads={[
        ...(steps.length > 0 ? [] : [['Attempt', 'w-count'] as const]),
        ['Worker and error'],
        ['Started', 'num w-short p2'],
        ['Took', 'num w-number'],
      ]}
    >
      {attempts.map((one, at) => (
        <tr key={`${one.attempt} ${one.started_at}`} class="attempt">
          {steps.length === 0 && <td>{one.attempt}</td>}
          <td>
            <bdi>{named(one.worker)}</bdi>
            <span class="below">{clock(one.started_at, now.value, true)}</span>
            {one.error !== null && <div class="crit">{visible(one.error)}</div>}
          </td>
          <td class="num p2">{clock(one.started_at, now.value, true)}</td>
          <td class="num">{took(one, at)}</td>
        </tr>
      ))}
    </Listing>
  )
}

function Failure({ job: { stack_trace: trace } }: JobProps) {
  if (trace === undefined) return null
  return (
    <section>
      <div class="head">
        <h2>Error of the latest failed attempt</h2>
        <span class="faint">
          <Copy label="Stack trace">{trace}</Copy>
        </span>
      </div>
      <Lines text={trace} />
    </section>
  )
}

function Progress({ job: { progress } }: JobProps) {
  if (progress.length === 0) return null
  return (
    <section>
      <h2>Progress</h2>
      <pre class="value">{progress.map(visible).join('\n')}</pre>
    </section>
  )
}

interface RelativesProps {
  readonly title: string
  readonly cluster: string
  readonly jobs: readonly (JobLink & { readonly is_awaited?: boolean })[]
}

function Relatives({ cluster, jobs, title }: RelativesProps) {
  if (jobs.length === 0) return null
  const noun = jobs.every(({ queue_name: name }) => hasRuns({ name })) ? 'run' : 'job'
  return (
    <section>
      <h2>{`${title} ${counted(jobs.length, noun)}`}</h2>
      <ul class="relatives">
        {jobs.map((job, at) => (
          <li key={at}>
            <JobName cluster={cluster} job={job} />
            <span class="faint">
              {' of '}
              <bdi>{named(job.queue_name)}</bdi>
            </span>
            {job.is_awaited === true && <span class="warn">, still awaited</span>}
          </li>
        ))}
      </ul>
    </section>
  )
}

function Data({
  job: { payload, result, withheld },
  title,
}: JobProps & { readonly title: string }) {
  if (withheld !== null)
    return (
      <section>
        <h2>{`${title}, result and stack traces`}</h2>
        <p class="quiet">{visible(withheld)}</p>
      </section>
    )
  return (
    <>
      <Value title={title} value={payload} />
      <Value title="Result" value={result} />
    </>
  )
}

/** The JSON is shown as it was stored, because parsing it would round large numbers. */
function Value({ title, value }: { readonly title: string; readonly value: JobValue | null }) {
  if (value === null) return null
  return (
    <section>
      <div class="head">
        <h2>{title}</h2>
        <span class="faint">
          {value.is_cut ? 'Only the beginning is shown.' : <Copy label={title}>{value.json}</Copy>}
        </span>
      </div>
      <Lines text={value.json} />
    </section>
  )
}
