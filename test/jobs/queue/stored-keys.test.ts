/** Order keys and replace keys in a queue whose messages are mostly in its storage. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../../../src/jobs/server/front/config.ts'
import { openMemoryStorage } from '../../../src/jobs/storage/index.ts'
import {
  JOB_HEADER,
  type QueueConfig,
  type QueueSendOptions,
} from '../../../src/jobs/wire/index.ts'
import { openInThread } from '../../node/storage/in-thread.ts'
import { createQueue } from '../../support/queues.ts'
import { sampleOf } from '../../support/sampled.ts'

/** More than twice the number of blocked messages that stay in memory. */
const MANY = 2_600
const JOB = { headers: { [JOB_HEADER]: '1' } }

function sqlite() {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-keys-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const file = { directory, filename: 'keys.sqlite', node: 'keys' }
  return () => openInThread({ ...file, synchronous: 'OFF', writeAheadLog: true })
}

function start(storage = sqlite()(), given: Partial<QueueConfig> = {}, seed = 1) {
  const env = createVirtualEnv({ seed })
  const patient = { max_size: 100_000, default_visibility_timeout_seconds: 3_600 }
  const config = queueConfig(
    'q',
    { ...patient, retry_backoff_seconds: 0, ...given },
    QUEUES_PRESETS.standard.queue,
  )
  storage.now.queues.define('q', JSON.stringify(config))
  const messages = storage.now.queues.queues()[0]?.messages ?? 0
  const place = { storage, messages, nowMs: () => env.clock.wall() * 1000 }
  const queue = createQueue({ env, name: 'q', config, place })
  onTestFinished(async () => {
    queue.close()
    await storage.close()
  })
  const send = (id: string, options: QueueSendOptions = {}, topic = 'q') =>
    queue.enqueue({ id, topic, payload: id, options })
  const fill = (options: QueueSendOptions = {}) =>
    Promise.all(ids(0, MANY).map((id) => send(id, { order_key: 'hot', ...options })))
  const take = async () => (await queue.receive({ subscriberId: 'w' }))[0]?.message_id
  const size = () => queue.statistics().current_queue_size
  return { config, env, fill, queue, send, size, storage, take }
}

function ids(from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, n) => `m${from + n}`)
}

/** The first message of the hot key is in flight, and the queue has read past all the others. */
async function blocked(...given: Parameters<typeof start>) {
  const subject = start(...given)
  await subject.fill()
  await subject.send('other', { order_key: 'cold' })
  expect([await subject.take(), await subject.take()]).toEqual(['m0', 'other'])
  await subject.env.advance(0)
  return subject
}

async function drain({ queue, take }: ReturnType<typeof start>): Promise<string[]> {
  const taken: string[] = []
  for (let id: string | undefined = 'm0'; id !== undefined; id = await take()) {
    taken.push(id)
    await queue.durably.acknowledge(id, 'w')
  }
  return taken
}

describe('a long backlog of one order key', () => {
  it.each([
    ['SQLite', () => sqlite()()],
    ['memory', () => openMemoryStorage()],
  ])('delays no other key, and keeps its order, in %s', async (_, open) => {
    const subject = await blocked(open())
    expect(subject.size()).toBe(MANY - 1)
    expect(await drain(subject)).toEqual(ids(0, MANY))
    expect(subject.size()).toBe(0)
  })

  it('stays in the storage, apart from a thousand messages', async () => {
    const { storage } = await blocked()
    const { messages } = storage.now.queues.takeParked('q', ['hot'], MANY)
    expect(messages).toHaveLength(MANY - 1 - 1_000)
  })

  it('delays no other key of a subscriber, beside a message that none wants', async () => {
    const { env, fill, queue, send } = start()
    await send('unwanted', {}, 'elsewhere')
    await fill()
    await send('other')
    const got: string[] = []
    const gate = Promise.withResolvers<void>()
    const deliver = ({ message_id: id }: { message_id: string }) => got.push(id) && gate.promise
    queue.subscribe({ subscriberId: 's', topicPattern: 'q', autoAcknowledge: true, deliver })
    await env.advance(1_000)
    expect(got).toEqual(['m0', 'other'])
    gate.resolve()
    await env.advance(5_000)
    expect(got.slice(2)).toEqual(ids(1, MANY))
  })

  it('holds up a receive for about a second at most', async () => {
    const open = sqlite()
    const before = start(open())
    await before.fill()
    await before.send('other')
    await before.storage.close()
    const { env, storage, take } = start(open())
    await take()
    const { park } = storage.queues
    const slowly: typeof park = async (...given) => {
      await new Promise<void>((resolve) => env.timers.after(1_100, resolve))
      return park(...given)
    }
    Object.assign(storage.queues, { park: slowly })
    const answers: unknown[] = []
    void take().then((id) => answers.push(id))
    await env.advance(1_300)
    expect(answers).toEqual([undefined])
    Object.assign(storage.queues, { park })
    expect((await Promise.all([take(), env.advance(5_000)]))[0]).toBe('other')
  })

  it('can be listed', async () => {
    const { queue } = await blocked()
    expect((await queue.peek(MANY)).map(({ message_id: id }) => id)).toEqual(ids(1, MANY))
  })

  it('is moved in order, although a later message is in memory', async () => {
    const { env, queue, send, take } = await blocked()
    await queue.durably.acknowledge('m0', 'w')
    await take()
    await send(`m${MANY}`, { order_key: 'hot' })
    const chosen = { move: 'm', ids: undefined, idEnd: '', sentUntil: Number.POSITIVE_INFINITY }
    const moved: string[] = []
    for (let round = 0; round < 9; round++) {
      const [batch] = await Promise.all([queue.operations.reserve(400, chosen), env.advance(1)])
      moved.push(...batch.map(({ message_id: id }) => id))
    }
    expect(moved).toEqual(ids(2, MANY + 1))
  })

  it('can be purged', async () => {
    const subject = await blocked()
    expect([await subject.queue.purge(), subject.size()]).toEqual([MANY - 1, 0])
    expect(await drain(subject)).toEqual(['m0'])
  })

  it('expires', async () => {
    const subject = await blocked(undefined, { message_ttl_seconds: 10 })
    await subject.env.advance(12_000)
    expect([subject.queue.statistics().messages_expired, subject.size()]).toEqual([MANY - 1, 0])
    expect(await drain(subject)).toEqual(['m0'])
  })

  it('keeps its order when the queue becomes fair', async () => {
    const subject = await blocked()
    subject.queue.reconfigure({ ...subject.config, fair_share: true })
    expect(await drain(subject)).toEqual(ids(0, MANY))
  })

  it('is delivered even if the storage has no room for its index', async () => {
    const subject = start()
    Object.assign(subject.storage.queues, { park: () => Promise.reject(new Error('no space')) })
    await subject.fill()
    expect([await subject.take(), await subject.take()]).toEqual(['m0', undefined])
    expect(await drain(subject)).toEqual(ids(0, MANY))
    expect(subject.size()).toBe(0)
  })

  it('counts a message once that is replaced on its way into the index', async () => {
    const { env, queue, send, size, storage, take } = await blocked()
    const { park } = storage.queues
    const options = { order_key: 'hot', replace_key: 'k' }
    const lateOnce: typeof park = async (...given) => {
      Object.assign(storage.queues, { park })
      await send('new', options)
      return park(...given)
    }
    Object.assign(storage.queues, { park: lateOnce })
    await send('old', { ...JOB, ...options })
    await take()
    await env.advance(10)
    expect(size()).toBe(MANY)
    expect(await queue.jobs.reports(['old'])).toMatchObject([{ state: 'removed' }])
  })

  it.each(sampleOf([1, 2, 3]))(
    'lets the first free message go next, from seed %i',
    async (seed) => {
      const { env, fill, queue, send, size, take } = start(
        undefined,
        { queue_type: 'priority' },
        seed,
      )
      const int = (max: number) => env.random.int(max)
      type Sent = { id: string; key: string; rank: number; replaces: string | undefined }
      let waiting: Sent[] = []
      const running: Sent[] = []
      // These messages use up the memory for blocked ones, so that all further ones are parked.
      await fill()
      await take()
      const add = (id: string) => {
        const [key, rank] = [`k${int(5)}`, int(4) === 0 ? 1 : 0]
        const replaces = int(4) === 0 ? `${key}-${int(9)}` : undefined
        waiting = waiting.filter((one) => replaces === undefined || one.replaces !== replaces)
        waiting.push({ id, key, rank, replaces })
        const options = { ...JOB, order_key: key, priority: rank }
        return send(id, replaces === undefined ? options : { ...options, replace_key: replaces })
      }
      for (let step = 0; step < 1_000 || waiting.length > 0; step++) {
        const choice = step < 1_000 ? int(10) : int(6)
        if (choice < 4) {
          const free = waiting.filter(({ key }) => !running.some((one) => one.key === key))
          const next = free.find(({ rank }) => rank === 1) ?? free[0]
          expect(await take()).toBe(next?.id)
          if (next !== undefined) running.push(...waiting.splice(waiting.indexOf(next), 1))
        } else if (choice < 6) {
          const [done] = running.splice(int(5), 1)
          if (done !== undefined) await queue.durably.acknowledge(done.id, 'w')
        } else if (choice < 7) {
          const [gone] = waiting.splice(int(waiting.length + 1), 1)
          if (gone !== undefined) await queue.jobs.cancel(gone.id, 'no longer needed')
        } else await Promise.all([add(`a${step}`), add(`b${step}`)])
        if (int(10) > 0) continue
        await env.advance(0)
        expect(size()).toBe(MANY - 1 + waiting.length)
      }
    },
  )
})

describe('a node that restarts with a long backlog of one order key', () => {
  it.each([null, 10])('takes the result of a job behind it, with a TTL of %s', async (ttl) => {
    const open = sqlite()
    const before = start(open(), { message_ttl_seconds: ttl })
    await before.fill()
    await before.send('job', JOB)
    await before.take()
    const [job] = await before.queue.receive({ subscriberId: 'w', isRemote: true })
    await before.env.advance(5_000)
    await before.storage.close()

    const { env, queue, size } = start(open(), { message_ttl_seconds: ttl })
    await env.advance(12_000)
    expect(await queue.jobs.complete('job', 'w', 1, '7', job?.token)).toBe(true)
    expect(size()).toBe(ttl === null ? MANY : 0)
  })

  it('records the delivery of a message behind it first, which may have crashed it', async () => {
    const open = sqlite()
    const before = start(open())
    await before.fill()
    await before.send('poison')
    await before.storage.close()

    const { env, queue, storage } = start(open())
    const { change } = storage.queues
    const noted = new Set<unknown>()
    const watched: typeof change = async (name, changes) => {
      await change(name, changes)
      for (const [kind, id] of changes) if (kind === 'note') noted.add(id)
    }
    Object.assign(storage.queues, { change: watched })
    const got: string[] = []
    const deliver = ({ message_id: id }: { message_id: string }) => got.push(`${id} ${noted.size}`)
    queue.subscribe({ subscriberId: 's', topicPattern: 'q', autoAcknowledge: false, deliver })
    await env.advance(1_000)
    expect(got).toEqual(['m0 1', 'poison 2'])
  })
})

describe('a node that crashes as soon as it has stored a replacement', () => {
  it('ends the replaced job, although it restarts with a backlog', async () => {
    const open = sqlite()
    const before = start(open())
    await before.send('old', { ...JOB, replace_key: 'k' })
    await before.fill()
    Object.assign(before.storage.queues, { change: async () => {} })
    await before.send('new', { ...JOB, replace_key: 'k' })
    await before.storage.close()

    const reports = await start(open()).queue.jobs.reports(['old', 'new'])
    expect(reports).toMatchObject([{ state: 'removed' }, { state: 'waiting' }])
  })

  it.each(['waiting', 'running', 'retrying', 'dead'])('has lost the %s message', async (state) => {
    const open = sqlite()
    const before = start(open())
    await before.send('old', { ...JOB, replace_key: 'k' })
    if (state !== 'waiting') await before.take()
    if (state === 'retrying' || state === 'dead')
      await before.queue.durably.reject('old', 'w', { requeue: state === 'retrying' })
    await before.env.advance(100)
    Object.assign(before.storage.queues, { change: async () => {} })
    await before.send('new', { ...JOB, replace_key: 'k' })
    await before.storage.close()

    const { queue, size, take } = start(open())
    expect([size(), await take(), queue.deadLetters()]).toEqual([1, 'new', []])
    expect(await queue.jobs.reports(['old'])).toMatchObject([
      { state: state === 'dead' ? 'failed' : 'removed' },
    ])
  })
})
