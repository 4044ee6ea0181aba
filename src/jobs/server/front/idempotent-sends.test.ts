import { describe, expect, it } from 'vitest'
import { createQueues, type Queue, type Queues } from '../../../../test/support/queues.ts'
import { createVirtualEnv, macroTurn } from '../../../core/base/index.ts'
import { TopicExchange } from '../../../core/pubsub/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import { encodeMessage, RawJson } from '../../../core/wire/index.ts'
import { createMemoryData, openMemoryStorage } from '../../storage/index.ts'
import type { QueueConfig, QueueMessage } from '../../wire/index.ts'
import { defaultOptions, QUEUES_PRESETS } from './config.ts'
import { IdempotentSends } from './idempotent-sends.ts'

/** A node whose disk stores new messages when the test says so, and those that run after it. */
function setUp({ isDurable = true, ...config }: Partial<QueueConfig> & { isDurable?: boolean }) {
  const env = createVirtualEnv({ seed: 1 })
  const data = createMemoryData()
  let writes: (() => void)[] | undefined

  function start() {
    const exchange = new TopicExchange(env, {
      backlog: { bytesMax: 1_000, retentionSeconds: 10, messagesPerTopicMax: 10 },
      subscriptionsPerOwnerMax: 9,
    })
    const storage = openMemoryStorage(data)
    const add: typeof storage.queues.add = (...args) =>
      new Promise((resolve, reject) => {
        const write = () => storage.queues.add(...args).then(resolve, reject)
        if (writes === undefined) void write()
        else writes.push(write)
      })
    const kept = { ...storage, queues: { ...storage.queues, add } }
    const queues = createQueues(
      { env, exchange, storage: () => (isDurable ? kept : undefined) },
      QUEUES_PRESETS.reliable,
    )
    queues.restore()
    queues.create('jobs', config)
    return {
      queues,
      publish(topic: string, messageId: string) {
        const identity = { topic, messageId, publisher: 'p', timestamp: 7 }
        exchange.publish({ ...identity, text: encodeMessage({ ...identity, payload: messageId }) })
      },
    }
  }
  return {
    env,
    data,
    start,
    hold() {
      writes = []
    },
    write() {
      for (const write of writes?.splice(0) ?? []) write()
      writes = undefined
    },
  }
}

const send = (queues: Queues, id: string, payload: unknown = id) =>
  queues.sendDurably('jobs', 't', payload, 'at_least_once', {}, id)

/** What consumers get; they acknowledge it. */
async function consume(queues: Queues): Promise<string[]> {
  const messages = (await queues.get('jobs')?.receive({ subscriberId: 'w', max: 9 })) ?? []
  for (const { message_id } of messages)
    await queues.get('jobs')?.durably.acknowledge(message_id, 'w')
  return messages.map(({ payload }) => payload.parse() as string)
}

describe.each([
  { place: 'in memory', isDurable: false },
  { place: 'on disk', isDurable: true },
])('a message that is sent again under its id to a queue $place', ({ isDurable }) => {
  it('is taken once, until five minutes have passed', async () => {
    const { env, start } = setUp({ isDurable })
    const { queues } = start()
    expect(await send(queues, 'a')).toMatchObject({ success: true, message_id: 'a' })
    expect(await send(queues, 'a')).toMatchObject({ success: true, message_id: 'a' })
    expect(await consume(queues)).toEqual(['a'])
    await env.advance(299_000)
    await send(queues, 'a')
    expect(await consume(queues)).toEqual([])
    await env.advance(301_000)
    await send(queues, 'a')
    expect(await consume(queues)).toEqual(['a'])
  })

  it('is taken when it was refused before', async () => {
    const { start } = setUp({ isDurable, max_size: 1 })
    const { queues } = start()
    await send(queues, 'first')
    expect((await send(queues, 'a')).success).toBe(false)
    await consume(queues)
    expect((await send(queues, 'a')).success).toBe(true)
    expect(await consume(queues)).toEqual(['a'])
  })

  it('is taken once as a publication, too', async () => {
    const { start } = setUp({ isDurable })
    const { publish, queues } = start()
    queues.routeTopic('orders.#', 'jobs')
    for (const topic of ['orders.eu', 'orders.eu', 'orders.us']) publish(topic, 'same')
    await macroTurn()
    expect(await consume(queues)).toEqual(['same', 'same'])
  })
})

describe.each([
  { place: 'in memory', isDurable: false },
  { place: 'on disk', isDurable: true },
])('a queue $place that takes messages of the queue of another node', ({ isDurable }) => {
  it('keeps its own message of the same id', async () => {
    const { env, start } = setUp({ isDurable })
    const { queues } = start()
    await send(queues, 'a', 'here')
    await env.advance(700_000)
    const queue = queues.get('jobs') as Queue
    const moved: QueueMessage = {
      message_id: 'a',
      topic: 't',
      payload: new RawJson('"there"'),
      delivery_guarantee: 'at_least_once',
      options: defaultOptions(queue.config),
      created_at: env.clock.wall(),
    }
    await queue.moves?.takeOver([moved])
    await queue.moves?.takeOver([moved])
    expect(await consume(queues)).toEqual(['here', 'there'])
    await env.advance(700_000)
    expect(await consume(queues)).toEqual([])
  })
})

describe('a durable queue', () => {
  it('knows after a restart what was sent, whether it waits or was consumed', async () => {
    const { start } = setUp({})
    const before = start()
    before.queues.routeTopic('orders', 'jobs')
    await send(before.queues, 'consumed')
    before.publish('orders', 'published')
    await macroTurn()
    expect(await consume(before.queues)).toEqual(['consumed', 'published'])
    await send(before.queues, 'waits')
    // It is killed: nothing is closed.
    const after = start()
    for (const id of ['consumed', 'waits', 'new'])
      expect(await send(after.queues, id)).toMatchObject({ success: true, message_id: id })
    after.publish('orders', 'published')
    expect(await consume(after.queues)).toEqual(['waits', 'new'])
  })

  it('lets a repetition wait for what becomes of the first one', async () => {
    const { hold, start, write } = setUp({})
    const { queues } = start()
    await send(queues, 'before')
    hold()
    const answers: string[] = []
    const sent = [send(queues, 'a'), send(queues, 'a')].map((answer) =>
      answer.then(({ message_id }) => answers.push(message_id)),
    )
    await macroTurn()
    expect(answers).toEqual([])
    write()
    await Promise.all(sent)
    expect(answers).toEqual(['a', 'a'])
    expect(await consume(queues)).toEqual(['before', 'a'])
  })

  it('answers a repetition as the first one when that cannot be stored', async () => {
    const { data, hold, start, write } = setUp({})
    const { queues } = start()
    hold()
    const sent = [send(queues, 'a'), send(queues, 'a')]
    const jobs = data.queues.get('jobs')
    data.queues.delete('jobs')
    write()
    for (const answer of await Promise.all(sent))
      expect(answer).toMatchObject({
        success: false,
        error_message: expect.stringContaining(StorageError.name),
      })
    if (jobs !== undefined) data.queues.set('jobs', jobs)
    expect((await send(queues, 'a')).success).toBe(true)
  })

  it('is forgotten if its send has thrown', async () => {
    const sends = new IdempotentSends(createVirtualEnv({ seed: 1 }).timers)
    await expect(sends.remember('a', Promise.reject(new Error('broken')))).rejects.toThrow('broken')
    expect(sends.has('a')).toBe(false)
  })

  it('tells the sender once the id is stored, also if a consumer was faster than the disk', async () => {
    const { hold, start, write } = setUp({})
    const { queues } = start()
    const got = queues
      .get('jobs')
      ?.receive({ subscriberId: 'w', waitSeconds: 9, takesUnstored: true })
    hold()
    let isAnswered = false
    const sent = send(queues, 'a').then(() => {
      isAnswered = true
    })
    const [message] = (await got) ?? []
    const acknowledged = queues.get('jobs')?.durably.acknowledge(message?.message_id ?? '', 'w')
    await macroTurn()
    expect(isAnswered).toBe(false)
    write()
    await Promise.all([sent, acknowledged])
    const after = start()
    await send(after.queues, 'a')
    expect(await consume(after.queues)).toEqual([])
  })

  it('keeps no id in its store once its time is over', async () => {
    const { data, env, start } = setUp({})
    const { queues } = start()
    await send(queues, 'a')
    expect(data.queues.get('jobs')?.fingerprints).toHaveLength(1)
    await env.advance(600_000)
    expect(data.queues.get('jobs')?.fingerprints).toEqual([])
  })
})
