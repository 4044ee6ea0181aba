import { expect, it } from 'vitest'
import { wordedChain } from './chain-wording.ts'
import type { FollowedWaits } from './follow-waits.ts'
import { WaitGraph } from './wait-graph.ts'

it('says what the work that has ended still holds', () => {
  const wait = {
    text: 'a connection of the pool to db:5432',
    held_by: 'The connections are held by',
  }
  const stages = [
    [{ activity: { kind: 'route', name: 'GET /', node: 'a' }, wait, ms: 9_000, weight: 1 }],
    [{ activity: { kind: 'call', name: 'vet', node: 'a', count: 10 }, ms: 30_000, weight: 10 }],
  ]
  const followed = { end: 'leak', stages } as unknown as FollowedWaits
  expect(wordedChain(new WaitGraph(0), followed).summary).toBe(
    "This work is held up by 10 calls of 'vet', which have ended, but have not released what they took 30 s ago: a connection of the pool to db:5432.",
  )
})
