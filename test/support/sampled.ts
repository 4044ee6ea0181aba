/**
 * Lets `npm test` and `.ci/run` run a quarter of a test's cases. Each commit has another seed, and
 * so gets another quarter. `npm run test:release` and a command with a pattern run all cases.
 */
import { beforeEach } from 'vitest'
import { LEFT_OUT } from '../../scripts/testing/sample.ts'
import { FIRST_SEED } from './sweeps.ts'

const PARTS = 4

/** False if this run also leaves out the other versions of frameworks, and the other runtimes. */
export const isWholeRun: boolean = (process.env.MPREG_TEST_TIER ?? 'release') === 'release'

/** Returns how many cases to run, for a generator that draws its own seed, such as fast-check. */
export function sampled(count: number): number {
  return isWholeRun ? count : Math.ceil(count / PARTS)
}

/** Returns which of these cases or seeds to run, which is at least one. */
export function sampleOf<T>(cases: readonly T[]): T[] {
  const chosen = FIRST_SEED % Math.min(PARTS, cases.length)
  return cases.filter((_, at) => isWholeRun || at % PARTS === chosen)
}

/**
 * Samples the tests of the enclosing `describe`, which must not depend on each other. Use it where
 * a large suite also runs whole on another storage, and call it before the suite's other hooks.
 */
export function sampleTests(): void {
  let at = 0
  beforeEach(({ skip }) => skip(!isWholeRun && at++ % PARTS !== FIRST_SEED % PARTS, LEFT_OUT))
}
