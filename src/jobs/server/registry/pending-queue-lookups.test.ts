import { expect, it } from 'vitest'
import { PendingQueueLookups } from './pending-queue-lookups.ts'

it.each([
  [true, [1, 2]],
  [false, [1]],
])('after a lookup that found the queue (%s), the calls %j go on', async (isOpen, wanted) => {
  const lookups = new PendingQueueLookups(() => isOpen)
  const gone: number[] = []
  const first = lookups.waitFor('a', Promise.resolve()).then(() => gone.push(1))
  void lookups.waitFor('a', new Promise(() => {})).then(() => gone.push(2))
  await first
  expect([gone, lookups.behindOthers('a') === undefined]).toEqual([wanted, isOpen])
})
