/** Chooses the short sample of the long tests that `npm run test:sample` runs. */
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { root } from '../bootstrap.mjs'

/** The long tests that take their seeds from test/support/sweeps.ts. */
export const SAMPLED_TESTS: readonly string[] = [
  'cache/histories',
  'coordination/histories',
  'jobs/erasure/generated',
  'jobs/output/generated',
  'jobs/queue/model',
  'jobs/replay/generated',
  'jobs/workflows/failing-writes',
  'jobs/workflows/generated',
  'jobs/workflows/slots/model',
].map((name) => `test/${name}.long.test.ts`)

export type SampleVariables = Readonly<Record<'SWEEP_SEED' | 'SWEEP_SHARE', string>>

/** The note of a test that was skipped because the seed did not choose it. */
export const LEFT_OUT = 'not in this sample'

const SHARE = 0.01
const SEED_MAX = 1_000_000

/**
 * Returns the environment variables of a sample. The seed comes from the committed files, so each
 * change gets new cases, and a second run of the same change gets the same ones.
 *
 * @param failedSeed The seed of a sample that has failed. It is kept, so that the fix is tested.
 */
export function sampleVariables(failedSeed: string | undefined): SampleVariables {
  const git = spawnSync('git', ['rev-parse', 'HEAD^{tree}'], { cwd: root, encoding: 'utf8' })
  const number =
    git.status === 0 ? Number.parseInt(git.stdout.slice(0, 8), 16) : randomInt(SEED_MAX)
  const seed = failedSeed ?? String(1 + (number % SEED_MAX))
  const { SWEEP_SEED = seed, SWEEP_SHARE = String(SHARE) } = process.env
  return { SWEEP_SEED, SWEEP_SHARE }
}
