import { createHistogram } from 'node:perf_hooks'
import { expect, it } from 'vitest'
import { loopDelaysMs } from './loop-delays.ts'

/** Returns the delays of ten seconds in which the loop was blocked several times. */
function delays(blocks: number, blockMs: number, waitedMs = 0): number[] {
  const gaps = createHistogram()
  const busyMs = blocks * blockMs
  for (let tick = 0; tick < (10_000 - busyMs) / 20; tick++)
    gaps.record((20 + (tick < blocks ? blockMs : 0)) * 1e6)
  return loopDelaysMs(gaps, 20, { ranMs: busyMs - waitedMs, waitedMs })
}

it.each([
  [1, 5_000],
  [5, 600],
  [40, 150],
])('weighs %i blocks of %i ms by their length', (blocks, ms) => {
  const all = delays(blocks, ms)
  const mean = all.reduce((sum, one) => sum + one, 0) / all.length
  const expected = ((blocks * ms) / 10_000) * (ms / 2)
  expect(all).toHaveLength(100)
  expect(Math.abs(mean / expected - 1)).toBeLessThan(0.25)
})

it('reports no delay for an idle loop, or for one that only waited for a processor', () => {
  expect(Math.max(...delays(0, 0), ...delays(5, 600, 3_000))).toBeLessThan(1)
})
