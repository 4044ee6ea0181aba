/** Formats jobs for a terminal. Their texts come from applications, so all of them are escaped. */
import {
  applicationTags,
  eventKeyOf,
  type JobDetail,
  type JobLink,
  type JobRow,
  type JobValue,
  withoutMatchTags,
} from '../../core/wire/index.ts'
import { tagsText, termsOf } from '../../jobs/wire/index.ts'
import { printable } from './output/lines.ts'
import { spanText } from './output/span-text.ts'
import { type Cell, colors, localTime, tableText, wrappedLines } from './output/table.ts'
import { timelineLines } from './run-timeline.ts'

const LINKS_SHOWN = 20

export function jobListText(jobs: readonly (JobRow & { readonly queue_name?: string })[]): string {
  const queue = jobs[0]?.queue_name === undefined ? [] : ['Queue']
  // The id of a run that an event has started does not say what the run is about.
  const hasEvents = jobs.some(({ tags }) => eventKeyOf(tags) !== undefined)
  const about = hasEvents ? ['Event key', 'Tags'] : []
  return tableText({
    head: [...queue, 'Id', 'State', 'Submitted', 'Attempts', 'Key', ...about, 'Error'],
    rows: jobs.map(({ attempts, error, job_id, key, queue_name, state, submitted_at, tags }) => [
      ...given(queue_name ?? null),
      job_id,
      stateCell(state),
      localTime(submitted_at),
      `${attempts}`,
      key ?? '-',
      ...(hasEvents ? [eventKeyOf(tags) ?? '-', tagsText(applicationTags(tags)) || '-'] : []),
      wrappedLines(error ?? '-'),
    ]),
  })
}

/** @param now The node's time in Unix seconds. */
export function jobText(
  queue: string,
  job: JobDetail,
  now: number,
  name = `Job ${job.job_id} of queue ${queue}`,
): string {
  const { children, ended_at, error, key, parents, payload, result, trace_id, withheld } = job
  const awaited = children.filter(({ is_awaited }) => is_awaited)
  const facts: [string, readonly string[]][] = [
    ['Error', given(error)],
    ['Submitted', [localTime(job.submitted_at)]],
    ['Ended', ended_at === null ? [] : [localTime(ended_at)]],
    [
      'Cancel',
      job.cancel_asked_at === undefined ? [] : [`asked for at ${localTime(job.cancel_asked_at)}`],
    ],
    ['Key', given(key)],
    ['Tags', termsOf(withoutMatchTags(job.tags))],
    ['Release', job.releases ?? []],
    ['Progress', job.progress],
    ['Waits for', [...linkLines(awaited), ...obstacleLines(job)]],
    ['Children', linkLines(children.filter(({ is_awaited }) => !is_awaited))],
    ['Parents', linkLines(parents)],
    ['Trace', given(trace_id)],
    ['Payload', withheld === null ? valueLines(payload) : [withheld]],
    ['Result', valueLines(result)],
  ]
  const lines = facts.flatMap(([label, values]) =>
    values.map((value, at) => `${(at === 0 ? label : '').padEnd(10)} ${printable(value)}`),
  )
  const title = colors.bold(`${name}: ${job.state}`)
  return [
    title,
    ...lines,
    ...timelineLines(job, now),
    ...attemptsText(job),
    ...stackTraceLines(job),
  ].join('\n')
}

/** Stack traces follow the tables, in whose cells their lines would be wrapped. */
function stackTraceLines({ stack_trace: ofJob, steps }: JobDetail): string[] {
  const linesOf = (title: string, trace: string | undefined) =>
    trace === undefined
      ? []
      : ['', colors.bold(printable(title)), ...trace.split('\n').map((line) => printable(line))]
  return [
    ...steps.flatMap(({ name, stack_trace }) => linesOf(`Error of step ${name}`, stack_trace)),
    ...linesOf('Error of the latest failed attempt', ofJob),
  ]
}

function attemptsText({ attempt_log: attempts, state }: JobDetail): string[] {
  if (attempts.length === 0) return []
  const rows = attempts.map(({ attempt, ended_at, error, started_at, worker }, at) => {
    const isRunning = state === 'running' && at === attempts.length - 1
    const open = isRunning ? 'still running' : 'unknown'
    const took = ended_at === null ? open : spanText(ended_at - started_at)
    return [`${attempt}`, worker, localTime(started_at), took, wrappedLines(error ?? '-')]
  })
  return [tableText({ head: ['Attempt', 'Worker', 'Started', 'Took', 'Error'], rows })]
}

function stateCell(state: string): Cell {
  return state === 'failed' || state === 'expired' ? { text: state, paint: colors.red } : state
}

function given(text: string | null): string[] {
  return text === null ? [] : [text]
}

function obstacleLines(job: JobDetail): string[] {
  const { delayed_until: until, slot_holders: holders = [], wait_reason: reason } = job
  if (reason === undefined) return []
  if (until !== undefined) return [`${reason} at ${localTime(until)}`]
  return holders.length === 0 ? [reason] : [`${reason}, behind these runs:`, ...holders]
}

function linkLines(links: readonly JobLink[]): string[] {
  const lines = links.slice(0, LINKS_SHOWN).map((one) => `${one.queue_name} ${one.job_id}`)
  const more = links.length - LINKS_SHOWN
  return more > 0 ? [...lines, `and ${more} more, which --json lists`] : lines
}

function valueLines(value: JobValue | null): string[] {
  if (value === null) return []
  return value.is_cut ? [value.json, 'This is only its beginning.'] : [value.json]
}
