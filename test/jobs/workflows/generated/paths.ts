/** Tells from what a run has done which path of each change it has taken. */
import type { StepRecord } from '../../../../src/jobs/wire/index.ts'
import type { GenerationObservations } from './observations.ts'
import { placeOf } from './places.ts'
import type { Part } from './programs.ts'
import { Violation } from './violation.ts'

/**
 * Returns, for each change on which a step has begun, whether that was on its new path. A path with
 * an effect counts as taken even if the history lacks it, because its cleanup is then due.
 * @throws {Violation} If both paths of a change have had an effect.
 */
export function pathsTaken(
  program: Part,
  { attempts, jobs }: GenerationObservations,
  records: readonly StepRecord[],
): Map<string, boolean> {
  const steps = records.filter(({ note }) => note === undefined)
  const effects = [
    ...attempts.map(({ step }) => step),
    ...[...jobs.keys()].map((name) => name.toWellFormed()),
    ...steps.filter((record) => record.is_submitted).map(({ name }) => name),
  ]
  const firsts = new Map<string, { readonly step: string; readonly isNew: boolean }>()
  for (const [at, step] of [...effects, ...steps.map(({ name }) => name)].entries())
    for (const [change, isNew] of placeOf(program, step)?.paths ?? []) {
      const first = firsts.get(change) ?? { step, isNew }
      firsts.set(change, first)
      if (first.isNew !== isNew && at < effects.length)
        throw new Violation('both paths', `${first.step} and ${step} have run for ${change}`)
    }
  return new Map([...firsts].map(([change, { isNew }]) => [change, isNew]))
}
