import { describe, expect, it } from 'vitest'
import { createQueue, createQueues, type Queue } from '../../../../test/support/queues.ts'
import { createVirtualEnv, type VirtualEnv } from '../../../core/base/index.ts'
import { TopicExchange } from '../../../core/pubsub/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { createMemoryData, openMemoryStorage } from '../../storage/index.ts'
import type { QueueConfig } from '../../wire/index.ts'
import { QUEUES_PRESETS, queueConfig } from '../front/config.ts'
import type { FabricQueues } from '../remote/fabric-queues.ts'
import type { QueueApi } from '../serving/queue-api.ts'
import { type Moved, markOf, moveWaiting } from './move-messages.ts'

const BODY = new RawJson('1')
const LATER = 1e12
const ORDER = '01ARYZ6S41TSV4RRFFQ69G5FAV'

function house() {
  const env = createVirtualEnv({ seed: 1 })
  const make = (name: string, given: Partial<QueueConfig> = {}): Queue =>
    createQueue({ env, name, config: queueConfig(name, given, QUEUES_PRESETS.standard.queue) })
  return { env, make }
}

async function within<T>(env: VirtualEnv, work: Promise<T>): Promise<T> {
  let isDone = false
  const end = () => {
    isDone = true
  }
  work.then(end, end)
  while (!isDone) await env.advance(1)
  return work
}

const move = (from: Queue, to: Queue, onSend = () => {}): Promise<Moved> => {
  const anywhere: Pick<FabricQueues, 'send'> = {
    async send(_name, payload, { guarantee, messageId: id, options, topic = '' } = {}) {
      onSend()
      return to.enqueue({ topic, payload, guarantee, options, id })
    },
  }
  const queues = { anywhere, measured: (_queue, send) => send() } as QueueApi
  return moveWaiting(
    { queues, from, to: to.name, at: LATER, id: ORDER },
    { ids: undefined, idEnd: '' },
  )
}

const waiting = (queue: Queue) => queue.statistics().current_queue_size

describe('messages that are moved', () => {
  it('all arrive, whatever their ids have in common', async () => {
    const { env, make } = house()
    const [from, to] = [make('a'), make('b')]
    for (const id of ['order~1', 'order~2', 'x'.repeat(1024)])
      from.send('t', BODY, 'at_least_once', {}, id)
    expect(await within(env, move(from, to))).toEqual({ messages: 3, problem: undefined })
    expect([waiting(from), waiting(to)]).toEqual([0, 3])
  })

  it('are counted also if something goes wrong before the last', async () => {
    const { env, make } = house()
    const [from, to] = [make('a'), make('b')]
    for (let sent = 0; sent < 150; sent++) from.send('t', BODY, 'at_least_once')
    const moved = await within(
      env,
      move(from, to, () => from.moves?.begin()),
    )
    expect(moved).toEqual({ messages: 100, problem: expect.stringContaining('try again') })
    expect([waiting(from), waiting(to)]).toEqual([50, 100])
  })

  it('wait again as before where the other queue does not take them', async () => {
    const { env, make } = house()
    const from = make('a', { message_ttl_seconds: 10, max_retries: 0 })
    from.send('t', BODY, 'at_least_once')
    const [message] = await from.receive({ subscriberId: 'w', max: 1 })
    from.reject(message?.message_id ?? '', 'w', { requeue: false })
    await env.advance(60_000)
    // As if newly sent, with an old time of sending.
    expect(from.redrive()).toBe(1)
    const to = make('b', { max_size: 1 })
    to.send('t', BODY, 'at_least_once')
    expect(await within(env, move(from, to))).toMatchObject({ messages: 0 })
    expect(waiting(from)).toBe(1)
  })

  it('keep their queue from being left for empty', async () => {
    const { env, make } = house()
    const from = make('a')
    from.send('t', BODY, 'at_least_once')
    const chosen = { move: ORDER, sentUntil: LATER, ids: undefined, idEnd: '' }
    const batch = await within(env, from.operations.reserve(1, chosen))
    expect(from.moves?.isEmpty).toBe(false)
    await from.operations.settle(
      chosen,
      batch.map(({ message_id: id }) => id),
      [],
    )
    expect(from.moves?.isEmpty).toBe(true)
  })

  it('are found behind others that are in the store only', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const storage = openMemoryStorage(createMemoryData())
    const exchange = new TopicExchange(env, {
      backlog: { bytesMax: 1_000, retentionSeconds: 10, messagesPerTopicMax: 10 },
      subscriptionsPerOwnerMax: 9,
    })
    const queues = createQueues({ env, exchange, storage: () => storage }, QUEUES_PRESETS.standard)
    queues.create('a')
    const queue = queues.get('a') as Queue
    for (let sent = 0; sent < 1_700; sent++) await queue.sendDurably('t', BODY, 'at_least_once')
    await queue.sendDurably('t', BODY, 'at_least_once', {}, `last${markOf({ id: ORDER })}`)
    const chosen = { move: ORDER, sentUntil: LATER, ids: undefined, idEnd: markOf({ id: ORDER }) }
    expect(await within(env, queue.operations.reserve(100, chosen))).toHaveLength(1)
  })
})
