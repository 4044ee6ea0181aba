import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Histogram } from './histogram.ts'

const value = fc.oneof(
  fc.constant(0),
  fc.double({ min: 1e-6, max: 1e12, noNaN: true }),
  fc.integer({ min: 0, max: 1000 }),
)
const values = fc.array(value, { minLength: 1, maxLength: 200 })

const of = (list: readonly number[]) => {
  const histogram = new Histogram()
  for (const one of list) histogram.record(one)
  return histogram
}

/** Powers of two, each of which is the lower bound of a bucket. */
const BOUNDS = Array.from({ length: 60 }, (_, i) => 2 ** (i - 20))

describe('histogram', () => {
  it('estimates every quantile to within 1.6 %', async () => {
    await fc.assert(
      fc.property(values, fc.double({ min: 0, max: 1, noNaN: true }), (list, q) => {
        const sorted = [...list].sort((a, b) => a - b)
        const exact = sorted[Math.max(0, Math.ceil(q * list.length) - 1)] as number
        expect(Math.abs((of(list).quantile(q) as number) - exact)).toBeLessThanOrEqual(exact / 62)
      }),
    )
  })

  it('reports count, sum, mean, minimum and maximum exactly', () => {
    const histogram = of([3, 0, 5, 4])
    expect(histogram).toMatchObject({ count: 4, sum: 12, mean: 3 })
    expect([histogram.quantile(0), histogram.quantile(1)]).toEqual([0, 5])
  })

  it('reports no mean or quantile while empty', () => {
    const histogram = new Histogram()
    expect([histogram.mean, histogram.quantile(0.5)]).toEqual([undefined, undefined])
    expect(histogram.cumulative([1])).toEqual([0])
  })

  it('drops and counts values that are not valid measurements', () => {
    const histogram = of([-1, Number.NaN, Number.POSITIVE_INFINITY, 1])
    expect(histogram).toMatchObject({ count: 1, dropped: 3, sum: 1 })
  })

  it('counts tiny values as zero and huge values in the last bucket', () => {
    const histogram = of([Number.MIN_VALUE, 1e300, 0])
    expect(histogram.cumulative([0, 2 ** 59, 2 ** 60])).toEqual([2, 2, 3])
    expect(histogram.quantile(1)).toBe(1e300)
  })

  it('gives the same result after a merge as recording all values in one histogram', async () => {
    await fc.assert(
      fc.property(values, values, (a, b) => {
        const merged = of(a)
        merged.merge(of(b))
        const whole = of([...a, ...b])
        expect(merged.count).toBe(whole.count)
        expect(merged.cumulative(BOUNDS)).toEqual(whole.cumulative(BOUNDS))
        for (const q of [0, 0.9, 1]) expect(merged.quantile(q)).toBe(whole.quantile(q))
        expect(merged.sum).toBeCloseTo(whole.sum, 0)
      }),
    )
  })

  it('counts all values up to a power of two, plus those in the bucket that starts there', async () => {
    await fc.assert(
      fc.property(values, (list) => {
        expect(of(list).cumulative(BOUNDS)).toEqual(
          BOUNDS.map((bound) => list.filter((one) => one < bound * (1 + 1 / 32)).length),
        )
      }),
    )
  })

  it('gives cumulative counts for given bounds, which are exact if a bound is a power of two', () => {
    const histogram = of([0, 0.5, 1.5, 3, 100])
    expect(histogram.cumulative([0, 1, 2, 4, 64, 128])).toEqual([1, 2, 3, 4, 4, 5])
    expect(histogram.cumulative([100])).toEqual([5])
  })

  it('never lowers a cumulative count when more values are recorded', async () => {
    const bounds = [0, 1, 5, 10, 100]
    await fc.assert(
      fc.property(
        fc.array(
          fc.oneof(fc.constantFrom(...bounds), fc.double({ min: 0, max: 200, noNaN: true })),
        ),
        (values) => {
          const histogram = new Histogram()
          let before = histogram.cumulative(bounds)
          for (const value of values) {
            histogram.record(value)
            const now = histogram.cumulative(bounds)
            expect(now.every((count, at) => count >= (before[at] as number))).toBe(true)
            before = now
          }
        },
      ),
    )
  })

  it('starts over after a reset', () => {
    const histogram = of([1, 2, 3])
    histogram.reset()
    expect(histogram).toMatchObject({ count: 0, sum: 0, dropped: 0, mean: undefined })
    histogram.record(7)
    expect(histogram.quantile(0.5)).toBe(7)
  })
})
