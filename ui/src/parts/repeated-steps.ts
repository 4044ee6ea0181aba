/** Finds the steps that a loop has made, such as `validate-1` to `validate-30`. */
import type { RunStep } from '../../../src/core/wire/monitoring/management-jobs.ts'

export interface RepeatedSteps {
  /** The name of the steps, with `*` for each number. */
  readonly pattern: string
  readonly steps: readonly RunStep[]
}

const REPEATS_MIN = 4

/** A step that is open or has had trouble is never folded, because the reader is looking for it. */
export function repeatedSteps(steps: readonly RunStep[]): RepeatedSteps[] {
  const plain = steps.filter(
    ({ attempts, state }) => state === 'completed' && attempts.every(({ error }) => error === null),
  )
  return [...Map.groupBy(plain, ({ name }) => name.replace(/\d+/g, '*'))]
    .filter(([, alike]) => alike.length >= REPEATS_MIN)
    .map(([pattern, alike]) => ({ pattern, steps: alike }))
}
