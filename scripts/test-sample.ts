/** Chooses the short sample of the long tests that `npm run test:sample` runs. */
import { spawnSync } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { root } from './bootstrap.mjs'

/** The long tests that take their seeds from test/support/sweeps.ts. */
export const SAMPLED_TESTS: readonly string[] = [
  'cache/histories',
  'coordination/histories',
  'jobs/erasure/generated',
  'jobs/output/generated',
  'jobs/queue/model',
  'jobs/replay/generated',
  'jobs/workflows/generated',
  'jobs/workflows/slots/model',
].map((name) => `test/${name}.long.test.ts`)

const SHARE = 0.01
const SEED_MAX = 1_000_000

/**
 * Returns the environment variables of a sample. The seed comes from the committed files, so each
 * change gets new cases, and a second run of the same change gets the same ones.
 */
export function sampleVariables(): { readonly SWEEP_SEED: string; readonly SWEEP_SHARE: string } {
  const git = spawnSync('git', ['rev-parse', 'HEAD^{tree}'], { cwd: root, encoding: 'utf8' })
  const number =
    git.status === 0 ? Number.parseInt(git.stdout.slice(0, 8), 16) : randomInt(SEED_MAX)
  const { SWEEP_SEED = String(1 + (number % SEED_MAX)), SWEEP_SHARE = String(SHARE) } = process.env
  return { SWEEP_SEED, SWEEP_SHARE }
}
