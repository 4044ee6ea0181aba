/** Replays one run: chooses the rehearsals that it needs, and has them judged. */

import { CANCEL_SIGNAL } from '../wire/index.ts'
import { adviceText } from '../workflows/advice.ts'
import type { PlacedRecord } from '../workflows/history.ts'
import type { Finding } from './finding.ts'
import { type Plan, Rehearsal } from './rehearsal.ts'
import { isOpen, type RunExport } from './run-export.ts'
import {
  cleanupBehind,
  editedSteps,
  isMisled,
  isPlainRename,
  missingField,
  replacedStep,
  skippedCleanup,
} from './step-findings.ts'
import { thrownFinding } from './thrown-findings.ts'
import type { DefinedWorkflow } from './workflow-code.ts'

export const PATIENCE_MS = 5_000

export interface Replayed {
  /** The first rehearsal. It is the only one for most runs. */
  readonly first: Rehearsal
  readonly findings: readonly Finding[]
}

const OTHER_OUTCOMES = ['lent', 'nothing', 'true', 'at once'] as const

type Rehearse = (changes?: Partial<Plan>) => Promise<Rehearsal>

export async function replayRun(
  run: RunExport,
  workflow: DefinedWorkflow,
  patienceMs: number = PATIENCE_MS,
): Promise<Replayed> {
  const plan: Plan = { newSteps: 'placeholder', firstEvent: 0, patienceMs }
  const rehearse: Rehearse = (changes) =>
    new Rehearsal(run, workflow, { ...plan, ...changes }).perform()
  const first = await rehearse()
  const stalled = stallIn(run, first)
  if (stalled?.isCertain) return { first, findings: [stalled] }

  const all = [first]
  const thrownIn = (rehearsal: Rehearsal, changes?: Partial<Plan>) =>
    thrownFinding(run, rehearsal, (more) => rehearse({ ...changes, ...more }))
  let thrown = await thrownIn(first)
  for (let firstEvent = 1; firstEvent < first.events && !thrown?.isCertain; firstEvent++) {
    all.push(await rehearse({ firstEvent }))
    const other = await thrownIn(all[firstEvent] as Rehearsal, { firstEvent })
    if (thrown === undefined || other?.isCertain) thrown = other
  }
  // The steps after an error are missed only because of it.
  const isSettled = thrown?.isCertain && !(thrown.mayBeIntended && hasInserted(first))
  if (thrown && isSettled && first.frontier === undefined) return { first, findings: [thrown] }
  const { finding, missed } = await stepFinding(run, all, rehearse)
  const judged = reconciled(thrown, finding, missed)
  const cleanup = finding?.isCertain ? undefined : await cleanupAtRisk(run, first, rehearse)
  const findings = [...judged, cleanup, stalled].flatMap((one) => one ?? [])
  const edited = editedSteps(first)
  if (findings.length > 0 || edited.size === 0) return { first, findings }
  const misread = missingField(await rehearse({ watchesReads: true }), edited)
  return { first, findings: misread === undefined ? [] : [misread] }
}

/** Decides between an error that may rest on an assumed result, and a step in the wrong place. */
function reconciled(
  thrown: Finding | undefined,
  ofStep: Finding | undefined,
  missed: readonly PlacedRecord[],
): (Finding | undefined)[] {
  if (thrown === undefined || (thrown.isCertain && !thrown.mayBeIntended)) return [thrown, ofStep]
  // With another result, the function has come to the stored step before which it threw.
  const isAvoided =
    thrown.step !== undefined && !missed.some(({ record }) => record.name === thrown.step)
  if (isAvoided) return [ofStep]
  if (thrown.isCertain && thrown.step !== undefined) return [thrown]
  if (thrown.isCertain || !ofStep?.isCertain) return [thrown, ofStep]
  // The new step is probably that of a `catch` block, through which the error has passed.
  const { unlessTogether } = ofStep
  const certain = {
    ...thrown,
    isCertain: true,
    doubt: undefined,
    ...(unlessTogether && { unlessTogether }),
  }
  return [thrown.step === ofStep.step && !ofStep.isSameWork ? certain : ofStep]
}

/**
 * A placeholder may lead the function astray, so a stored step counts as missed only if no other
 * outcome of the new steps leads to it either.
 */
async function stepFinding(
  run: RunExport,
  earlier: readonly Rehearsal[],
  rehearse: Rehearse,
): Promise<{ readonly finding?: Finding | undefined; readonly missed: readonly PlacedRecord[] }> {
  const [first] = earlier as [Rehearsal]
  const all = [...earlier]
  let missed = earlier.reduce(missedBy, first.execution?.unreached ?? [])
  for (const newSteps of hasInserted(first) ? OTHER_OUTCOMES : []) {
    if (missed.length === 0 || isPlainRename(first, missed)) break
    // A cancelled run begins no new step, so one that ends at once would hide what it skips.
    if (newSteps === 'at once' && isCancelled(run)) break
    const other = await rehearse({ newSteps })
    missed = missedBy(missed, other)
    if (newSteps !== 'at once') all.push(other)
  }
  if (missed.length === 0) return { missed }
  const replaced = all.flatMap((rehearsal) => replacedStep(run, rehearsal, missed) ?? [])
  const finding =
    replaced.find(({ isCertain }) => isCertain) ??
    (all.every(isMisled) ? undefined : skippedCleanup(run, first, missed)) ??
    replaced[0]
  return { finding, missed }
}

function hasInserted({ asked }: Rehearsal): boolean {
  return asked.some(({ isInserted }) => isInserted)
}

function missedBy(missed: PlacedRecord[], rehearsal: Rehearsal): PlacedRecord[] {
  if (missed.length === 0) return missed
  const reached = new Set(rehearsal.asked.map(({ step }) => step.name))
  return missed.filter(({ record }) => !reached.has(record.name))
}

/** Compares the cleanup of a run that is cancelled before an inserted step, and after it. */
async function cleanupAtRisk(
  run: RunExport,
  first: Rehearsal,
  rehearse: Rehearse,
): Promise<Finding | undefined> {
  if (!hasInserted(first) || !isOpen(run) || isCancelled(run)) return undefined
  const later = await rehearse({ cancels: 'later' })
  if (later.inserted === undefined) return undefined
  const early = new Set(cleanupOf(await rehearse({ cancels: 'at once' })))
  const skipped = cleanupOf(later).find((name) => !early.has(name))
  const isCancelling = run.signals.some(({ name }) => name === CANCEL_SIGNAL)
  return skipped === undefined ? undefined : cleanupBehind(later.inserted, skipped, isCancelling)
}

function cleanupOf(rehearsal: Rehearsal): string[] {
  return rehearsal.asked.filter((one) => one.isCleanup && one.wouldAct).map(({ step }) => step.name)
}

/** Whether the function has been told of a cancellation. It then begins no new step before it. */
function isCancelled({ records }: RunExport): boolean {
  return records.some(({ note }) => note === 'cancellation')
}

function stallIn({ id: run }: RunExport, rehearsal: Rehearsal): Finding | undefined {
  const { advice, assumption, ending, execution } = rehearsal
  const common = {
    kind: 'stalls',
    step: execution?.ahead[0]?.record.name,
    line: undefined,
  } as const
  const unfit = advice.get('code does not fit')
  if (unfit !== undefined)
    return {
      ...common,
      message: `The run depends on the change '${unfit.change}', and ${unfit.reason}. Every worker with this code would hand it back.`,
      remedy: `Keep the call of run.patched('${unfit.change}') and both of its paths until such runs have ended.`,
      isCertain: true,
      subject: `change ${unfit.change}`,
    }
  if (ending.is === 'stuck')
    return {
      ...common,
      message:
        'The code awaits something that is not a step, and that has not ended in the replay.',
      remedy: 'Move that work into run.step.',
      isCertain: assumption === undefined,
      subject: STUCK,
    }
  const doubt = advice.get('code may not fit')
  if (doubt === undefined) return undefined
  return {
    ...common,
    kind: 'repeats',
    message: `A worker would warn that ${adviceText('code may not fit', { ...doubt, run })}.`,
    remedy: `Keep the call of run.patched('${doubt.change}') until the runs on its old path have ended.`,
    isCertain: false,
    subject: `change ${doubt.change}`,
  }
}

/** The subject of the finding about a function that awaits something else than a step. */
export const STUCK = 'no step'
