/** Compares the time of one run or job with that of the usual ones. */
import { foldIds } from '../../../core/base/index.ts'
import {
  type JobDetail,
  jobWaitReason,
  OPEN_WORK,
  type RunStep,
  WAIT_FOR_TIMER,
} from '../../../core/wire/index.ts'
import type { Link, Measured, Work } from '../accounts/comparison.ts'
import { NOTHING } from '../accounts/entries.ts'
import { timeLink } from '../accounts/links.ts'
import { stagesOf } from '../accounts/load.ts'
import { Sheet } from '../accounts/sheet.ts'
import { withCauses } from '../causes/chain.ts'

/** A run that takes less than this many times the usual time has no cause to look for. */
const RATIO_MIN = 1.5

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
  const isRun = work.kind === 'run'
  const sheet = isRun ? sheetOfRun(work, job, msOf) : sheetOfAttempt(work, job, msOf)
  // A job does not record its nested work, so only the whole time of the usual handler counts.
  const rows = isRun
    ? usual.rows
    : usual.rows
        .filter(({ kind, name }) => kind === work.kind && name === work.name)
        .map(({ cell: { own: _, ...cell }, ...row }) => ({ ...row, cell }))
  const books = { before: Sheet.of(work, rows, usual.seconds), now: sheet }
  const link = timeLink(books, { work, measure: 'time' })
  const isSlow = link !== undefined && link.amount.now >= RATIO_MIN * link.amount.before
  return isSlow && job.steps.length === job.step_count ? withCauses(link, 1) : link
}

type Timing = (from: number, to: number | null) => number

function sheetOfAttempt(line: Work, { attempt_log: attempts }: JobDetail, msOf: Timing): Sheet {
  const lines = attempts.slice(-1).map(({ ended_at, started_at }) => ({
    line,
    sums: { ...NOTHING, count: 1, ms: msOf(started_at, ended_at) },
  }))
  return new Sheet({ seconds: 1, lines })
}

function sheetOfRun(work: Work, job: JobDetail, msOf: Timing): Sheet {
  const sheet = new Sheet({ seconds: 1, lines: [] })
  const addWait = (part: string, openMs: number) =>
    sheet.add({ ...work, operation: OPEN_WORK, part }, { ...NOTHING, openMs })
  sheet.add(work, { ...NOTHING, count: 1, ms: msOf(job.submitted_at, job.ended_at) })
  if (job.wait_reason !== undefined && job.steps.length === 0)
    addWait(job.wait_reason, msOf(job.submitted_at, null))
  for (const step of job.steps) {
    const spanMs = msOf(step.started_at, step.ended_at)
    const runsCode = (step.kind === 'step' || step.kind === 'call') && step.limit === undefined
    if (!runsCode) addWait(waitOf(step), spanMs)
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
  return sheet
}

/** Uses the words of the label `reason`, so that a wait meets its usual counterpart. */
export function waitOf(step: RunStep): string {
  if (step.limit !== undefined) return `limit '${step.limit}'`
  if (step.kind === 'sleep') return WAIT_FOR_TIMER
  if (step.request !== undefined) return `request '${foldIds(step.request)}'`
  const signals = (step.signal_names ?? [step.name]).map((name) => `'${foldIds(name)}'`)
  if (step.kind === 'wait') return `signal ${[...new Set(signals)].join(' or ')}`
  if (step.job !== null) return jobWaitReason(step.job.queue_name)
  return step.attempts.length > 0 ? retryOf(step) : `step '${step.name}'`
}

function retryOf({ name }: RunStep): string {
  return `a retry of step '${foldIds(name)}'`
}
