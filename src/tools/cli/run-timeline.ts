/** Formats the run of a workflow as a timeline, with a row for each step, wait and signal. */
import type { JobDetail, RunStep } from '../../core/wire/index.ts'
import { spanText } from './output/span-text.ts'
import { localTime, tableText, wrappedLines } from './output/table.ts'

const BAR_WIDTH = 20

/**
 * Returns no lines for a job without steps and signals.
 * @param now Unix seconds.
 */
export function timelineLines(job: JobDetail, now: number): string[] {
  const { signals, step_count: count, steps } = job
  if (steps.length + signals.length === 0) return []
  const starts = [...steps.map((step) => step.started_at), ...signals.map(({ at }) => at)]
  const start = Math.min(...starts)
  const end = Math.max(...starts, job.ended_at ?? now)
  const column = (at: number) =>
    Math.min(BAR_WIDTH - 1, Math.floor((BAR_WIDTH * (at - start)) / Math.max(end - start, 0.001)))
  const bar = (from: number, to: number, mark: string) =>
    ' '.repeat(column(from)) + mark.repeat(Math.max(0, column(to) - column(from)) + 1)
  const rows = [
    ...steps.map((step) => {
      const { attempts, kind, name, started_at: at, state } = step
      const to = step.ended_at ?? end
      const drawn = bar(at, to, attempts.length > 0 ? '#' : '-')
      const notes = notesOf(step, job.ended_at === null).flatMap(wrappedLines)
      return { at, cells: [name, kind, state, localTime(at), spanText(to - at), drawn, notes] }
    }),
    ...signals.map(({ at, is_unused: isUnused, name }) => ({
      at,
      cells: [
        name,
        'signal',
        'received',
        localTime(at),
        '',
        bar(at, at, '*'),
        isUnused ? 'not used' : '',
      ],
    })),
  ]
  const table = tableText({
    head: ['Step', 'Kind', 'State', 'Started', 'Took', 'Timeline', 'Details'],
    rows: rows.sort((a, b) => a.at - b.at).map(({ cells }) => cells),
  })
  return count > steps.length ? [`The latest ${steps.length} of ${count} steps:`, table] : [table]
}

function notesOf(
  { attempts, error, is_retry_after, job, limit, request, result, wake_at }: RunStep,
  isOpen: boolean,
): string[] {
  const failures = attempts.flatMap((one) =>
    one.error === null
      ? []
      : `attempt failed after ${spanText(one.ended_at - one.started_at)}: ${one.error}`,
  )
  const next = attempts.length > 0 ? 'next attempt at' : 'until'
  return [
    ...(job === null ? [] : [`${job.queue_name} ${job.job_id}`]),
    ...(failures.length === 0 && error !== null ? [error] : failures),
    ...(request === undefined ? [] : [`for request '${request}'`]),
    ...(limit !== undefined && isOpen ? [`for limit '${limit}'`] : []),
    ...(wake_at !== null && isOpen
      ? [`${next} ${localTime(wake_at)}${is_retry_after ? ', as Retry-After asks' : ''}`]
      : []),
    ...(result === null ? [] : [`result: ${result.json}${result.is_cut ? '…' : ''}`]),
  ]
}
