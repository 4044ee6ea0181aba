import { expect, it } from 'vitest'
import type { JobStore } from '../front/jobs/job-store.ts'
import { olderThan } from './debounce-order.ts'
import type { Tally } from './tallies.ts'

function tally(id: string, last?: Tally['last']): Tally {
  return { id, count: 2, characters: 0, quietAt: 0, latestAt: 0, ...(last && { last }) }
}

it('orders a stored debounce by its last signal if its tally lacks that moment', async () => {
  const signalledAt: Record<string, number> = { missing: 20, stale: 10, later: 40 }
  const parts = async (id: string) => [{ value: JSON.stringify({ at: signalledAt[id] }) }]
  const stale = { at: 1, turn: 0, count: 1 }
  const others = [tally('missing'), tally('later', stale), tally('stale', stale)]
  const own = tally('own', { at: 30, turn: 0, count: 2 })
  const older = await olderThan({ parts } as unknown as JobStore, own, others)
  expect(older.map(({ id }) => id)).toEqual(['stale', 'missing'])
})
