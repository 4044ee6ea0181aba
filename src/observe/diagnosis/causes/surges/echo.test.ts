import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../../core/base/index.ts'
import { isEcho } from './echo.ts'

/** Returns how many of 1,000 routes with random clients and a saturated limit seem to echo. */
function echoesAmong(hasEcho: boolean): number {
  const { random } = createVirtualEnv({ seed: 1 })
  const between = (low: number, high: number) => low + (high - low) * random.next()
  const arrivals = (steps: number, mean: number) =>
    Array.from({ length: steps }, () => {
      let count = -1
      for (let time = 0; time < mean; count++) time -= Math.log(1 - random.next())
      return count
    })
  return Array.from({ length: 1_000 }).filter(() => {
    const usual = between(5, 50)
    const limit = Math.round(usual * between(3, 10))
    const before = arrivals(29, usual)
    const now = hasEcho
      ? arrivals(8, usual).map((count) => count + limit)
      : arrivals(8, limit * between(1.05, 4))
    return isEcho({ before, now }, { before, now: now.map(() => limit) }, { before: 0, now: 1 })
  }).length
}

it('recognises nine echoes in ten at one look', () => {
  expect(echoesAmong(true)).toBeGreaterThan(900)
})

it('takes less than one ordinary overload in a hundred for an echo', () => {
  expect(echoesAmong(false)).toBeLessThan(10)
})
