/** The measures of the detectors at full size. */
import { expect, it } from 'vitest'
import { totalsOf as plantedTotals, runPlanted } from './accounts/planted.ts'
import { type CauseResult, totalsOf as causeTotals, runCause } from './causes.ts'
import { type DegradationResult, runDegradation } from './degradation-seed.ts'
import { totalsOf } from './generated.ts'
import { falseProblems } from './silence.ts'

const LONG = { timeout: 3_600_000 }

it(
  'lists nine in ten generated degradations first, and rarely blames a bystander',
  LONG,
  async () => {
    const results: DegradationResult[] = []
    for (let seed = 1; seed <= 300; seed++) results.push(await runDegradation(seed))
    const { blamedUnrelatedChange, firstInTime, large, withUnrelatedChange } = totalsOf(results)
    expect(firstInTime / large).toBeGreaterThanOrEqual(0.9)
    expect(blamedUnrelatedChange / withUnrelatedChange).toBeLessThanOrEqual(0.02)
  },
)

it('names nine in ten causes through deploys, and stays calm in the controls', LONG, async () => {
  const results: CauseResult[] = []
  for (let seed = 1; seed <= 200; seed++) results.push(await runCause(seed))
  const { controls, controlsWarned, faults, first, wrongBlame } = causeTotals(results)
  expect(first / faults).toBeGreaterThanOrEqual(0.9)
  expect(wrongBlame / results.length).toBeLessThanOrEqual(0.02)
  expect(controlsWarned / controls).toBeLessThanOrEqual(0.02)
})

it('names nine in ten faults beside an unrelated one, and rarely a false cause', LONG, () => {
  const results = Array.from({ length: 500 }, (_, index) => runPlanted(1 + index))
  const { falseCauses, first, seeds } = plantedTotals(results)
  expect(first / seeds).toBeGreaterThanOrEqual(0.9)
  expect(falseCauses / seeds).toBeLessThanOrEqual(0.01)
})

it('reports at most one false problem in 100 hours of healthy traffic', LONG, () => {
  const lines = [1, 2, 3, 4, 5].flatMap((seed) => falseProblems(seed, 200))
  expect(lines.length, lines.join('\n')).toBeLessThanOrEqual(10)
})
