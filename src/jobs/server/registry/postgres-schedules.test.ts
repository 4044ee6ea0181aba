import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { PostgresQueueState, PostgresQueueStore } from '../../storage/index.ts'
import type { PostgresQueue } from '../engines/postgres/postgres-queue.ts'
import { sendResult } from '../front/send-result.ts'
import { PostgresSchedules } from './postgres-schedules.ts'

it.each([
  ['at_least_once', true, ['send', 'advance']],
  ['fire_and_forget', true, ['advance', 'send']],
  ['fire_and_forget', false, ['advance']],
])('no tick with %s is repeated, if this node is first: %s', async (guarantee, isFirst, order) => {
  const env = createVirtualEnv({ seed: 1 })
  const events: string[] = []
  const enqueue = () => events.push('send') && sendResult(env.clock, 'id', null)
  const store = { isDue: async () => true, advance: async () => events.push('advance') && isFirst }
  const schedules = new PostgresSchedules({
    env,
    queues: new Map([['q', { number: 1, enqueue } as unknown as PostgresQueue]]),
    store: () => store as unknown as PostgresQueueStore,
  })
  const nowMs = env.clock.wall() * 1000
  const body = JSON.stringify({
    ...{ name: 'yearly', cron: '0 0 1 6 *', time_zone: 'UTC', topic: 'q', payload: 'null' },
    ...{ delivery_guarantee: guarantee, options: {} },
  })
  const stored = JSON.stringify([{ body, dueMs: nowMs }])
  schedules.polled({ name: 'q', isPaused: false, nowMs, schedules: stored } as PostgresQueueState)
  await env.advance(5_000)
  expect(events).toEqual(order)
})
