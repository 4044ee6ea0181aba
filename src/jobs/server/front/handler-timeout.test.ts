import { expect, it } from 'vitest'
import { createQueue } from '../../../../test/support/queues.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from './config.ts'

it('a subscriber that hangs loses its message after its timeoutMs, and the queue says why', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const config = queueConfig('q', { max_retries: 1 }, QUEUES_PRESETS.standard.queue)
  const queue = createQueue({ env, name: 'q', config })
  const aborted: number[] = []
  queue.subscribe({
    subscriberId: 's',
    topicPattern: '#',
    timeoutMs: 10_000,
    deliver: ({ attempt, topic }, signal) => {
      if (topic === 'quick') return undefined
      signal?.addEventListener('abort', () => aborted.push(attempt))
      return new Promise(() => {})
    },
  })
  queue.send('hangs', new RawJson('1'), 'at_least_once')
  queue.send('quick', new RawJson('1'), 'at_least_once')
  await env.advance(9_999)
  expect([aborted, queue.statistics().current_in_flight_count]).toEqual([[], 1])
  await env.advance(10_002)
  expect(aborted).toEqual([1, 2])
  expect(queue.deadLetters()).toMatchObject([
    {
      attempts: 2,
      detail: 'HandlerTimeoutError: not handled within 10000 ms, the timeoutMs of the consumer',
    },
  ])
  expect(() => queue.subscribe({ subscriberId: 's', topicPattern: '#', timeoutMs: 0 })).toThrow(
    'must be a number of milliseconds above 0',
  )
})
