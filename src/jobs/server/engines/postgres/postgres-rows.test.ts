import { expect, it } from 'vitest'
import type { PostgresQueueState } from '../../../storage/index.ts'
import { RowCounts } from './postgres-rows.ts'

const EMPTY = { waiting: 0, held: 0, delayed: 0, inFlight: 0, dead: 0 } as PostgresQueueState

it.each([0, 2])('keeps a delivery that a poll has missed, beside %i older ones', (older) => {
  const counts = new RowCounts()
  counts.move('waiting', 'inFlight', older)
  const { delivered } = counts
  counts.move('waiting', 'inFlight', 2)
  counts.add('inFlight', -1)
  counts.polled({ ...EMPTY, inFlight: older }, 0, delivered)
  expect(counts.inFlight).toBe(older + 1)
  counts.polled(EMPTY, 0, counts.delivered)
  expect(counts.inFlight).toBe(0)
})
