/** Replays one run: chooses the rehearsals that it needs, and has them judged. */
import { adviceText } from '../client/for-replay.ts'
import { CANCEL_SIGNAL } from '../wire/index.ts'
import type { Finding } from './finding.ts'
import { type Plan, Rehearsal } from './rehearsal.ts'
import { isOpen, type RunExport } from './run-export.ts'
import { cleanupBehind, replacedStep, skippedCleanup } from './step-findings.ts'
import { thrownFinding } from './thrown-findings.ts'
import type { DefinedWorkflow } from './workflow-code.ts'

export const PATIENCE_MS = 5_000

export interface Replayed {
  /** The first rehearsal. It is the only one for most runs. */
  readonly first: Rehearsal
  readonly findings: readonly Finding[]
}

type Rehearse = (changes?: Partial<Plan>) => Promise<Rehearsal>

export async function replayRun(
  run: RunExport,
  workflow: DefinedWorkflow,
  patienceMs: number = PATIENCE_MS,
): Promise<Replayed> {
  const plan: Plan = { lendsResults: false, firstEvent: 0, patienceMs }
  const rehearse: Rehearse = (changes) =>
    new Rehearsal(run, workflow, { ...plan, ...changes }).perform()
  const first = await rehearse()
  const stalled = stallIn(run, first)
  if (stalled?.isCertain) return { first, findings: [stalled] }

  const all = [first]
  const thrownIn = (rehearsal: Rehearsal, changes?: Partial<Plan>) =>
    thrownFinding(run, rehearsal, () => rehearse({ ...changes, watchesReads: true }))
  let thrown = await thrownIn(first)
  for (let firstEvent = 1; firstEvent < first.events && !thrown?.isCertain; firstEvent++) {
    all.push(await rehearse({ firstEvent }))
    const other = await thrownIn(all[firstEvent] as Rehearsal, { firstEvent })
    if (thrown === undefined || other?.isCertain) thrown = other
  }
  // The steps after an error are missed only because of it.
  if (thrown?.isCertain && first.frontier === undefined) return { first, findings: [thrown] }
  const ofSteps = await stepFinding(run, all, rehearse)
  const cleanup = ofSteps?.isCertain
    ? undefined
    : await cleanupAtRisk(run, workflow, first, rehearse)
  // A new step in the wrong place explains an error that rests on its result.
  if (ofSteps?.isCertain && !thrown?.isCertain) thrown = undefined
  return { first, findings: [thrown, ofSteps, cleanup, stalled].flatMap((one) => one ?? []) }
}

/**
 * A placeholder may lead the function astray, so a stored step counts as missed only if the result
 * of that very step does not lead to it either.
 */
async function stepFinding(
  run: RunExport,
  earlier: readonly Rehearsal[],
  rehearse: Rehearse,
): Promise<Finding | undefined> {
  const [first] = earlier as [Rehearsal]
  const unreached = first.execution?.unreached ?? []
  if (unreached.length === 0) return undefined
  const all =
    first.unknown === 'none' ? earlier : [...earlier, await rehearse({ lendsResults: true })]
  const reached = new Set(
    all.flatMap(({ execution }) => [...(execution?.asked.keys() ?? [])].map(({ name }) => name)),
  )
  const missed = unreached.filter(({ record }) => !reached.has(record.name))
  const replaced = all.flatMap((rehearsal) => replacedStep(run, rehearsal, missed) ?? [])
  const isMisled = all.every(({ ending, unknown }) => ending.is === 'throws' && unknown === 'used')
  return (
    replaced.find(({ isCertain }) => isCertain) ??
    (isMisled ? undefined : skippedCleanup(run, first, missed)) ??
    replaced[0]
  )
}

/** Compares the cleanup of a run that is cancelled before an inserted step, and after it. */
async function cleanupAtRisk(
  run: RunExport,
  { options }: DefinedWorkflow,
  { execution }: Rehearsal,
  rehearse: Rehearse,
): Promise<Finding | undefined> {
  const inserted = [...(execution?.asked.values() ?? [])].find(({ isInserted }) => isInserted)
  const isTold = run.records.some(({ note }) => note === 'cancellation')
  if (inserted === undefined || options.cancellation !== 'unwind' || !isOpen(run) || isTold)
    return undefined
  const cleanupIf = async (cancels: Plan['cancels']): Promise<string[]> => {
    const asked = (await rehearse({ cancels })).execution?.asked.values() ?? []
    return [...asked].filter((one) => one.isCleanup && one.wouldAct).map(({ step }) => step.name)
  }
  const early = new Set(await cleanupIf('at once'))
  const skipped = (await cleanupIf('later')).find((name) => !early.has(name))
  const isCancelling = run.signals.some(({ name }) => name === CANCEL_SIGNAL)
  return skipped === undefined ? undefined : cleanupBehind(inserted, skipped, isCancelling)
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
