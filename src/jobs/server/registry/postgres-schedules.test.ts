import { expect, it, vi } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { queueRefusal } from '../../../core/wire/index.ts'
import type { PostgresQueueState, PostgresQueueStore } from '../../storage/index.ts'
import { TAGS_HEADER } from '../../wire/index.ts'
import type { PostgresQueue } from '../engines/postgres/postgres-queue.ts'
import { configFrom } from '../front/config.ts'
import { sendResult } from '../front/send-result.ts'
import { scheduledMsOf } from '../front/ticks.ts'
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

it('warns once about a tick that waits for a full queue, however often it is polled', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const warn = vi.fn()
  const enqueue = vi.fn(() => sendResult(env.clock, 'id', queueRefusal('queue_full')))
  const schedules = new PostgresSchedules({
    env: { ...env, log: { scope: () => ({ warn }) } as unknown as typeof env.log },
    queues: new Map([['q', { number: 1, enqueue } as unknown as PostgresQueue]]),
    store: () => ({ isDue: async () => true }) as unknown as PostgresQueueStore,
  })
  const body = JSON.stringify({
    ...{ name: 'yearly', cron: '0 0 1 6 *', time_zone: 'UTC', topic: 'q', payload: 'null' },
    ...{ delivery_guarantee: 'at_least_once', options: {} },
  })
  const stored = JSON.stringify([{ body, dueMs: env.clock.wall() * 1000 }])
  for (let poll = 0; poll < 10; poll++) {
    const nowMs = env.clock.wall() * 1000
    schedules.polled({ name: 'q', isPaused: false, nowMs, schedules: stored } as PostgresQueueState)
    await env.advance(500)
  }
  expect(enqueue.mock.calls.length).toBeGreaterThan(3)
  expect(warn).toHaveBeenCalledOnce()
})

it('does not date a schedule with tags before its call, even after a slow poll', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const stateNow = () =>
    ({ name: 'q', nowMs: env.clock.wall() * 1000, schedules: '[]' }) as PostgresQueueState
  const bodies: string[] = []
  const store = {
    list: async () => [stateNow()],
    schedule: async (_: number, { body }: { body: string }) => bodies.push(body),
  }
  const queue = {
    number: 1,
    config: configFrom(undefined),
    encryption: { cipher: { choose: () => undefined } },
  }
  const schedules = new PostgresSchedules({
    env,
    queues: new Map([['q', queue as unknown as PostgresQueue]]),
    store: () => store as unknown as PostgresQueueStore,
  })
  const answer = stateNow()
  await env.advance(400)
  schedules.polled(answer)
  const calledMs = Math.floor(env.clock.wall() * 1000)
  await schedules.add('q', {
    ...{ name: 'yearly', cron: '0 0 1 6 *', time_zone: 'UTC', topic: 'q', payload: 'null' },
    delivery_guarantee: 'at_least_once',
    options: { headers: { [TAGS_HEADER]: '{"customer":"ada"}' } },
  })
  schedules.close()
  expect(bodies.map((body) => scheduledMsOf(JSON.parse(body).options))).toEqual([calledMs])
})
