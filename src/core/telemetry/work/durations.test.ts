import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import {
  bucketOf,
  bucketStartMs,
  DurationRecorder,
  mergeDurations,
  quantileMs,
} from './durations.ts'

const anyMs = fc.double({ min: 0, max: 8e9, noNaN: true })

function recorded(times: readonly number[]) {
  const recorder = new DurationRecorder()
  for (const ms of times) recorder.add(ms)
  return recorder.peek() ?? { sum_ms: 0, buckets: [] }
}

it('puts each duration into the bucket that covers it', async () => {
  await fc.assert(
    fc.property(anyMs, (ms) => {
      expect(bucketStartMs(bucketOf(ms))).toBeLessThanOrEqual(ms)
      expect(bucketStartMs(bucketOf(ms) + 1)).toBeGreaterThan(ms)
    }),
  )
})

it('keeps the layout that other nodes and stored history rely on', () => {
  expect([Number.NaN, -1, 0, 1, 1000, Number.POSITIVE_INFINITY].map(bucketOf)).toEqual([
    0, 0, 0, 24, 63, 156,
  ])
})

it('merges two histograms into the histogram of all their durations', async () => {
  await fc.assert(
    fc.property(fc.array(anyMs), fc.array(anyMs), (a, b) => {
      expect(mergeDurations([recorded(a), recorded(b)]).buckets).toEqual(
        recorded([...a, ...b]).buckets,
      )
    }),
  )
})

it('estimates quantiles, and has none without durations', () => {
  const durations = recorded(Array.from({ length: 1000 }, (_, index) => index + 1))
  expect(quantileMs(durations, 0.5)).toBeCloseTo(500, -1)
  expect(durations.sum_ms).toBe(500_500)
  expect(quantileMs(recorded([]), 0.5)).toBeUndefined()
})
