import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type Coordinates, greatCircleKm } from './geography.ts'

const place = fc.record({
  latitude: fc.double({ min: -90, max: 90, noNaN: true }),
  longitude: fc.double({ min: -180, max: 180, noNaN: true }),
})

describe('great-circle distance', () => {
  it.each<[string, Coordinates, Coordinates, number]>([
    [
      'Oslo to Bergen',
      { latitude: 59.9139, longitude: 10.7522 },
      { latitude: 60.3913, longitude: 5.3221 },
      305,
    ],
    [
      'London to New York',
      { latitude: 51.5074, longitude: -0.1278 },
      { latitude: 40.7128, longitude: -74.006 },
      5_570,
    ],
    [
      'across the date line',
      { latitude: 0, longitude: 179.5 },
      { latitude: 0, longitude: -179.5 },
      111,
    ],
    ['from pole to pole', { latitude: 90, longitude: 0 }, { latitude: -90, longitude: 0 }, 20_015],
  ])('%s', (_, a, b, km) => {
    expect(Math.abs(greatCircleKm(a, b) - km)).toBeLessThan(1)
  })
})

describe('distance', () => {
  it('is symmetric and satisfies the triangle inequality', async () => {
    await fc.assert(
      fc.property(place, place, place, (a, b, c) => {
        expect(greatCircleKm(a, b)).toBeCloseTo(greatCircleKm(b, a), 6)
        const detour = greatCircleKm(a, b) + greatCircleKm(b, c)
        expect(greatCircleKm(a, c)).toBeLessThanOrEqual(detour + 1e-3)
      }),
    )
  })
})
