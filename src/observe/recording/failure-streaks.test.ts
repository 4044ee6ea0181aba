import { expect, it } from 'vitest'
import { FailureStreaks } from './failure-streaks.ts'

it('counts the failures since the latest success, while the function is called', () => {
  const streaks = new FailureStreaks()
  streaks.failed('price', 0)
  streaks.succeeded([{ fun: 'ping' }, { fun: 'price' }])
  for (const at of [10, 11, 12]) streaks.failed('price', at)
  streaks.succeeded([{ fun: 'ping' }])
  expect(streaks.ongoing(13)).toEqual([{ name: 'price', count: 3, since: 10, lastAt: 12 }])
  expect(streaks.ongoing(60)).toEqual([])
})

it('keeps a function that goes on failing among any number of mistyped names', () => {
  const streaks = new FailureStreaks()
  for (let no = 0; no < 1_000; no++) for (const name of ['price', `x${no}`]) streaks.failed(name, 0)
  expect(streaks.ongoing(0)).toHaveLength(200)
  expect(streaks.ongoing(0)).toContainEqual(expect.objectContaining({ count: 1_000 }))
})

it('doubts a name that has never worked while another one does', () => {
  const streaks = new FailureStreaks()
  streaks.succeeded([{ fun: 'price' }])
  for (const at of [10, 11, 12]) streaks.failed('prize', at)
  expect(streaks.ongoing(13)).toMatchObject([{ name: 'prize', isDoubtful: true }])
})
