import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  createQueue,
  createQueues,
  type Queue,
  type Queues,
} from '../../../../test/support/queues.ts'
import { sampled } from '../../../../test/support/sampled.ts'
import { createVirtualEnv, macroTurn, type VirtualEnv } from '../../../core/base/index.ts'
import { TopicExchange } from '../../../core/pubsub/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { createMemoryData, type LocalQueueStorage, openMemoryStorage } from '../../storage/index.ts'
import type { QueueConfig, ReceivedQueueMessage } from '../../wire/index.ts'
import type { ScheduleInit } from '../registry/schedules.ts'
import { QUEUES_PRESETS, queueConfig } from './config.ts'

type Kept = Pick<LocalQueueStorage, 'jobs' | 'keys' | 'now' | 'queues'>

/** Storage that outlives nodes, and the nodes. */
function house(change: (storage: LocalQueueStorage) => Kept = (storage) => storage) {
  const env = createVirtualEnv({ seed: 1 })
  const data = createMemoryData()
  function start(): Queues {
    const exchange = new TopicExchange(env, {
      backlog: { bytesMax: 1_000, retentionSeconds: 10, messagesPerTopicMax: 10 },
      subscriptionsPerOwnerMax: 9,
    })
    const storage = change(openMemoryStorage(data))
    const queues = createQueues({ env, exchange, storage: () => storage }, QUEUES_PRESETS.standard)
    queues.restore()
    return queues
  }
  return { env, start }
}

/** Without room in the node's memory: every message comes back from the store. */
function crowded(storage: LocalQueueStorage): Kept {
  const { queues } = storage
  return {
    ...storage,
    queues: {
      ...queues,
      add: (queue, message) => queues.add(queue, { ...message, keep: false }),
      addAll: (queue, messages) =>
        queues.addAll(
          queue,
          messages.map((message) => ({ ...message, keep: false })),
        ),
    },
  }
}

const receive = async (queue: Queue | undefined, max = 100) =>
  (await queue?.receive({ subscriberId: 'w', max })) ?? []
const payloads = async (queue: Queue | undefined, max = 100) =>
  (await receive(queue, max)).map(({ payload }) => payload.text)

describe('a durable queue', () => {
  it('is there again when its node is, with its configuration, topic routes and messages', async () => {
    const { start } = house()
    const before = start()
    before.create('jobs', { max_size: 7, queue_type: 'priority' })
    const hourly = {
      name: 'hourly',
      cron: '0 * * * *',
      time_zone: 'UTC',
      topic: 't',
      payload: '1',
      options: {},
    } as const
    before.local.schedule('jobs', { ...hourly, delivery_guarantee: 'at_least_once' })
    before.shareTopic(
      'order.#',
      'jobs',
      { strategy: 'load_balanced', priority: 0, weight: 2 },
      'broadcast',
    )
    await before.sendDurably(
      'jobs',
      'order.1',
      new RawJson('{"price":1.0,"big":9223372036854775808}'),
      'quorum',
      {
        headers: { a: 'ü' },
        max_retries: 9,
      },
    )
    await before.sendDurably('jobs', 'order.2', 'urgent', 'at_least_once', { priority: 5 })
    before.close()
    const after = start()
    expect(after.info('jobs')).toMatchObject({
      config: { max_size: 7, queue_type: 'priority' },
      topic_routes: ['order.#'],
      shared_routes: [{ weight: 2 }],
      schedules: [{ name: 'hourly' }],
    })
    expect(after.get('jobs')?.statistics().current_queue_size).toBe(2)
    const [urgent, order] = await receive(after.get('jobs'))
    expect(urgent).toMatchObject({ payload: { text: '"urgent"' }, topic: 'order.2', attempt: 1 })
    expect(order).toMatchObject({
      delivery_guarantee: 'quorum',
      options: { headers: { a: 'ü' }, max_retries: 9, priority: 0 },
    })
    expect(order?.payload.text).toBe('{"price":1.0,"big":9223372036854775808}')
  })

  it('does not bring back what was acknowledged, deleted, expired or unrouted', async () => {
    const { env, start } = house()
    const before = start()
    before.create('short', { message_ttl_seconds: 10 })
    await before.sendDurably('short', 't', 'expires')
    await before.sendDurably('jobs', 't', 'done')
    await before.sendDurably('gone', 't', 'deleted')
    const [done] = await receive(before.get('jobs'))
    expect(await before.get('jobs')?.durably.acknowledge(done?.message_id ?? '', 'w')).toBe(true)
    before.routeTopic('a', 'jobs')
    before.unrouteTopic('a', 'jobs')
    before.remove('gone')
    await env.advance(11_000)
    before.close()
    const after = start()
    expect(after.list().map(({ name }) => name)).toEqual(['short', 'jobs'])
    expect(after.info('jobs')?.topic_routes).toEqual([])
    expect([
      ...(await payloads(after.get('jobs'))),
      ...(await payloads(after.get('short'))),
    ]).toEqual([])
  })

  it('has its topics again after a restart, whatever their names', () => {
    const { start } = house()
    const before = start()
    before.create('jobs')
    before.routeTopic('constructor', 'jobs')
    before.shareTopic('a', 'jobs', { strategy: 'round_robin', priority: 0, weight: 1 })
    before.close()
    expect(start().info('jobs')?.topic_routes).toEqual(['constructor', 'a'])
  })

  it('counts deliveries over restarts, and keeps dead letters with their reasons', async () => {
    const { env, start } = house()
    let queues = start()
    queues.create('jobs', { max_retries: 1, message_ttl_seconds: 30 })
    await queues.sendDurably('jobs', 't', 'poison')
    for (const attempt of [1, 2]) {
      expect(await receive(queues.get('jobs'))).toMatchObject([{ attempt }])
      // The node is killed while the consumer works.
      await env.advance(100)
      queues = start()
    }
    expect(await receive(queues.get('jobs'))).toEqual([])
    await env.advance(1)
    queues.close()
    queues = start()
    expect(queues.get('jobs')?.deadLetters()).toMatchObject([
      {
        message: { payload: { text: '"poison"' } },
        reason: 'Max retries exceeded',
        detail: 'its node ended before it was acknowledged',
        attempts: 2,
      },
    ])
    await env.advance(60_000)
    expect(await queues.get('jobs')?.durably.redrive()).toBe(1)
    queues.close()
    queues = start()
    expect(queues.get('jobs')?.deadLetters()).toEqual([])
    expect(await payloads(queues.get('jobs'))).toEqual(['"poison"'])
  })

  it('gives a message up that ends the node whenever it is delivered, and no other one', async () => {
    let lives = 0
    let isAlive = true
    const { env, start } = house((storage) => {
      const life = ++lives
      const { change } = storage.queues
      // A dead node writes nothing more.
      const write: typeof change = (...args) =>
        isAlive && life === lives ? change(...args) : new Promise(() => {})
      return { ...storage, queues: { ...storage.queues, change: write } }
    })
    let queues = start()
    queues.create('jobs', { max_retries: 2 })
    for (const payload of ['fine', 'poison', 'later'])
      await queues.sendDurably('jobs', 't', payload)
    const delivered: string[] = []
    function deliver({ payload }: ReceivedQueueMessage): unknown {
      if (!isAlive) return new Promise(() => {})
      delivered.push(payload.parse() as string)
      isAlive = payload.text !== '"poison"'
      return isAlive ? undefined : new Promise(() => {})
    }
    for (let life = 0; life < 6; life++) {
      queues.get('jobs')?.subscribe({ subscriberId: 's', topicPattern: '#', deliver })
      await env.advance(3)
      queues = start()
      isAlive = true
    }
    // The acknowledgement of the first one died with the first life.
    expect(delivered).toEqual(['fine', 'poison', 'fine', 'poison', 'poison', 'poison', 'later'])
    expect(queues.get('jobs')?.deadLetters()).toMatchObject([
      { message: { payload: { text: '"poison"' } }, attempts: 3 },
    ])
  })

  it('stays paused over a restart, until it is resumed', async () => {
    const { start } = house()
    let queues = start()
    queues.create('jobs')
    await queues.get('jobs')?.pause()
    for (const [isPaused, got] of [
      [true, []],
      [false, ['1']],
    ] as const) {
      queues.close()
      queues = start()
      if (isPaused) await queues.sendDurably('jobs', 't', 1)
      expect(queues.info('jobs')?.paused).toBe(isPaused)
      expect(await payloads(queues.get('jobs'))).toEqual(got)
      await queues.get('jobs')?.resume()
    }
  })

  it.each([
    ['in memory', (storage: LocalQueueStorage): Kept => storage],
    ['with the store', crowded],
  ])('shows its first messages, and is purged, wherever they are: %s', async (_where, change) => {
    const { env, start } = house(change)
    const before = start()
    before.create('jobs', { queue_type: 'priority', max_size: 1_204 })
    const queue = before.get('jobs') as Queue
    await before.sendDurably('jobs', 't', 'in flight')
    const [{ message_id: taken } = { message_id: '' }] = await receive(queue)
    await before.sendDurably('jobs', 't', 'later', 'at_least_once', { delay_seconds: 60 })
    for (let n = 0; n < 1_200; n++) await before.sendDurably('jobs', 't', n)
    await before.sendDurably('jobs', 't', 'urgent', 'at_least_once', { priority: 1 })
    const shown = await queue.peek(3)
    expect(
      shown.map(({ attempts, payload, ready_at }) => [payload.text, attempts, ready_at]),
    ).toEqual([
      ['"urgent"', 0, null],
      ['0', 0, null],
      ['1', 0, null],
    ])
    expect(await queue.peek(0)).toEqual([])
    await expect(queue.peek(1, 10)).rejects.toThrow('exceeds the size limit of this answer (10)')
    expect(queue.statistics()).toMatchObject({
      current_queue_size: 1_202,
      current_in_flight_count: 1,
    })

    expect(await queue.purge()).toBe(1_202)
    expect(await queue.peek(10)).toEqual([])
    expect(queue.statistics()).toMatchObject({ current_queue_size: 0, current_in_flight_count: 1 })
    expect(await queue.purge()).toBe(0)
    await before.sendDurably('jobs', 't', 'new')
    expect(await payloads(queue)).toEqual(['"new"'])
    await queue.durably.acknowledge(taken, 'w')
    await env.advance(61_000)
    before.close()
    expect((await start().get('jobs')?.peek(10))?.map(({ payload }) => payload.text)).toEqual([
      '"new"',
    ])
  })

  it('leaves nothing to a queue of its name that is made after it', async () => {
    const { start } = house()
    const before = start()
    const hourly = { name: 'hourly', cron: '0 * * * *', time_zone: 'UTC', topic: 't' } as const
    const schedule = { ...hourly, payload: '1', options: {}, delivery_guarantee: 'at_least_once' }
    for (let times = 0; times < 2; times++) {
      before.create('jobs')
      expect(before.info('jobs')).toMatchObject({ paused: false, topic_routes: [], schedules: [] })
      await before.sendDurably('jobs', 't', 'mine', 'at_least_once', {}, 'id')
      expect(await payloads(before.get('jobs'))).toEqual(['"mine"'])
      before.local.schedule('jobs', schedule as ScheduleInit)
      before.shareTopic('a', 'jobs', { strategy: 'round_robin', priority: 0, weight: 2 })
      void before.get('jobs')?.pause()
      before.remove('jobs')
    }
    before.create('jobs')
    before.routeTopic('a', 'jobs')
    before.close()
    const after = start()
    expect(after.info('jobs')).toMatchObject({ paused: false, schedules: [], shared_routes: [] })
    await after.sendDurably('jobs', 't', 'mine', 'at_least_once', {}, 'id')
    expect(await payloads(after.get('jobs'))).toEqual(['"mine"'])
  })

  it('keeps no more dead letters in its store than it shows', async () => {
    const { start } = house()
    let queues = start()
    queues.create('jobs', { max_retries: 0, dead_letters_max: 2 })
    for (const text of ['a', 'b', 'c', 'd']) await queues.sendDurably('jobs', 't', text)
    for (const { message_id } of await receive(queues.get('jobs')))
      await queues.get('jobs')?.durably.reject(message_id, 'w', {})
    const letters = () =>
      queues
        .get('jobs')
        ?.deadLetters()
        .map(({ message }) => message.payload.text)
    expect(letters()).toEqual(['"c"', '"d"'])
    queues.close()
    queues = start()
    // Put back, they make room: one that was dropped before must not come instead.
    expect(letters()).toEqual(['"c"', '"d"'])
    expect(queues.get('jobs')?.statistics().dead_letters_dropped).toBe(0)
  })

  it('recognises duplicates, and holds delays, over a restart', async () => {
    const { env, start } = house()
    const before = start()
    before.create('jobs', { enable_deduplication: true, deduplication_window_seconds: 10 })
    await before.sendDurably('jobs', 't', 'same', 'at_least_once', { delay_seconds: 5 })
    before.close()
    const after = start()
    expect((await after.sendDurably('jobs', 't', 'same')).error_message).toContain('Duplicate')
    expect(await payloads(after.get('jobs'))).toEqual([])
    await env.advance(5_000)
    expect(await payloads(after.get('jobs'))).toEqual(['"same"'])
    await env.advance(5_000)
    expect((await after.sendDurably('jobs', 't', 'same')).success).toBe(true)
  })

  it('has only some of its messages in memory, and hands all of them out in order', async () => {
    const { env, start } = house()
    const queues = start()
    queues.create('jobs', { queue_type: 'priority' })
    for (let n = 0; n < 1_500; n++) await queues.sendDurably('jobs', 't', n)
    await queues.sendDurably('jobs', 't', 'urgent', 'at_least_once', { priority: 1 })
    expect(queues.get('jobs')?.statistics().current_queue_size).toBe(1_501)
    const got: string[] = []
    queues.get('jobs')?.subscribe({
      subscriberId: 's',
      topicPattern: '#',
      deliver: ({ payload }) => void got.push(payload.text),
    })
    await env.advance(10)
    expect(got).toEqual(['"urgent"', ...Array.from({ length: 1_500 }, (_, n) => String(n))])
    expect(queues.get('jobs')?.statistics()).toMatchObject({
      current_queue_size: 0,
      messages_acknowledged: 1_501,
    })
  })

  it('keeps the order of a key over a restart, and has no more of a long one in memory than of others', async () => {
    const { start } = house(crowded)
    const before = start()
    before.create('jobs')
    const send = (queues: Queues, payload: unknown, order_key: string) =>
      queues.sendDurably('jobs', 't', payload, 'at_least_once', { order_key })
    for (let n = 0; n < 3_000; n++) await send(before, n, 'long')
    expect(await payloads(before.get('jobs'))).toEqual(['0'])
    const held = before.get('jobs')?.statistics().current_queue_size
    expect(held).toBe(2_999)
    before.close()
    const after = start()
    await send(after, 'other', 'short')
    for (let n = 0; n < 2_600; n++) {
      const [first, ...others] = await receive(after.get('jobs'))
      expect(first?.payload.text).toBe(String(n))
      for (const { message_id } of [first, ...others] as ReceivedQueueMessage[])
        await after.get('jobs')?.durably.acknowledge(message_id, 'w')
    }
    expect(after.get('jobs')?.statistics().messages_acknowledged).toBe(2_601)
  })

  it('takes the order from its store, whatever its configuration has become', async () => {
    const { start } = house(crowded)
    const before = start()
    before.create('jobs', { queue_type: 'priority' })
    for (const [n, priority] of [0, 2, 1].entries())
      await before.sendDurably('jobs', 't', n, 'at_least_once', { priority })
    before.close()
    const after = start()
    expect(await payloads(after.get('jobs'), 1)).toEqual(['1'])
    expect(await payloads(after.get('jobs'))).toEqual(['2', '0'])
  })

  it('removes what expires while it is with the store, and has room again', async () => {
    const { env, start } = house(crowded)
    const queues = start()
    queues.create('jobs', { max_size: 3, message_ttl_seconds: 10 })
    for (let n = 0; n < 3; n++) await queues.sendDurably('jobs', 't', n)
    expect((await queues.sendDurably('jobs', 't', 3)).error_message).toContain('capacity')
    await env.advance(11_500)
    expect(queues.get('jobs')?.statistics()).toMatchObject({
      current_queue_size: 0,
      messages_expired: 3,
    })
    expect((await queues.sendDurably('jobs', 't', 3)).success).toBe(true)
  })

  it.each([
    ['two hours', 2],
    ['a day', 24],
    ['a year', 365 * 24],
  ])(
    'keeps lifetimes and delays when the clock is set by %s, also over a restart',
    async (_, hours) => {
      for (const seconds of [hours * 3_600, -hours * 3_600]) {
        const { env, start } = house(crowded)
        const first = start()
        first.create('jobs', { message_ttl_seconds: 600 })
        const send = (payload: string, delay_seconds = 0) =>
          first.sendDurably('jobs', 't', payload, 'at_least_once', { delay_seconds })
        const taken = async (queues: Queues) => {
          await env.advance(0)
          const messages = await receive(queues.get('jobs'))
          for (const { message_id } of messages)
            await queues.get('jobs')?.durably.acknowledge(message_id, 'w')
          return messages.map(({ payload }) => payload.parse())
        }
        await send('early')
        await send('late', 8)
        env.shiftWall(seconds)
        await env.advance(7_000)
        expect(await taken(first)).toEqual(['early'])
        await env.advance(1_500)
        expect(await taken(first)).toEqual(['late'])

        await send('before the restart')
        await send('delayed over it', 60)
        await env.advance(10_000)
        first.close()
        const second = start()
        expect(await taken(second)).toEqual(['before the restart'])
        await env.advance(45_000)
        expect(await taken(second)).toEqual([])
        await env.advance(10_000)
        expect(await taken(second)).toEqual(['delayed over it'])
        second.close()
      }
    },
  )

  it('holds no message back that was stored by a clock ahead of time', async () => {
    const { env, start } = house(crowded)
    env.shiftWall(7_200)
    const before = start()
    before.create('jobs')
    await before.sendDurably('jobs', 't', 'late', 'at_least_once', { delay_seconds: 2 })
    before.close()
    env.shiftWall(-7_200)
    const after = start()
    await env.advance(2_500)
    expect(await payloads(after.get('jobs'))).toEqual(['"late"'])
  })

  it('answers promises when it is stored; what cannot be stored is refused, and leaves nothing behind', async () => {
    const full = new StorageError('storage_full', 'the disk is full')
    let isFull = false
    const { env, start } = house((storage) => {
      const { queues } = storage
      function unlessFull<T>(run: () => T): T {
        if (isFull) throw full
        return run()
      }
      return {
        ...storage,
        queues: {
          ...queues,
          add: async (...args) => unlessFull(() => queues.add(...args)),
          change: async (...args) => unlessFull(() => queues.change(...args)),
        },
      }
    })
    const queues = start()
    queues.create('jobs', { enable_deduplication: true })
    expect(await queues.sendDurably('jobs', 't', 'a')).toMatchObject({
      success: true,
      error_message: null,
    })
    isFull = true
    expect(await queues.sendDurably('jobs', 't', 'b')).toMatchObject({
      success: false,
      error_message: 'StorageError: the disk is full',
    })
    const [a] = await receive(queues.get('jobs'))
    const id = a?.message_id ?? ''
    await expect(queues.get('jobs')?.durably.acknowledge(id, 'w')).rejects.toBe(full)
    isFull = false
    // It was done, and is written as soon as that is possible.
    await env.advance(1_000)
    expect(await queues.sendDurably('jobs', 't', 'b')).toMatchObject({ success: true })
    queues.close()
    expect(await payloads(start().get('jobs'))).toEqual(['"b"'])
  })

  it('accepts or refuses each of several messages by itself, as a queue in memory does', async () => {
    const sent = ['1', '1', '2', '"too long to leave the node again"', '3', '4'].map(
      (text) => new RawJson(text),
    )
    const config = queueConfig(
      'q',
      { enable_deduplication: true, max_size: 3 },
      QUEUES_PRESETS.standard.queue,
    )
    for (const storage of [undefined, openMemoryStorage(), crowded(openMemoryStorage())]) {
      storage?.now.queues.define('q', '{}')
      const env = createVirtualEnv({ seed: 1 })
      const place = storage && { storage, messages: 0, nowMs: env.clock.monotonic }
      const queue = createQueue({
        env,
        name: 'q',
        config,
        place,
        messageBytesMax: 1_050,
      })
      const errors = (await queue.durably.sendAll(sent)).map(({ error_message }) => error_message)
      const [, duplicate, , tooLong, , full] = errors
      expect([duplicate, tooLong, full]).toEqual([
        expect.stringContaining('Duplicate'),
        expect.stringContaining('bytes'),
        'Queue at maximum capacity',
      ])
      expect(errors.filter((error) => error === null)).toHaveLength(3)
      expect(await payloads(queue)).toEqual(['1', '2', '3'])
      queue.close()
    }
  })

  it('answers acknowledgements also when it closes before its next deliveries', async () => {
    const storage = openMemoryStorage()
    storage.now.queues.define('q', '{}')
    const config = queueConfig('q', {}, QUEUES_PRESETS.standard.queue)
    const env = createVirtualEnv({ seed: 1 })
    const queue = createQueue({
      env,
      name: 'q',
      config,
      place: { storage, messages: 0, nowMs: env.clock.monotonic },
      messageBytesMax: 10_000,
    })
    // As many as leave in one round: the next one is due when the event loop has had its turn.
    const taken = queue.receive({ subscriberId: 'w', max: 1_000, waitSeconds: 1 })
    await queue.durably.sendAll(Array.from({ length: 1_000 }, () => new RawJson('1')))
    const messages = (await taken).map(({ attempt, message_id }) => [message_id, attempt] as const)
    expect(messages).toHaveLength(1_000)
    const answers: unknown[] = []
    void Promise.resolve(queue.durably.acknowledgeMany(messages, 'w')).then((late) =>
      answers.push(late),
    )
    await macroTurn()
    queue.close()
    await macroTurn()
    expect(answers).toEqual([[]])
  })

  it('does what a queue in memory does, wherever its messages are', async () => {
    const step = fc.oneof(
      {
        weight: 4,
        arbitrary: fc.record({
          do: fc.constant('send' as const),
          priority: fc.nat(2),
          delay: fc.constantFrom(0, 0, 0, 1, 2),
          key: fc.constantFrom(null, null, 'a', 'b'),
        }),
      },
      {
        weight: 2,
        arbitrary: fc.record({
          do: fc.constant('receive' as const),
          max: fc.integer({ min: 1, max: 4 }),
        }),
      },
      {
        weight: 2,
        arbitrary: fc.record({
          do: fc.constantFrom('acknowledge' as const, 'reject' as const),
          which: fc.nat(3),
        }),
      },
      {
        weight: 1,
        arbitrary: fc.record({
          do: fc.constant('wait' as const),
          ms: fc.constantFrom(400, 1_000, 3_000),
        }),
      },
    )
    const config: Partial<QueueConfig> = {
      queue_type: 'priority',
      default_visibility_timeout_seconds: 2,
      max_retries: 1,
      max_size: 12,
    }
    type Step = typeof step extends fc.Arbitrary<infer S> ? S : never
    async function run(steps: readonly Step[], storage: Kept | undefined): Promise<unknown[]> {
      const env: VirtualEnv = createVirtualEnv({ seed: 1 })
      storage?.now.queues.define('q', '{}')
      const place = storage && { storage, messages: 0, nowMs: env.clock.monotonic }
      const queue = createQueue({
        env,
        name: 'q',
        config: queueConfig('q', config, QUEUES_PRESETS.standard.queue),
        place,
      })
      const seen: unknown[] = []
      const held: string[] = []
      for (const [index, step] of steps.entries()) {
        if (step.do === 'send') {
          const options = {
            priority: step.priority,
            delay_seconds: step.delay,
            order_key: step.key,
          }
          seen.push(
            (await queue.sendDurably(`${index}`, new RawJson('1'), 'at_least_once', options))
              .error_message,
          )
        } else if (step.do === 'receive') {
          const got = await queue.receive({ subscriberId: 'w', max: step.max })
          held.push(...got.map(({ message_id }) => message_id))
          seen.push(got.map(({ attempt, topic }) => [topic, attempt]))
        } else if (step.do === 'wait') await env.advance(step.ms)
        else {
          const [id = ''] = held.splice(step.which, 1)
          seen.push(
            await (step.do === 'reject'
              ? queue.durably.reject(id, 'w', {})
              : queue.durably.acknowledge(id, 'w')),
          )
        }
        await env.advance(0)
      }
      const { current_queue_size, dead_letters, messages_acknowledged } = queue.statistics()
      queue.close()
      return [
        ...seen,
        { current_queue_size, dead_letters, messages_acknowledged },
        queue.deadLetters().map(({ message }) => message.topic),
      ]
    }
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
        const inMemory = await run(steps, undefined)
        expect(await run(steps, openMemoryStorage())).toEqual(inMemory)
        expect(await run(steps, crowded(openMemoryStorage()))).toEqual(inMemory)
      }),
      { numRuns: sampled(100) },
    )
  })
})
