import { expect, it } from 'vitest'
import { HeapLevel } from './heap-level.ts'

/** Returns the levels of the third cycle of a heap that gains 5 of garbage in each interval. */
function thirdCycle(leak: number): number[] {
  const heap = new HeapLevel()
  const cycle = (startMs: number, growth: number): number[] => {
    heap.collected(startMs, 100)
    return Array.from({ length: 30 }, (_, n) => heap.read(startMs + n * 10_000, 100 + n * growth))
  }
  cycle(0, 5)
  cycle(300_000, 5)
  return cycle(600_000, 5 + leak)
}

it('does not take the usual garbage for growth', () => {
  expect(new Set(thirdCycle(0))).toEqual(new Set([100]))
})

it('follows a leak without waiting for a major collection', () => {
  const levels = thirdCycle(20)
  expect(levels[5]).toBeGreaterThan(180)
  expect(levels[29]).toBe(100 + 29 * 20)
})
