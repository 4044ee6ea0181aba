import { expect, it } from 'vitest'
import { DutyCycle } from './duty-cycle.ts'

/** Returns the time from the start of each run until the next one is due, to the next 100 ms. */
async function intervalsAfter(...durationsMs: number[]): Promise<number[]> {
  let nowMs = 0
  const cycle = new DutyCycle({ monotonic: () => nowMs }, 0.1, 5_000)
  const intervals: number[] = []
  for (const ms of durationsMs) {
    const startedMs = nowMs
    await cycle.run(async () => {
      nowMs += ms
    })
    while (!cycle.isDue) nowMs += 100
    intervals.push(nowMs - startedMs)
  }
  return intervals
}

it('spaces out work that stays slow, up to its limit, and stops doing so after one quick run', async () => {
  expect(await intervalsAfter(200, 200, 1_000, 1_000, 0)).toEqual([200, 2_000, 2_000, 5_000, 0])
})

it('adds no delay after a single stall', async () => {
  expect(await intervalsAfter(0, 32_000, 0)).toEqual([0, 32_000, 0])
})
