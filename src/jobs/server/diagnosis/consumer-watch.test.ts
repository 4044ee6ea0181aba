import { describe, expect, it } from 'vitest'
import { createQueue } from '../../../../test/support/queues.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { ownCaller } from '../../../core/rpc/index.ts'
import { RawJson, workflowQueue } from '../../../core/wire/index.ts'
import type { QueueConfig } from '../../wire/index.ts'
import { QUEUES_PRESETS } from '../front/config.ts'
import { queueFacts } from '../serving/facts.ts'
import { ConsumerWatch, fullInSeconds } from './consumer-watch.ts'

function setUp(more: Partial<QueueConfig> = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const config = { ...QUEUES_PRESETS.standard.queue, max_size: 100, dead_letter_max_receives: 1 }
  const queue = createQueue({ env, name: 'orders', config: { ...config, ...more } })
  const watch = new ConsumerWatch({
    ...env,
    queues: () => [queue],
    nodeId: () => 'a',
    placeOf: () => ({ node: 'b', address: '10.0.0.7' }),
  })
  const ask = (waits = true) => watch.asked('orders', 'billing', ownCaller('oak'), waits)
  const send = (options: { delay_seconds?: number } = {}) =>
    queue.send('orders', new RawJson('1'), 'at_least_once', options)
  const take = async (max = 1) => {
    const messages = await queue.receive({ subscriberId: 'billing', consumer: ask(), max })
    return messages.map(({ message_id }) => message_id)
  }
  return { ask, env, queue, watch, send, take }
}

describe('the watch over a queue', () => {
  it('names the consumers that used to wait for messages, while messages wait that nobody takes', async () => {
    const { ask, env, queue, send, watch } = setUp()
    ask()
    await env.advance(10_000)
    expect(watch.of(queue)).toEqual({})
    send({ delay_seconds: 60 })
    await env.advance(10_000)
    expect(watch.of(queue)).toEqual({})
    send()
    await env.advance(20_000)
    expect(watch.of(queue)).toMatchObject({
      unattended_seconds: expect.closeTo(17, -1),
      lost_consumers: [{ consumer: 'billing', node: 'b' }],
    })
    await env.advance(5 * 3_600_000)
    expect(watch.of(queue).lost_consumers).toHaveLength(1)
    void queue.receive({ subscriberId: 'billing' })
    expect(watch.of(queue)).toEqual({})
  })

  it('forgets nothing of a consumer that comes once a day, but does not miss it', async () => {
    const { ask, env, queue, send, watch } = setUp()
    ask(false)
    send()
    await env.advance(20_000)
    expect(watch.of(queue)).toMatchObject({ unattended_seconds: 15, lost_consumers: [] })
    expect(watch.of(queue).grace_seconds).toBe(25 * 3_600)
    expect(watch.consumers('orders')).toMatchObject([{ id: 'billing', address: '10.0.0.7' }])
  })

  it.each([
    ['orders', true, 25 * 3_600],
    ['orders', false, 60],
    [workflowQueue('import'), true, 60],
  ])(
    'gives %s, restored: %s, %i s for a consumer that it does not know',
    async (name, hasPast, seconds) => {
      const { env, queue, send, watch } = setUp()
      send()
      Object.defineProperties(queue, { name: { value: name }, hasPast: { value: hasPast } })
      await env.advance(20_000)
      expect(watch.of(queue).grace_seconds).toBe(seconds)
    },
  )

  it.each([
    ['consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J/mailer/4711@host-3', 90, 60],
    ['consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J/worker/4711@host-3', 1, 60],
    ['consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J/cron/4711@host-3', 61, 25 * 3_600],
    ['consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J/brief/4711@host-3', 1, 25 * 3_600],
    ['', 90, 60],
    ['nightly-script', 90, 25 * 3_600],
  ])(
    "gives a shared queue whose consumer '%s' of another node was listed for %i minutes %i s",
    async (consumer, minutes, seconds) => {
      const { env, queue, send, watch } = setUp()
      const services = [
        { consumer, node: 'b', taken: 1, inFlight: 0, isBrief: consumer.includes('brief') },
      ]
      Object.defineProperties(queue, {
        shared: { value: { services: () => services } },
        hasPast: { value: true },
      })
      await env.advance(minutes * 60_000)
      if (minutes > 60) services.pop()
      send()
      await env.advance(20_000)
      expect(watch.of(queue).grace_seconds).toBe(seconds)
    },
  )

  it('reports a stuck queue before any number of idle workflows with failed runs', () => {
    const { env, queue, send, watch } = setUp()
    const idle = createQueue({ env, name: workflowQueue('old'), config: queue.config })
    const counts = { ...idle.statistics(), dead_letters: 9 }
    Object.defineProperty(idle, 'statistics', { value: () => counts })
    send()
    expect(queueFacts([...Array(200).fill(idle), queue], watch)[0]?.name).toBe('orders')
  })

  it('counts dead letters by error, as long as they are there', async () => {
    const { queue, send, take, watch } = setUp()
    for (let time = 0; time < 3; time++) {
      send()
      for (const id of await take())
        queue.reject(id, 'billing', { requeue: false, detail: `SMTP 550 for ${id}` })
    }
    expect(watch.of(queue)).toMatchObject({
      deaths: [{ reason: expect.stringContaining('SMTP 550'), count: 3, lately: 3 }],
      failing: { messages: 3, acknowledged: 0, errors: [{ count: 3 }] },
    })
    queue.redrive()
    expect(watch.of(queue).deaths).toBeUndefined()
    for (const id of await take(3)) queue.acknowledge(id, 'billing')
    expect(watch.of(queue)).toEqual({})
  })

  it('counts no message as failed whose consumer stopped', async () => {
    const { queue, send, take, watch } = setUp()
    for (let time = 0; time < 3; time++) send()
    for (const id of await take(3))
      queue.reject(id, 'billing', { delaySeconds: 0, detail: 'its consumer stopped' })
    expect(watch.of(queue).failing).toBeUndefined()
  })

  it('misses a consumer that ended with a message, once it should have extended its time', async () => {
    const { env, queue, send, watch } = setUp()
    const id = 'consumer_01MAB7RTXQ8W5N2C4D6F8G0H2J'
    const consumer = watch.asked('orders', id, ownCaller('oak'), true)
    for (let message = 0; message < 3; message++) send()
    const [taken] = await queue.receive({ subscriberId: id, consumer })
    await env.advance(10_000)
    void queue.extend(taken?.message_id ?? '', id)
    await env.advance(12_000)
    expect(watch.of(queue).unattended_seconds).toBeUndefined()
    await env.advance(8_000)
    expect(watch.of(queue)).toMatchObject({
      unattended_seconds: 20,
      lost_consumers: [{ consumer: id }],
    })
  })

  it('names who has messages and acknowledges none, also when it extends their time', async () => {
    const { env, queue, send, take, watch } = setUp()
    for (let message = 0; message < 5; message++) send()
    const held = await take(2)
    for (let minute = 0; minute < 12; minute++) {
      for (const id of held) void queue.extend(id, 'billing', { seconds: 120 })
      await env.advance(60_000)
    }
    expect(watch.of(queue).blocked).toEqual({
      seconds: expect.closeTo(715, -1),
      allowed_seconds: 30,
      consumers: [
        { consumer: 'billing', node: 'b', address: '10.0.0.7', in_flight: 2, seconds: 720 },
      ],
    })
    for (const id of held) queue.acknowledge(id, 'billing')
    expect(watch.of(queue).blocked).toBeUndefined()
  })

  it.for([
    ['names', { max_in_flight_per_key: 1 }, ['billing']],
    ['does not name', { max_deliveries_per_second_per_key: 0.001 }, undefined],
  ] as const)('%s a slow consumer if %o holds all other messages', async ([, limit, named]) => {
    const { env, queue, send, take, watch } = setUp(limit)
    for (let message = 0; message < 3; message++) send()
    for (const id of await take(3)) void queue.extend(id, 'billing', { seconds: 600 })
    await env.advance(120_000)
    expect(watch.of(queue).blocked?.consumers.map(({ consumer }) => consumer)).toEqual(named)
  })

  it('knows how long consumers took before, and takes a report of progress for a sign of life', async () => {
    const { env, queue, send, take, watch } = setUp()
    for (let message = 0; message < 5; message++) send()
    const work = async (minutes: number) => {
      const [id = ''] = await take()
      void queue.extend(id, 'billing', { seconds: 3_600 })
      await env.advance(minutes * 60_000)
      return id
    }
    queue.acknowledge(await work(10), 'billing')
    const id = await work(8)
    expect(watch.of(queue).blocked).toMatchObject({ allowed_seconds: 900 })
    void queue.noteProgress(id, 'billing', 'half of it')
    await env.advance(20_000)
    expect(watch.of(queue).blocked).toMatchObject({ seconds: 20 })
  })

  it('foresees that a queue will be full when it fills steadily, and not after a burst', () => {
    const steady = Array.from({ length: 24 }, (_, look) => look * 10)
    expect(fullInSeconds(steady, 1_000)).toBeCloseTo(385, 0)
    expect(
      fullInSeconds(
        steady.map((waiting) => (waiting > 50 ? 500 : waiting)),
        1_000,
      ),
    ).toBeUndefined()
    expect(fullInSeconds(steady.slice(0, 5), 1_000)).toBeUndefined()
    expect(fullInSeconds(steady.toReversed(), 1_000)).toBeUndefined()
  })
})
