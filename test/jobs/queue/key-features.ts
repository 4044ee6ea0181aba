/**
 * Tests the guarantees of `replaceKey` and `fairKey`, for every kind of storage and through either
 * node.
 */
import { expect, it } from 'vitest'
import {
  JobRemovedError,
  type OperationRefusedError,
  type SendOptions,
} from '../../../src/client-node.ts'
import type { QueueInfo } from '../../../src/jobs/wire/index.ts'
import type { Node } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'

export interface Received {
  readonly attempt: number
  readonly message_id: string
  readonly payload: unknown
}

let queues = 0

/**
 * Creates a queue that both nodes have. Messages are sent at the first node and received at the
 * second.
 */
export async function queueAt([here, there]: readonly [Node, Node], config: object = {}) {
  const name = `keys-${++queues}`
  const ask = <T>(fun: string, more: object = {}, node = there) =>
    node.callWith({ kwargs: { queue_name: name, ...more } }, fun) as Promise<T>
  // Creating the queue at the second node too makes that node find it without waiting for its next
  // poll.
  for (const node of [here, there]) await addQueue(node, name, config)
  const receive = (max_messages = 100, wait_seconds = 0, node = there) =>
    ask<Received[]>('queue_receive', { max_messages, wait_seconds }, node)
  return {
    name,
    ask,
    receive,
    send: (payload: unknown, options: SendOptions = {}, node = here) =>
      node.send(name, payload, options),
    payloads: async (max?: number) => (await receive(max)).map(({ payload }) => payload),
  }
}

/** @param nodes Returns two nodes that have the queues, or the same node twice. */
export function keyFeatures(nodes: () => readonly [Node, Node]): void {
  it('replaces the message that waits, and gives the one in flight no further attempt', async () => {
    const { ask, payloads, receive, send } = await queueAt(nodes())
    await send('taken', { replaceKey: 'a' })
    const [taken] = await receive()
    await send('old', { replaceKey: 'a', delaySeconds: 600 })
    await send('other', { replaceKey: 'b' })
    await ask('queue_nack', { message_id: taken?.message_id }, nodes()[0])
    await send('new', { replaceKey: 'a' })
    expect(await payloads()).toEqual(['other', 'new'])
    expect(await ask('queue_info', {}, nodes()[0])).toMatchObject({
      statistics: { messages_replaced: 2, current_queue_size: 0 },
    })
  })

  it('keeps one of the messages that are sent with a key at the same time: the last of its sender', async () => {
    const { ask, send } = await queueAt(nodes())
    const options = { replaceKey: 'a', delaySeconds: 600 }
    await Promise.all(Array.from({ length: 20 }, (_, n) => send(n, options, nodes()[n % 2])))
    expect(await ask('queue_peek')).toMatchObject([{ payload: expect.toBeOneOf([18, 19]) }])
  })

  it('replaces a message of a full queue, and rejects one that replaces none', async () => {
    const { ask, payloads, send } = await queueAt(nodes(), { max_size: 2 })
    await send('old', { replaceKey: 'a' })
    await send('other')
    // This call makes a node that shares the queue recount its messages.
    await ask('queue_info', {}, nodes()[0])
    const rejected = expect(send('more', { replaceKey: 'b', messageId: 'b' })).rejects.toThrow(
      /^Queue at maximum capacity/,
    )
    await Promise.all([
      rejected,
      send('newer', { replaceKey: 'a' }),
      send('newest', { replaceKey: 'a' }),
    ])
    expect(await payloads()).toEqual(['other', 'newest'])
  })

  it('counts a message once, although the queue is recounted while the message is stored', async () => {
    for (let round = 0; round < 30; round++) {
      const { ask, payloads, send } = await queueAt(nodes(), { max_size: 2 })
      await Promise.all([send('first', { replaceKey: 'a' }), ask('queue_info', {}, nodes()[0])])
      await send('second')
      expect(await payloads()).toEqual(['first', 'second'])
    }
  })

  it('tells a sender on any node by a code that its key is full, and accepts other keys', async () => {
    const { send } = await queueAt(nodes(), { max_size_per_key: 2 })
    const codeOf = (sent: Promise<string>) =>
      sent.then(
        () => 'accepted',
        (error: OperationRefusedError) => error.errorCode,
      )
    const keys = ['big', 'big', 'big', 'small']
    const answers = await Promise.all(
      keys.map((fairKey) => codeOf(send(1, { fairKey }, nodes()[1]))),
    )
    expect(answers).toEqual(['accepted', 'accepted', 'key_full', 'accepted'])
  })

  it('ends a job that is replaced, so that its sender does not wait for ever', async () => {
    const { name, send } = await queueAt(nodes())
    const job = await nodes()[1].submit(name, 'old', { replaceKey: 'a', delaySeconds: 600 })
    const ended = expect(job.result()).rejects.toThrow(JobRemovedError)
    await send('new', { replaceKey: 'a' })
    await ended
  })

  it('replaces a dead letter, so that a redrive cannot run it after its successor', async () => {
    const { ask, payloads, receive, send } = await queueAt(nodes())
    await send('dead', { replaceKey: 'a' })
    await ask('queue_nack', { message_id: (await receive())[0]?.message_id, requeue: false })
    await send('newer', { replaceKey: 'a' })
    await ask('queue_redrive')
    await send('other', { replaceKey: 'b' })
    expect(await payloads()).toEqual(['newer', 'other'])
  })

  it('serves keys in turn, however many messages one of them has sent before', async () => {
    const { ask, name, payloads, send } = await queueAt(nodes(), { fair_share: true })
    const long = (n: number) => `${n}`.padEnd(300)
    // Messages without a `fairKey` all count as having the same key.
    await Promise.all(Array.from({ length: 1_100 }, (_, n) => nodes()[0].send(name, long(n))))
    for (const n of [2_000, 2_001]) await send(long(n), { fairKey: 'b' })
    await send(long(3_000), { fairKey: 'c' })
    const taken: unknown[] = []
    while (taken.length < 7) taken.push(...(await payloads(Math.min(2, 7 - taken.length))))
    expect(taken.slice(0, 3).toSorted()).toEqual([0, 2_000, 3_000].map(long))
    expect(taken.slice(3).toSorted()).toEqual([1, 2, 2_001, 3].map(long))
    expect(await ask('queue_peek', { limit: 1_000 })).toContainEqual(
      expect.objectContaining({ payload: long(1_003) }),
    )
  })

  it('limits the messages in flight of each key, for all consumers together, and reports what that holds', async () => {
    const { ask, name, receive, send } = await queueAt(nodes(), { max_in_flight_per_key: 2 })
    for (const payload of ['a1', 'a2', 'a3', 'a4', 'b1'])
      await send(payload, { fairKey: payload.slice(0, 1) })
    const taken = (await Promise.all(nodes().map((node) => receive(9, 0, node)))).flat()
    expect(taken.map(({ payload }) => payload).toSorted()).toEqual(['a1', 'a2', 'b1'])
    expect((await ask<QueueInfo>('queue_info')).held_by_key).toEqual({
      messages: 2,
      keys: [{ key: 'a', messages: 2, limit: 'max_in_flight_per_key' }],
    })
    expect(nodes()[1].explain.queue(name).reason).toContain(
      "limits for each key hold 2: 2 of 'a' by max_in_flight_per_key 2",
    )
    const next = receive(9, 20, nodes()[0])
    await ask('queue_ack', {
      message_id: taken.find(({ payload }) => payload === 'a1')?.message_id,
    })
    expect(await next).toMatchObject([{ payload: 'a3' }])
  })

  it('limits the rate of each key, and delivers the next message when its time has come', async () => {
    const { receive, send } = await queueAt(nodes(), { max_deliveries_per_second_per_key: 10 })
    for (const payload of ['a1', 'a2', 'b1']) await send(payload, { fairKey: payload.slice(0, 1) })
    const startedMs = performance.now()
    const taken: unknown[] = []
    while (taken.length < 3) taken.push(...(await receive(9, 20)).map(({ payload }) => payload))
    expect(taken).toEqual(['a1', 'b1', 'a2'])
    // The interval is 100 ms, minus the 20 ms that the rate limiter may catch up.
    expect(performance.now() - startedMs).toBeGreaterThan(75)
  })

  it('keeps priorities, the order of an order_key and the rate of the whole queue while keys take turns', async () => {
    const config = { fair_share: true, queue_type: 'priority' }
    const { payloads, send } = await queueAt(nodes(), config)
    for (const payload of ['first', 'second']) await send(payload, { fairKey: 'a', orderKey: 'x' })
    await send('urgent', { fairKey: 'a', priority: 1 })
    await send('free', { fairKey: 'a' })
    expect(await payloads()).toEqual(['urgent', 'first', 'free'])
    const paced = await queueAt(nodes(), { fair_share: true, max_deliveries_per_second: 0.001 })
    for (const fairKey of ['a', 'b']) await paced.send(fairKey, { fairKey })
    expect([await paced.payloads(), await paced.payloads()]).toEqual([['a'], []])
  })

  it('refuses a fair_key where keys do not take turns', async () => {
    const { ask, send } = await queueAt(nodes())
    await expect(send(1, { fairKey: 'a' })).rejects.toThrow('fairKey needs a queue with fairShare')
    const schedule = { schedule_name: 'daily', cron: '0 0 * * *', options: { fair_key: 'a' } }
    await expect(ask('queue_schedule', schedule)).rejects.toThrow(
      'fairKey needs a queue with fairShare',
    )
  })
}
