import { expect, it } from 'vitest'
import { SoughtQueues } from './sought-queues.ts'

it.each([
  [true, [1, 2]],
  [false, [1]],
])('after a lookup that found the queue (%s), the calls %j go on', async (isOpen, wanted) => {
  const sought = new SoughtQueues(() => isOpen)
  const gone: number[] = []
  const first = sought.waitFor('a', Promise.resolve()).then(() => gone.push(1))
  void sought.waitFor('a', new Promise(() => {})).then(() => gone.push(2))
  await first
  expect([gone, sought.behindOthers('a') === undefined]).toEqual([wanted, isOpen])
})
