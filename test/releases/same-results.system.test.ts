/** Programs of earlier releases keep their effects and results. The long test runs many more. */
import { describe, expect, it } from 'vitest'
import * as present from '../../src/index.ts'
import { hasWholeMatrices, isTested } from '../support/matrix.ts'
import { BASELINES, differencesFrom, observeOn, packageOf } from './same-results/compare.ts'
import type { Part } from './same-results/programs.ts'

const SEEDS = Array.from({ length: 200 }, (_, at) => 1 + at)

it.for(BASELINES.filter(({ version }) => isTested(version)))(
  'generated programs of $version behave as they did',
  async (baseline) => {
    expect(await differencesFrom(baseline, SEEDS)).toEqual([])
  },
)

if (hasWholeMatrices) describe('the programs that are left out hung, and now finish', checkLeftOut)

function checkLeftOut() {
  const step = (name: string) =>
    ({ kind: 'step', name, retries: 0, hasLimit: false, failures: 0, thrown: {} }) as const
  const parts = [step('a'), step('b')]

  it.for<{ version: string; defaults?: '0.6'; part: Part }>([
    {
      version: '0.5.0',
      part: { kind: 'outer', name: 'outer', failures: 1, thrown: {}, parts },
    },
    {
      version: '0.6.0',
      defaults: '0.6',
      part: { kind: 'siblings', name: 'siblings', parts },
    },
  ])('$part.kind on $version', async ({ defaults, part, version }) => {
    const programs = [
      { id: 'run', part, generations: 0, approval: 'once it waits', isCancelled: false } as const,
    ]
    const [old] = await observeOn(await packageOf(version), defaults, programs, 5_000)
    expect(old?.answers[0]).toBe('stuck')
    const [now] = await observeOn(present, defaults, programs)
    expect(now?.answers[0]).toHaveProperty('result')
  })
}
