import { describe, expect, it } from 'vitest'
import { createQueue, type Queue } from '../../../../test/support/queues.ts'
import { createVirtualEnv, macroTurn } from '../../../core/base/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { createMemoryData, type LocalQueueStorage, openMemoryStorage } from '../../storage/index.ts'
import type { QueueConfig, QueueSendOptions, ReceivedQueueMessage } from '../../wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from './config.ts'

const FULL = new StorageError('storage_full', 'the disk is full')

/** A queue whose disk stores a message when the test says so. */
function slowDisk(given: Partial<QueueConfig> = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const data = createMemoryData()
  const writes: (() => void)[] = []
  let problem: StorageError | undefined
  const config = queueConfig('q', given, QUEUES_PRESETS.standard.queue)

  function open() {
    const storage = openMemoryStorage(data)
    if (storage.now.queues.queues().length === 0) storage.now.queues.define('q', '{}')
    const add: LocalQueueStorage['queues']['add'] = (...args) =>
      new Promise((resolve, reject) =>
        writes.push(() => (problem ? reject(problem) : resolve(storage.queues.add(...args)))),
      )
    const messages = storage.now.queues.queues()[0]?.messages ?? 0
    return createQueue({
      env,
      name: 'q',
      config,
      place: {
        storage: { ...storage, queues: { ...storage.queues, add } },
        messages,
        nowMs: env.clock.monotonic,
      },
    })
  }

  const queue = open()
  const answers: string[] = []
  /** What happens is noted in its order. */
  function note(what: string, promise: unknown): void {
    Promise.resolve(promise).then(
      (answer) => answers.push(`${what}: ${JSON.stringify(answer)}`),
      (error) => answers.push(`${what}: ${error}`),
    )
  }
  return {
    env,
    queue,
    answers,
    open,
    async send(text: string, options: QueueSendOptions = {}): Promise<void> {
      const sent = queue.sendDurably('t', new RawJson(text), 'at_least_once', options)
      note(
        `sent ${text}`,
        Promise.resolve(sent).then(({ error_message }) => error_message),
      )
      await macroTurn()
    },
    /** A consumer that waits. */
    async take(): Promise<ReceivedQueueMessage[]> {
      const got: ReceivedQueueMessage[] = []
      void queue
        .receive({ subscriberId: 'w', waitSeconds: 10, takesUnstored: true })
        .then((messages) => got.push(...messages))
      await macroTurn()
      return got
    },
    async acknowledge(
      [message]: readonly ReceivedQueueMessage[],
      how: 'acknowledge' | 'reject' = 'acknowledge',
    ): Promise<void> {
      const id = message?.message_id ?? ''
      note(
        how,
        how === 'reject'
          ? queue.durably.reject(id, 'w', {})
          : queue.durably.acknowledgeMany([[id, 1]], 'w'),
      )
      await macroTurn()
    },
    async write(failsWith?: StorageError): Promise<void> {
      problem = failsWith
      for (const write of writes.splice(0)) write()
      await macroTurn()
    },
  }
}

const texts = (messages: readonly ReceivedQueueMessage[]) =>
  messages.map(({ payload }) => payload.text)

describe('a message for a consumer that waits', () => {
  it('is delivered while it is being stored; its sender is answered when it is stored', async () => {
    const { acknowledge, answers, open, send, take, write } = slowDisk()
    const got = await take()
    await send('1')
    expect([texts(got), answers]).toEqual([['1'], []])
    await write()
    expect(answers).toEqual(['sent 1: null'])
    // The node ends before the acknowledgement: another one has the message.
    expect(texts(await open().receive({ subscriberId: 'w' }))).toEqual(['1'])
    await acknowledge(got)
    expect(answers).toEqual(['sent 1: null', 'acknowledge: []'])
    expect(texts(await open().receive({ subscriberId: 'w' }))).toEqual([])
  })

  it('is accepted when its consumer was faster than the disk, who is answered when it cannot come back', async () => {
    const { acknowledge, answers, open, queue, send, take, write } = slowDisk()
    const got = await take()
    await send('1')
    await acknowledge(got)
    expect(answers).toEqual(['sent 1: null'])
    await write()
    expect(answers).toEqual(['sent 1: null', 'acknowledge: []'])
    expect(queue.statistics()).toMatchObject({
      messages_sent: 1,
      messages_acknowledged: 1,
      current_in_flight_count: 0,
      current_queue_size: 0,
    })
    expect(texts(await open().receive({ subscriberId: 'w' }))).toEqual([])
  })

  it('has its acknowledgement answered with the next message if its consumer has asked for one, or a moment later', async () => {
    const { acknowledge, answers, env, queue, send, take, write } = slowDisk()
    const acknowledged = () => answers.filter((answer) => answer.startsWith('acknowledge')).length
    async function pass(got: readonly ReceivedQueueMessage[]): Promise<ReceivedQueueMessage[]> {
      await acknowledge(got)
      const next = await take()
      await write()
      return next
    }
    const first = await take()
    await send('1')
    const second = await pass(first)
    expect(acknowledged()).toBe(0)
    await send('2')
    expect(acknowledged()).toBe(1)

    const third = await pass(second)
    await env.advance(5)
    expect(acknowledged()).toBe(2)

    await send('3')
    await pass(third)
    queue.close()
    await macroTurn()
    expect(acknowledged()).toBe(3)
  })

  it('comes back when its consumer gives it up before it is stored', async () => {
    const { acknowledge, answers, env, queue, send, take, write } = slowDisk({
      default_visibility_timeout_seconds: 5,
    })
    const got = await take()
    await send('1')
    await acknowledge(got, 'reject')
    expect(answers).toEqual([])
    await write()
    expect(answers).toEqual(['sent 1: null', 'reject: true'])
    await env.advance(5_000)
    expect(await queue.receive({ subscriberId: 'w' })).toMatchObject([
      { payload: { text: '1' }, attempt: 2 },
    ])

    await take()
    await send('2')
    await env.advance(6_000)
    await write()
    await env.advance(5_000)
    expect(await queue.receive({ subscriberId: 'w', max: 9 })).toMatchObject([
      { payload: { text: '1' } },
      { payload: { text: '2' }, attempt: 2 },
    ])
  })

  it('is accepted although it cannot be stored if its consumer acknowledges it, and refused otherwise', async () => {
    const { acknowledge, answers, env, queue, send, take, write } = slowDisk()
    for (const how of ['acknowledge', 'reject'] as const) {
      const got = await take()
      await send('1')
      await write(FULL)
      await acknowledge(got, how)
    }
    const got = await take()
    await send('2')
    await write(FULL)
    queue.close()
    expect(texts(got)).toEqual(['2'])
    await env.advance(100_000)
    expect(answers).toEqual([
      'sent 1: null',
      'acknowledge: []',
      'sent 1: "StorageError: the disk is full"',
      'reject: true',
      'sent 2: "StorageError: the disk is full"',
    ])
    expect(queue.statistics()).toMatchObject({
      messages_sent: 1,
      messages_refused: 2,
      current_in_flight_count: 1,
    })
  })

  it.each(['before', 'after'])(
    'is refused if its consumer lets its time pass %s the disk is found full',
    async (when) => {
      const { answers, env, queue, send, take, write } = slowDisk({
        default_visibility_timeout_seconds: 5,
      })
      await take()
      await send('1')
      if (when === 'before') await env.advance(5_000)
      await write(FULL)
      expect(answers).toEqual(when === 'before' ? ['sent 1: "StorageError: the disk is full"'] : [])
      await env.advance(5_000)
      expect(answers).toEqual(['sent 1: "StorageError: the disk is full"'])
      expect(queue.statistics()).toMatchObject({
        messages_refused: 1,
        current_in_flight_count: 0,
        current_queue_size: 0,
      })
    },
  )

  it('may come back after a restart if its storage has failed, which its consumer is told', async () => {
    const { acknowledge, answers, send, take, write } = slowDisk()
    const got = await take()
    await send('1')
    await acknowledge(got)
    await write(new StorageError('storage_unavailable', 'the thread has ended'))
    expect(answers).toEqual(['sent 1: null', 'acknowledge: StorageError: the thread has ended'])
  })

  it.each<[string, Partial<QueueConfig>, (queue: Queue) => unknown]>([
    ['the queue is paused', {}, (queue) => queue.pause()],
    ['its node is taken out of service', {}, (queue) => queue.hold(true)],
    [
      'a subscriber goes first',
      {},
      (queue) => queue.subscribe({ subscriberId: 's', topicPattern: '#' }),
    ],
    ['the queue has a rate', { max_deliveries_per_second: 1_000 }, () => {}],
    ['it must be known later as a duplicate', { enable_deduplication: true }, () => {}],
    [
      'consumers have as many as they may',
      { max_in_flight: 1 },
      (queue) => queue.receive({ subscriberId: 'other' }),
    ],
  ])('waits until it is stored if %s', async (_why, config, prepare) => {
    const { queue, send, take, write } = slowDisk(config)
    await send('0')
    await write()
    await prepare(queue)
    await queue.purge()
    const got = await take()
    await send('1')
    expect(texts(got)).toEqual([])
  })

  it('waits for its turn behind others, for its time, and for the one before of its key', async () => {
    const { queue, send, take, write } = slowDisk()
    await send('1')
    const got = await take()
    await send('2')
    expect(texts(got)).toEqual([])
    await write()
    expect(texts(got)).toEqual(['1'])
    expect(texts(await queue.receive({ subscriberId: 'w' }))).toEqual(['2'])
    const later = await take()
    await send('3', { order_key: 'a' })
    await send('4', { delay_seconds: 5 })
    expect(texts(later)).toEqual([])
  })
})
