/** Judges the stored steps that the function has not come to. Removing a step is allowed. */

import type { StepRecord } from '../wire/index.ts'
import type { PlacedRecord } from '../workflows/history.ts'
import { lineIn } from './code-lines.ts'
import type { Finding } from './finding.ts'
import type { Rehearsal } from './rehearsal.ts'
import type { AskedStep, ReplayExecution } from './replay-execution.ts'
import type { RunExport } from './run-export.ts'

interface Replacement {
  readonly asked: AskedStep
  readonly stored: StepRecord
  readonly isSameWork: boolean
  readonly isSamePlace: boolean
}

const OLD_NAME = 'Give the step its old name again, or put the change behind run.patched.'

/**
 * Finds a new step that stands for a stored one.
 * @param missed The stored steps that no rehearsal has come to.
 */
export function replacedStep(
  run: RunExport,
  rehearsal: Rehearsal,
  missed: readonly PlacedRecord[],
): Finding | undefined {
  const { execution } = rehearsal
  if (execution === undefined) return undefined
  const uncertain = new Set(isMisled(rehearsal) ? execution.ahead.map(({ record }) => record) : [])
  const found = replacementsIn(execution, missed)
    .filter(({ isSameWork, stored }) => isSameWork || !uncertain.has(stored))
    .sort((a, b) => rankOf(b) - rankOf(a))
    .flatMap((replacement) => findingFor(run, replacement) ?? [])
  return found.find(({ isCertain }) => isCertain) ?? found[0]
}

/** Whether an assumed result may have kept the function from the stored steps that were ahead. */
export function isMisled({ ending, unknown }: Rehearsal): boolean {
  return ending.is === 'stuck' || (ending.is === 'throws' && unknown === 'used')
}

/** Whether a new step has both the place and the work of a stored one. */
export function isPlainRename({ execution }: Rehearsal, missed: readonly PlacedRecord[]): boolean {
  const all = execution === undefined ? [] : replacementsIn(execution, missed)
  return all.some(({ isSamePlace, isSameWork }) => isSamePlace && isSameWork)
}

function replacementsIn(
  execution: ReplayExecution,
  missed: readonly PlacedRecord[],
): Replacement[] {
  const byPlace = Map.groupBy(missed, ({ record }) => record.after)
  const byWork = Map.groupBy(missed, ({ record }) => record.work)
  return [...execution.asked.values()].flatMap((asked) => {
    if (asked.stored !== undefined) return []
    const work = execution.fingerprintOf(asked)
    const atPlace = asked.isInserted ? (byPlace.get(asked.after) ?? []) : []
    const withWork = work === undefined ? [] : (byWork.get(work) ?? [])
    // A loop has many alike, of which a few say it all.
    return [...atPlace.slice(0, 3), ...withWork.slice(0, 3)].map(({ record: stored }) => ({
      asked,
      stored,
      isSameWork: work !== undefined && stored.work === work,
      isSamePlace: asked.isInserted && stored.after === asked.after,
    }))
  })
}

function rankOf({ isSamePlace, isSameWork }: Replacement): number {
  return Number(isSamePlace) + 2 * Number(isSameWork)
}

function findingFor(run: RunExport, replacement: Replacement): Finding | undefined {
  const { asked, isSamePlace, isSameWork, stored } = replacement
  const { step } = asked
  const common = {
    step: stored.name,
    remedy: OLD_NAME,
    isSameWork,
    line: lineIn(asked.call?.stack),
    subject: `${step.name} ${stored.name}`,
    // The history of a completed run shows that the previous code had no such step in it.
    ...(run.state !== 'completed' && { unlessTogether: [step.name, stored.name] }),
  }
  if (asked.wouldAct && hasEffect(stored)) {
    // No run comes to the step after one that always fails, so that step looks new.
    const hasSucceeded = stored.state === 'completed' || stored.kind === 'job'
    const harm = isSameWork
      ? 'Both do the same work, so its effect would be repeated, with another idempotency key.'
      : 'If that is the same work under a new name, its effect would be repeated.'
    return {
      ...common,
      kind: 'repeats',
      message: `The code runs the new step '${step.name}', and never comes to the stored step '${stored.name}'. ${harm}`,
      isCertain: (isSamePlace || run.state === 'completed') && (isSameWork || hasSucceeded),
      // The new step may be an old one that was running, of which a stopped run has no record.
      needsAnotherRun: !isSameWork && isStopped(run),
    }
  }
  if (stored.state !== 'completed' || stored.kind !== step.kind || hasEffect(stored))
    return undefined
  if (step.kind === 'wait')
    return {
      ...common,
      kind: 'stalls',
      message: `The code waits in the new step '${step.name}', and never comes to the stored step '${stored.name}', which has already got what it waited for. Its sender will not send that again.`,
      isCertain: true,
    }
  if (asked.wouldAct) return undefined
  const harm = step.kind === 'sleep' ? 'would sleep again' : 'would get another value than before'
  return {
    ...common,
    kind: 'repeats',
    message: `The new step '${step.name}' stands in the place of the stored step '${stored.name}', so the run ${harm}.`,
    isCertain: false,
  }
}

/** Whether the run was cancelled without its function being told. */
function isStopped({ records, state }: RunExport): boolean {
  return state === 'cancelled' && !records.some(({ note }) => note === 'cancellation')
}

/** `now` and `uuid` are steps too, but have neither work nor attempts. */
function hasEffect({ attempt, is_begun, kind, work }: StepRecord): boolean {
  return kind === 'job' || (attempt ?? is_begun ?? work) !== undefined
}

/** Finds a stored step of the run's cleanup that the code has not come to. */
export function skippedCleanup(
  { records }: RunExport,
  { asked }: Rehearsal,
  missed: readonly PlacedRecord[],
): Finding | undefined {
  const cancelledAt = records.findIndex(({ note }) => note === 'cancellation')
  const failed = records.findLast(({ followed_by, note }) => followed_by && note === undefined)
  const failedAt = records.findLastIndex((one) => one.name === failed?.name && !one.followed_by)
  const from = cancelledAt === -1 ? failedAt : cancelledAt
  const skipped = missed.find(({ record }) => record.after > from && hasEffect(record))
  if (from === -1 || skipped === undefined) return undefined
  const { name } = skipped.record
  const inserted = asked.find(({ isInserted }) => isInserted)
  const cause = cancelledAt === -1 ? `step '${failed?.name}' has failed` : 'the run is cancelled'
  if (inserted?.step.cancellation !== undefined) return cleanupBehind(inserted, name, true)
  return {
    kind: 'skips-cleanup',
    step: name,
    message: `When ${cause}, the code no longer runs the step '${name}', with which this run has cleaned up.`,
    remedy: 'Keep the cleanup until the runs that need it have ended.',
    line: lineIn(inserted?.call?.stack),
    isCertain: true,
    subject: name,
  }
}

/** A cancelled run begins no new step, so it never comes to a `try` block after one. */
export function cleanupBehind(inserted: AskedStep, cleanup: string, isCertain: boolean): Finding {
  return {
    kind: 'skips-cleanup',
    step: cleanup,
    message: `A run that is cancelled stops at the new step '${inserted.step.name}', and never comes to its cleanup '${cleanup}'.`,
    remedy: `Put the step '${inserted.step.name}' behind run.patched.`,
    line: lineIn(inserted.call?.stack),
    isCertain,
    subject: cleanup,
    // A cleanup that no run has stored may be that of the new step, which then needs none.
    ifStored: cleanup,
  }
}

/**
 * Returns the names of the completed steps whose source has changed, and so perhaps their result.
 */
export function editedSteps({ asked, execution }: Rehearsal): Set<string> {
  const edited = asked.filter(
    (one) =>
      one.stored?.state === 'completed' &&
      one.stored.work !== undefined &&
      one.stored.work !== execution?.fingerprintOf(one),
  )
  return new Set(edited.map(({ step }) => step.name))
}

/** Finds a field that the code reads without an error, and that an edited step has not stored. */
export function missingField(
  { reads }: Rehearsal,
  edited: ReadonlySet<string>,
): Finding | undefined {
  const missing = reads?.missingIn(edited)
  if (missing === undefined) return undefined
  const { line, sentence, step } = missing
  return {
    kind: 'misreads',
    step,
    message: `${sentence} It gets undefined, because the run keeps what the previous code of that step has returned.`,
    remedy: 'Make sure that the code handles both shapes, or put the change behind run.patched.',
    line,
    isCertain: false,
    subject: `${line ?? step}`,
  }
}
