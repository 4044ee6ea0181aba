import { expect, it } from 'vitest'
import { ConsumerStays } from './consumer-stays.ts'

it('lists a consumer as brief until it has stayed, and then corrects that once', () => {
  const stays = new ConsumerStays()
  const both = new Map(Object.entries({ cron: 5, worker: 1 }))
  expect(stays.report(both, [], 0)).toMatchObject([{ isBrief: true }, { isBrief: true }])
  const later = [3, 6, 9, 12].map((at) => stays.report(new Map(), ['worker', 'idle'], 1000 * at))
  expect(later).toEqual([[], [], [{ consumer: 'worker', taken: 0, isBrief: false }], []])
  expect(stays.report(both, [], 40_000)).toMatchObject([{ isBrief: true }, { isBrief: false }])
})
