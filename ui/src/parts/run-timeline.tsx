/** Shows the run of a workflow as a timeline, with a lane for each step, wait and signal. */
import type { ComponentChildren } from 'preact'
import type { JobDetail, RunStep } from '../../../src/core/wire/monitoring/management-jobs.ts'
import { now } from '../data/fabric.ts'
import { clock, counted, duration, elapsed, joined, named, visible, whole } from '../words.ts'
import { Actions } from './actions.tsx'
import { JobName, Lines } from './job-parts.tsx'
import { type RepeatedSteps, repeatedSteps } from './repeated-steps.ts'
import { type StepNode, stepTree } from './step-tree.ts'

interface Axis {
  /** Unix seconds. */
  readonly start: number
  readonly end: number
}

const FAR_SECONDS = 3_600
const AWAITED_MAX = 6

const KINDS: Readonly<Record<string, string>> = {
  call: 'call',
  job: 'job',
  sleep: 'sleep',
  wait: 'wait for a signal',
}

interface Run {
  readonly queue: string
  readonly id: string
}

export function RunTimeline({
  cluster,
  job,
  run,
}: {
  readonly cluster: string
  readonly job: JobDetail
  readonly run: Run
}) {
  const { signals, step_count: count, steps } = job
  if (steps.length + signals.length === 0) return null
  const starts = [...steps.map((step) => step.started_at), ...signals.map(({ at }) => at)]
  const start = Math.min(
    ...starts,
    count > steps.length ? Number.POSITIVE_INFINITY : job.submitted_at,
  )
  const ends = steps.map((step) => step.ended_at ?? start)
  const axis = { start, end: Math.max(...starts, ...ends, job.ended_at ?? now.value) }
  const isOpen = job.ended_at === null
  const lanes = [
    ...lanesOf(stepTree(steps), { axis, cluster, isOpen, run }, 0),
    ...signals.map(({ at, is_unused: isUnused, name }, place) => ({
      at,
      lane: (
        <li key={`signal ${place}`} class="lane timed">
          <span>
            <bdi>{named(name)}</bdi>
            <span class="faint"> signal received{isUnused && ', not used'}</span>
          </span>
          <div class="bar">
            <Bar axis={axis} from={at} to={at} tone="signal" />
          </div>
          <span class="num faint">{clock(at, now.peek(), true)}</span>
        </li>
      ),
    })),
  ]
  return (
    <section class="run">
      <h2>
        {count > steps.length
          ? `The latest ${whole(steps.length)} of ${counted(count, 'step')}`
          : 'Timeline'}
      </h2>
      <ul aria-label="Steps">{inOrder(lanes)}</ul>
      <div class="axis lanes-axis timed-axis" aria-hidden="true">
        <span>{clock(axis.start, now.peek(), true)}</span>
        <span>{isOpen ? 'now' : clock(axis.end, now.peek(), true)}</span>
      </div>
    </section>
  )
}

interface StepProps {
  readonly axis: Axis
  readonly cluster: string
  /** Whether the run has not ended yet. */
  readonly isOpen: boolean
  readonly run: Run
  readonly step: RunStep
}

type Shared = Omit<StepProps, 'step'>

interface Lane {
  readonly at: number
  readonly lane: ComponentChildren
}

function inOrder(lanes: readonly Lane[]): ComponentChildren {
  return lanes.toSorted((a, b) => a.at - b.at).map(({ lane }) => lane)
}

function lanesOf(nodes: readonly StepNode[], shared: Shared, depth: number): Lane[] {
  const repeats = repeatedSteps(nodes.flatMap((one) => (one.children.length > 0 ? [] : one.all)))
  const folded = new Set(repeats.flatMap((one) => one.steps))
  // What the run is waiting for comes first.
  const placeOf = (steps: readonly RunStep[]) =>
    Math.min(...steps.map((one) => (shared.isOpen && one.state === 'waiting' ? 0 : one.started_at)))
  return [
    ...repeats.map((one) => ({
      at: placeOf(one.steps),
      lane: <Repeats key={`repeats ${one.pattern}`} {...shared} {...one} />,
    })),
    ...nodes
      .filter(({ step }) => step === undefined || !folded.has(step))
      .map((node) => ({
        at: placeOf(node.all),
        lane: <Subtree key={`${node.isBranch} ${node.name}`} {...shared} {...{ depth, node }} />,
      })),
  ]
}

function Subtree({
  depth,
  node,
  ...shared
}: Shared & { readonly depth: number; readonly node: StepNode }) {
  const { children, isBranch, name, step } = node
  return (
    <>
      {step === undefined ? (
        <li class="lane timed">
          <span>
            <bdi>{named(name)}</bdi>
            {isBranch && <span class="faint"> branch of a race</span>}
          </span>
        </li>
      ) : (
        <Step {...shared} step={step} />
      )}
      {children.length > 0 && (
        <li class="nested" style={{ '--depth': `${depth + 1}` }}>
          <ul aria-label={named(name)}>{inOrder(lanesOf(children, shared, depth + 1))}</ul>
        </li>
      )}
    </>
  )
}

/** Names the signals and requests of these steps, in words that fit after "waits for". */
export function awaitedBy(steps: readonly RunStep[]): string {
  const names = steps.flatMap(({ request, signal_names: signals = [] }) =>
    request === undefined
      ? signals.map((one) => `signal '${named(one)}'`)
      : `request '${named(request)}'`,
  )
  const all = [...new Set(names)]
  const more = all.splice(AWAITED_MAX).length
  return joined(more > 0 ? [...all, `${whole(more)} more`] : all, 'or')
}

function Repeats({ pattern, steps, ...shared }: Shared & RepeatedSteps) {
  const spans = steps.map(({ ended_at, name, started_at: from }) => ({
    name,
    from,
    to: ended_at ?? from,
  }))
  return (
    <li class="repeats">
      <details>
        <summary class="lane timed">
          <span>
            <bdi>{named(pattern)}</bdi>
            <span class="faint">{` ${counted(steps.length, 'step')}`}</span>
          </span>
          <span class="bar">
            {spans.map(({ name, ...span }) => (
              <Bar key={name} axis={shared.axis} tone="" {...span} />
            ))}
          </span>
          <span class="num">
            {elapsed(spans.reduce((sum, { from, to }) => sum + to - from, 0))}
          </span>
        </summary>
        <ul aria-label={named(pattern)}>
          {steps.map((step) => (
            <Step key={step.name} {...shared} step={step} />
          ))}
        </ul>
      </details>
    </li>
  )
}

function Step({ axis, cluster, isOpen, run, step }: StepProps) {
  const { attempts, error, job, kind, name, result, started_at: from, state } = step
  const to = step.ended_at ?? axis.end
  const awaited = awaitedBy([step])
  const notes = [
    awaited ? `wait for ${awaited}` : KINDS[kind],
    attempts.length > 1 && counted(attempts.length, 'attempt'),
  ]
  const lastError = error ?? attempts.findLast((one) => one.error !== null)?.error ?? null
  return (
    <li class="lane timed">
      <span>
        <bdi>{named(name)}</bdi>
        <span class="faint">{` ${notes.filter(Boolean).join(', ')} `}</span>
        {job !== null && <JobName cluster={cluster} job={job} />}
        <Actions
          isQuiet
          subject="queue"
          id={`${cluster}/${run.queue}`}
          name={`${run.id} at step ${name}`}
          thing={{}}
          preset={(action) =>
            action.name === 'job-fork' ? { job_id: run.id, step: name } : undefined
          }
        />
        {state === 'waiting' && <div class="strong">{isOpen ? waitText(step) : 'Did not end'}</div>}
        {state === 'timed_out' && <div class="warn">Timed out</div>}
        {lastError !== null && (
          <div class={error === null ? 'faint' : 'crit'}>
            {`${state === 'failed' ? 'Failed' : 'An attempt failed'}: ${visible(lastError)}`}
          </div>
        )}
        {result !== null && (
          <div class="quiet">
            <code>{`${visible(result.json)}${result.is_cut ? '…' : ''}`}</code>
          </div>
        )}
      </span>
      <div class="bar">
        <Bar
          axis={axis}
          from={from}
          to={to}
          tone={state === 'failed' && attempts.length === 0 ? 'critical' : 'waited'}
        />
        {attempts.map((one, at) => (
          <Bar
            key={at}
            axis={axis}
            from={one.started_at}
            to={one.ended_at}
            tone={one.error === null ? '' : 'critical'}
            title={`${clock(one.started_at, now.peek(), true)}, ${elapsed(one.ended_at - one.started_at)} ${visible(one.error ?? '')}`}
          />
        ))}
      </div>
      <span class="num">{elapsed(to - from)}</span>
      {step.stack_trace !== undefined && (
        <details class="stack-trace">
          <summary>Stack trace</summary>
          <Lines text={step.stack_trace} />
        </details>
      )}
    </li>
  )
}

function waitText({ attempts, is_retry_after, kind, limit, wake_at: wake }: RunStep): string {
  if (limit !== undefined) return `Waiting for limit '${limit}'`
  if (wake === null) return kind === 'step' || kind === 'call' ? 'Begun' : 'Waiting'
  const left = wake - now.peek()
  const when = clock(wake, now.peek(), true)
  const far = left >= FAR_SECONDS ? ` (in ${duration(left)})` : ''
  if (attempts.length > 0)
    return `Next attempt at ${when}${far}${is_retry_after ? ', as Retry-After asks' : ''}`
  return kind === 'sleep'
    ? `Sleeping until ${when}${far}`
    : `Waiting until ${when} at the latest${far}`
}

interface BarProps {
  readonly axis: Axis
  readonly from: number
  readonly to: number
  readonly tone: string
  readonly title?: string
}

function Bar({ axis: { end, start }, from, title, to, tone }: BarProps) {
  const percent = (seconds: number): string => `${(100 * seconds) / Math.max(end - start, 0.001)}%`
  return (
    <i
      class={tone}
      title={title}
      style={{ left: percent(from - start), width: percent(to - from) }}
    />
  )
}
