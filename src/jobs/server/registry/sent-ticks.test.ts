import { describe, expect, it, onTestFinished } from 'vitest'
import { createQueues } from '../../../../test/support/queues.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { TopicExchange } from '../../../core/pubsub/index.ts'
import { openMemoryStorage } from '../../storage/index.ts'
import type { QueueMessageGuarantee } from '../../wire/index.ts'
import { QUEUES_PRESETS } from '../front/config.ts'

const MINUTE_MS = 60_000

/** A stored queue with a schedule, whose node can be started again. */
function setUp(cron: string, user?: string, guarantee: QueueMessageGuarantee = 'at_least_once') {
  const env = createVirtualEnv({ seed: 1 })
  const storage = openMemoryStorage()
  onTestFinished(() => storage.close())
  const exchange = new TopicExchange(env, {
    backlog: { bytesMax: 1_000, retentionSeconds: 10, messagesPerTopicMax: 10 },
    subscriptionsPerOwnerMax: 2,
  })
  const start = () =>
    createQueues({ env, exchange, storage: () => storage }, QUEUES_PRESETS.reliable)
  const queues = start()
  queues.create('q')
  const tick = queues.local.schedule('q', {
    name: 'report',
    cron,
    user,
    time_zone: 'UTC',
    topic: 'q',
    payload: 'null',
    delivery_guarantee: guarantee,
    options: {},
  })
  const firstInMs = ((tick?.due_at ?? 0) - env.clock.wall()) * 1000
  return { env, firstInMs, keys: storage.now.keys, queues, start }
}

const sizeOf = (queues: ReturnType<typeof createQueues>) =>
  queues.get('q')?.statistics().current_queue_size

describe.each([undefined, 'ada'])('a tick for the user %s', (user) => {
  it.each([
    { downMs: 0, ticks: 1 },
    { downMs: 30 * MINUTE_MS, ticks: 1 },
    { downMs: 200 * MINUTE_MS, ticks: 2 },
  ])('is sent once if its node ends before it stores the next due time (%j)', async (given) => {
    const { env, firstInMs, keys, queues, start } = setUp('0 * * * *', user)
    const before = keys.get('queue.schedules', 'q', 0) as string
    await env.advance(firstInMs + 100)
    expect(sizeOf(queues)).toBe(1)
    queues.close()
    keys.put('queue.schedules', 'q', before, null)
    await env.advance(given.downMs)
    // The first start ends before any timer has fired.
    const short = start()
    short.local.restore()
    short.close()
    const restarted = start()
    restarted.local.restore()
    await env.advance(1_000)
    expect(sizeOf(restarted)).toBe(given.ticks)
    await env.advance(60 * MINUTE_MS)
    expect(sizeOf(restarted)).toBe(given.ticks + 1)
  })
})

it('a due time that recurs after the clock was set back gets another message', async () => {
  const { env, firstInMs, queues } = setUp('* * * * *')
  await env.advance(firstInMs + 2 * MINUTE_MS + 100)
  env.shiftWall(-120)
  await env.advance(2 * MINUTE_MS)
  expect(sizeOf(queues)).toBe(5)
})

it('a fire_and_forget tick is not repeated if its node ends during the delivery', async () => {
  const { env, firstInMs, keys, queues, start } = setUp('0 * * * *', undefined, 'fire_and_forget')
  const storedAtDelivery: string[] = []
  const deliver = () => void storedAtDelivery.push(keys.get('queue.schedules', 'q', 0) as string)
  queues.get('q')?.subscribe({ subscriberId: 'a', topicPattern: '#', deliver })
  await env.advance(firstInMs + 100)
  expect(storedAtDelivery).toHaveLength(1)
  queues.close()
  keys.put('queue.schedules', 'q', storedAtDelivery[0] as string, null)
  const restarted = start()
  restarted.get('q')?.subscribe({ subscriberId: 'a', topicPattern: '#', deliver })
  await env.advance(1_000)
  expect(storedAtDelivery).toHaveLength(1)
  await env.advance(60 * MINUTE_MS)
  expect(storedAtDelivery).toHaveLength(2)
})
