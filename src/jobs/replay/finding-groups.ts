/** Groups the findings about the runs of one workflow, in memory that does not grow with them. */
import type { Finding, ReplayDifference } from './finding.ts'
import type { Replayed } from './replay-run.ts'
import { differenceOf } from './report.ts'
import { isOpen, type RunExport } from './run-export.ts'
import { eraOf, type RunEra, SeenRuns } from './seen-runs.ts'

/** The runs that leave their history in the same way. The message is that of the example. */
export interface FindingGroup extends ReplayDifference {
  readonly workflow: string
  readonly openRuns: number
  readonly finishedRuns: number
  /** The id of one of the runs. It is an open one if there is any. */
  readonly example: string
  /** A warning does not fail the check. */
  readonly isWarning: boolean
}

interface Part {
  count: number
  finding: Finding
  example: string
  /** That of the run that began last. */
  era: RunEra
}

/** Beyond this number, the findings of each kind share one group. */
const GROUPS_MAX = 100

export class FindingGroups {
  readonly #workflow: string
  readonly #seen = new SeenRuns()
  /** The completed runs in which nothing was found. */
  readonly #passed = new SeenRuns()
  /** The stored steps that the code has come to, and that it therefore has not removed. */
  readonly #reached = new SeenRuns()
  readonly #groups = new Map<string, { open?: Part; finished?: Part }>()

  constructor(workflow: string) {
    this.#workflow = workflow
  }

  add(run: RunExport, { findings, first }: Replayed): void {
    this.#seen.add(run)
    const asked = new Set(first.asked.map(({ step }) => step.name))
    this.#reached.add(run, ({ name }) => asked.has(name))
    if (run.state === 'completed' && findings.length === 0)
      this.#passed.add(run, ({ state }) => state === 'completed')
    for (const finding of findings) {
      // A void finding must not become the example of runs for which it would hold.
      if (this.#isVoid(finding)) continue
      const { isCertain, kind, line, subject, unlessTogether } = finding
      const general = `${kind} ${isCertain} ${unlessTogether === undefined}`
      // The names of steps often have counters or ids in them.
      const exact = `${kind} ${isCertain} ${line} ${subject.replaceAll(/\d+/g, '#')}`
      const key = this.#groups.has(exact) || this.#groups.size < GROUPS_MAX ? exact : general
      const group = this.#groups.get(key) ?? {}
      this.#groups.set(key, group)
      const [era, side] = [eraOf(run), isOpen(run) ? 'open' : 'finished'] as const
      const known = group[side]
      const isReplaced = known === undefined || this.#isVoid(known.finding)
      const part = isReplaced ? { count: 0, finding, example: run.id, era } : known
      group[side] = part
      part.count++
      if (part.finding.needsAnotherRun && !finding.needsAnotherRun)
        Object.assign(part, { finding, example: run.id })
      if (era.beganAt > part.era.beganAt) part.era = era
    }
  }

  /** Returns the groups, the worst first. Call it when all runs have been added. */
  list(): FindingGroup[] {
    const groups = [...this.#groups.values()].flatMap((group) => {
      const open = this.#standing(group.open)
      const finished = this.#standing(group.finished)
      // A finished run stands for those that will be open at the time of the deploy.
      const part = open ?? (finished && !this.#seen.isOutdated(finished.era) ? finished : undefined)
      if (part === undefined) return []
      const isWarning =
        !this.#isCertain(part.finding) && !(finished && this.#isCertain(finished.finding))
      const doubt = part.finding.doubt ?? (isWarning ? this.#doubtAbout(part.finding) : undefined)
      return {
        workflow: this.#workflow,
        ...differenceOf({ ...part.finding, doubt }),
        openRuns: open?.count ?? 0,
        finishedRuns: finished?.count ?? 0,
        example: part.example,
        isWarning,
      }
    })
    return groups.sort(
      (a, b) =>
        Number(a.isWarning) - Number(b.isWarning) ||
        b.openRuns - a.openRuns ||
        b.finishedRuns - a.finishedRuns,
    )
  }

  /** A run that has really passed the assumed steps is better evidence than their placeholders. */
  #isCertain(finding: Finding): boolean {
    const { ifStored, isCertain, unlessPassed } = finding
    if (this.#doubtAbout(finding) !== undefined) return false
    if (isCertain) return unlessPassed === undefined || !this.#passed.hasAll(unlessPassed)
    return ifStored !== undefined && this.#seen.hasAll([ifStored])
  }

  /** Returns a sentence if the other runs make the finding uncertain. */
  #doubtAbout({ needsAnotherRun, unlessFailedAfter: failure }: Finding): string | undefined {
    if (needsAnotherRun)
      return 'Only cancelled runs show this, and they may have been in that step.'
    if (failure !== undefined && this.#seen.hasFailedWith(failure.message, failure.steps))
      return 'Another run has stored the same steps, and has then failed with this error.'
    return undefined
  }

  #standing(part: Part | undefined): Part | undefined {
    return part === undefined || this.#isVoid(part.finding) ? undefined : part
  }

  #isVoid({ kind, step, unlessFailedWith, unlessTogether }: Finding): boolean {
    if (unlessFailedWith !== undefined && this.#seen.hasFailedWith(unlessFailedWith)) return true
    // An error that keeps a run from a step which the code still has is no sign of a removal.
    if (kind === 'throws' && step !== undefined && this.#reached.hasAll([step])) return false
    return unlessTogether !== undefined && this.#seen.hasAll(unlessTogether)
  }
}
