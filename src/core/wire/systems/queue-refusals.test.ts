import { expect, it } from 'vitest'
import { queueRefusal, readQueueRefusal } from './queue-refusals.ts'

it('recognises the refusals of nodes that send only a text', () => {
  const refusals = [
    queueRefusal('queue_full'),
    queueRefusal('duplicate_message'),
    queueRefusal('message_too_large', 100),
    queueRefusal('queue_not_fair', 'q'),
    queueRefusal('queue_paused'),
    queueRefusal('queue_closed'),
    queueRefusal('queue_not_found', 'q'),
    queueRefusal('node_stopping'),
    queueRefusal('send_failed', 'something else'),
  ]
  expect(refusals.map(({ text }) => readQueueRefusal(text))).toEqual(refusals)
})

it('prefers a known code to the text, and reads the text if the code is unknown', () => {
  expect(readQueueRefusal('Queue is closed', 'storage_failed').code).toBe('storage_failed')
  expect(readQueueRefusal('Queue is closed', 'constructor').code).toBe('queue_closed')
})
