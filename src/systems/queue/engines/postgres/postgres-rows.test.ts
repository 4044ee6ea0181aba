import { expect, it } from 'vitest'
import type { SharedQueueState } from '../../../../storage/index.ts'
import { RowCounts } from './postgres-rows.ts'

const EMPTY = { waiting: 0, held: 0, delayed: 0, inFlight: 0, dead: 0 } as SharedQueueState

it('keeps a delivery in flight that a poll has missed, until the next poll', () => {
  const counts = new RowCounts()
  counts.beginPoll()
  counts.move('waiting', 'inFlight', 2)
  counts.add('inFlight', -1)
  counts.polled(EMPTY, 0)
  expect(counts.inFlight).toBe(1)
  counts.beginPoll()
  counts.polled(EMPTY, 0)
  expect(counts.inFlight).toBe(0)
})
