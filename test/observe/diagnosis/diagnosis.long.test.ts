/**
 * Runs the full benchmark of diagnosis accuracy. The thresholds reflect current results, and should
 * rise as the rules improve.
 */
import { expect, it } from 'vitest'
import { type Answer, runSeeds } from './seed-processes.ts'

const SEEDS = 440
/** The share is 98 % in fabrics of up to 20 nodes, which account for nine out of ten faults. */
const FIRST_SHARE_MIN = 0.9

it('ranks the true cause first in most of 440 fabrics', { timeout: 3_600_000 }, async () => {
  const answers: Answer[] = []
  const seeds = Array.from({ length: SEEDS }, (_, i) => ({ seed: i + 1 }))
  await runSeeds(seeds, (answer) => answers.push(answer))
  const failed = answers.filter((answer) => 'error' in answer)
  const faults = answers
    .flatMap((answer) => ('score' in answer ? answer.score.faults : []))
    .filter(({ isFirst }) => isFirst !== null)
  const first = faults.filter(({ isFirst }) => isFirst)
  expect(failed).toEqual([])
  expect(first.length / faults.length).toBeGreaterThan(FIRST_SHARE_MIN)
})
