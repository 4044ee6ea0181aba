/** Says what holds up one run or job, and compares its time with that of the usual ones. */
import { foldIds } from '../../base/index.ts'
import {
  type JobDetail,
  jobWaitReason,
  OPEN_WORK,
  type RunStep,
  WAIT_FOR_TIMER,
} from '../../wire/index.ts'
import { NOTHING } from '../accounts/entries.ts'
import { stagesOf } from '../accounts/load.ts'
import { Sheet } from '../accounts/sheet.ts'
import { withCauses } from './chain.ts'
import type { Link, Measured, Work } from './comparison.ts'
import { timeLink } from './links.ts'

/** A run that takes less than this many times the usual time has no cause to look for. */
const RATIO_MIN = 1.5
const WAITS_MAX = 5

/** Returns what an open run or job waits for, in words that fit after "waits for". */
export function waitsOf(job: JobDetail): string[] {
  if (job.ended_at !== null) return []
  const waits = [
    ...(job.wait_reason === undefined ? [] : [job.wait_reason]),
    ...job.steps.filter(({ state }) => state === 'waiting').map(waitOf),
  ]
  if (waits.length > 0) return [...new Set(waits)].slice(0, WAITS_MAX)
  if (job.children.some(({ is_awaited }) => is_awaited)) return ['other jobs']
  if (job.state === 'running') return ['its handler']
  if (job.state === 'waiting') return ['a consumer']
  return job.attempts > 0 && job.attempt_log.at(-1)?.error ? ['a retry'] : []
}

/** Returns undefined if no such work has ended in the usual period. */
export function accountOfRun(
  subject: Work,
  job: JobDetail,
  usual: Measured,
  now: number,
): Link | undefined {
  const work = { ...subject, operation: stagesOf(subject.kind, undefined).service }
  const msOf = (from: number, to: number | null) =>
    1000 * Math.max(0, (to ?? job.ended_at ?? now) - from)
  const attempt = job.attempt_log.at(-1)
  // The measurements of a job have its handler, but not its children.
  if (work.kind !== 'run') {
    if (attempt === undefined) return undefined
    const own = usual.rows.filter(({ kind, name }) => kind === work.kind && name === work.name)
    const plain = own.map(({ cell: { own: _, ...cell }, ...row }) => ({ ...row, cell }))
    const sums = { ...NOTHING, count: 1, ms: msOf(attempt.started_at, attempt.ended_at) }
    const one = new Sheet({ seconds: 1, lines: [{ line: work, sums }] })
    return timeLink({ before: Sheet.of(work, plain, 1), now: one }, { work, measure: 'time' })
  }
  const sheet = new Sheet({ seconds: 1, lines: [] })
  const addWait = (part: string, openMs: number) =>
    sheet.add({ ...work, operation: OPEN_WORK, part }, { ...NOTHING, openMs })
  sheet.add(work, { ...NOTHING, count: 1, ms: msOf(job.submitted_at, job.ended_at) })
  if (job.wait_reason !== undefined && job.steps.length === 0)
    addWait(job.wait_reason, msOf(job.submitted_at, null))
  for (const step of job.steps) {
    const spanMs = msOf(step.started_at, step.ended_at)
    if (step.kind !== 'step' && step.kind !== 'call') addWait(waitOf(step), spanMs)
    else if (step.limit !== undefined) addWait(waitOf(step), spanMs)
    else {
      const name = `${work.name}/${foldIds(step.name)}`
      const failures = step.attempts.filter(({ error }) => error !== null).length
      const count = Math.max(1, step.attempts.length)
      const ms = step.attempts.reduce((sum, one) => sum + msOf(one.started_at, one.ended_at), 0)
      const line = { kind: 'step', name, operation: 'handle', isChild: true } as const
      sheet.add(line, { ...NOTHING, count, failures, ms: failures > 0 ? ms : spanMs })
      if (failures > 0 && spanMs > ms) addWait(retryOf(step), spanMs - ms)
    }
  }
  const books = { before: Sheet.of(work, usual.rows, usual.seconds), now: sheet }
  const link = timeLink(books, { work, measure: 'time' })
  const isSlow = link !== undefined && link.amount.now >= RATIO_MIN * link.amount.before
  return isSlow && job.steps.length === job.step_count ? withCauses(link, 1) : link
}

/** Uses the words of the label `reason`, so that a wait meets its usual counterpart. */
function waitOf(step: RunStep): string {
  if (step.limit !== undefined) return `limit '${step.limit}'`
  if (step.kind === 'sleep') return WAIT_FOR_TIMER
  if (step.kind === 'wait') return `signal '${foldIds(step.name)}'`
  if (step.job !== null) return jobWaitReason(step.job.queue_name)
  return step.attempts.length > 0 ? retryOf(step) : `step '${step.name}'`
}

function retryOf({ name }: RunStep): string {
  return `a retry of step '${foldIds(name)}'`
}
