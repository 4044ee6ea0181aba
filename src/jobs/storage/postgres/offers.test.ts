import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Offers } from './offers.ts'
import type { PostgresMessage } from './queue-store-types.ts'

const MESSAGE = { id: 'm', body: '{}' } as PostgresMessage

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => void vi.useRealTimers())

function behindBacklog(): Offers {
  const offers = new Offers(async ({ id }) => ({ id, isNew: true }))
  for (let fetches = 0; fetches < 8; fetches++) offers.fetched(64, 64)
  return offers
}

it('slows the senders behind a backlog for two seconds, so that the consumers can catch up', async () => {
  const offers = behindBacklog()
  vi.advanceTimersByTime(60_000)
  expect(offers).toMatchObject({ hasBacklog: true, isOpen: true })
  await offers.add(MESSAGE, true)
  vi.advanceTimersByTime(1_999)
  await offers.add(MESSAGE, true)
  expect(offers.isOpen).toBe(true)
  vi.advanceTimersByTime(1)
  expect(offers.isOpen).toBe(false)
})

it('takes offers again once a fetch has emptied the queue', async () => {
  const offers = behindBacklog()
  await offers.add(MESSAGE, true)
  vi.advanceTimersByTime(2_000)
  offers.fetched(64, 64)
  expect(offers.isOpen).toBe(false)
  offers.fetched(63, 64)
  expect(offers).toMatchObject({ hasBacklog: false, isOpen: true })
})
