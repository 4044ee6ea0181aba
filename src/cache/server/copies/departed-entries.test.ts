import { expect, it } from 'vitest'
import { Departures } from './departed-entries.ts'

const MAX = 10_000

it('records why and when the most recently removed entries left, and nothing about others', () => {
  const departures = new Departures(MAX)
  for (let number = 0; number < 20 * MAX; number++)
    departures.note(`n:${number}`, 'evicted_by_memory', number, 'somebody')
  const latest = Array.from({ length: MAX / 2 }, (_, number) => 20 * MAX - 1 - number)
  const known = latest.map((number) => departures.get(`n:${number}`))
  expect(known[0]).toEqual({ reason: 'evicted_by_memory', at: latest[0], by: 'cache_capacity_mb' })
  expect(
    known.filter((departure, place) => departure?.at === latest[place]).length,
  ).toBeGreaterThan(0.99 * latest.length)
  expect(latest.filter((number) => departures.get(`other:${number}`) !== undefined)).toEqual([])
})

it('keeps the latest of several removals of an entry', () => {
  const departures = new Departures(MAX)
  departures.note('n:a', 'expired', 1, '')
  departures.note('n:a', 'invalidated', 2, 'ws://ada:1')
  expect(departures.get('n:a')).toEqual({ reason: 'invalidated', at: 2, by: 'ws://ada:1' })
  departures.note('n:a', 'evicted_by_count', 3, '')
  expect(departures.get('n:a')).toEqual({
    reason: 'evicted_by_count',
    at: 3,
    by: 'the number of entries',
  })
})
