import { expect, it } from 'vitest'
import { DutyCycle } from './duty-cycle.ts'

const SHARE = 0.1
const INTERVAL_MS_MAX = 5_000

/** Returns the time from the start of each run until the next one is due, to the next 100 ms. */
async function intervalsAfter(...durationsMs: number[]): Promise<number[]> {
  let nowMs = 0
  const cycle = new DutyCycle({ monotonic: () => nowMs }, SHARE, INTERVAL_MS_MAX)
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

it.each([100, 200, 400])('gives work that keeps taking %i ms its share of the time', async (ms) => {
  const [, second = 0] = await intervalsAfter(ms, ms)
  expect(ms / second).toBe(SHARE)
})

it('runs even very slow work at least once in the longest interval', async () => {
  expect((await intervalsAfter(3_000, 3_000)).at(-1)).toBe(INTERVAL_MS_MAX)
})

it('stops delaying the work after one quick run', async () => {
  expect((await intervalsAfter(400, 400, 0)).at(-1)).toBe(0)
})

it('adds no delay after a single stall', async () => {
  expect(await intervalsAfter(0, 32_000, 0)).toEqual([0, 32_000, 0])
})
