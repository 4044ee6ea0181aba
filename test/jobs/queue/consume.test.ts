/**
 * Tests consuming a queue with a client. Each message is handled and then acknowledged or returned
 * to the queue, whatever happens to the handler and the connection.
 */
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import {
  type Client,
  type ConsumeOptions,
  connect,
  HandlerTimeoutError,
  type QueuedMessage,
} from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { createCuttingProxy } from '../../observe/doctor/cutting-proxy.ts'
import { addQueue } from '../../support/add-queue.ts'

let node: Node
let client: Client
let queues = 0

beforeAll(async () => {
  node = await createNode({
    port: 0,
    monitoringEnabled: false,
    enableDefaultQueue: true,
    logLevel: 'CRITICAL',
  })
  await node.start()
  client = await connect(node.url)
})

afterAll(async () => {
  await client.close()
  await node.stop()
})

async function queueOf(...payloads: readonly unknown[]) {
  const name = `q${++queues}`
  await addQueue(node, name, { max_retries: 1 })
  for (const payload of payloads) await node.queues?.sendAnywhere(name, payload)
  const queue = node.queues?.get(name)
  if (queue === undefined) throw new Error('there is a queue')
  return { name, queue }
}

/**
 * Creates a handler that blocks until `release` is called, and a promise that resolves once it has
 * received `count` messages.
 */
function held(count: number) {
  const all = Promise.withResolvers<void>()
  const gate = Promise.withResolvers<void>()
  const got: unknown[] = []
  const handle = async ({ payload }: QueuedMessage) => {
    if (got.push(payload) === count) all.resolve()
    await gate.promise
  }
  return { all: all.promise, got, handle, release: gate.resolve }
}

describe('a consumer', () => {
  it('handles the configured number of messages at a time, and acknowledges each when its handler returns', async () => {
    const { name, queue } = await queueOf(1, 2, 3, 4, 5)
    const { all, got, handle, release } = held(3)
    const consumer = client.consume(name, handle, { concurrency: 3 })
    await all
    expect(await client.call('echo', consumer.running)).toBe(3)
    expect(got).toEqual([1, 2, 3])
    expect(queue.statistics()).toMatchObject({
      messages_acknowledged: 0,
      current_in_flight_count: 3,
      current_queue_size: 2,
    })
    const stopped = consumer.stop()
    release()
    await stopped
    expect(queue.statistics()).toMatchObject({
      messages_acknowledged: 3,
      current_in_flight_count: 0,
      current_queue_size: 2,
    })
  })

  it('holds on to a message while its handler runs, and reports progress', async () => {
    const { name, queue } = await queueOf()
    await node.queues?.sendAnywhere(name, 1, { options: { visibility_timeout_seconds: 3 } })
    const extended = new Promise<void>((resolve) => {
      const { extend } = queue
      vi.spyOn(queue, 'extend').mockImplementation((...args) => {
        resolve()
        return extend(...args)
      })
    })
    const consumer = client.consume(name, async ({ reportProgress }) => {
      reportProgress('half of it')
      await extended
    })
    await extended
    expect(queue.progress()).toMatchObject([{ attempt: 1, progress: 'half of it' }])
    await consumer.stop()
    expect(queue.statistics()).toMatchObject({ messages_acknowledged: 1, messages_requeued: 0 })
  })

  it('retries a message whose handler throws, and finally dead-letters it with the reason', async () => {
    const { name, queue } = await queueOf('job')
    const told: unknown[] = []
    const twice = Promise.withResolvers<void>()
    const onError: ConsumeOptions['onError'] = (error, message) => {
      told.push([error, message?.payload, message?.attempt])
      if (told.length === 2) twice.resolve()
    }
    const fail = () => {
      throw Object.assign(Object.create(null), { message: 'no paper' })
    }
    await using consumer = client.consume(name, fail, { onError })
    await twice.promise
    await consumer.stop()
    expect(told).toEqual([
      [{ message: 'no paper' }, 'job', 1],
      [{ message: 'no paper' }, 'job', 2],
    ])
    expect(await queue.durably.deadLetters()).toMatchObject([{ detail: 'no paper', attempts: 2 }])
  })

  it('lets a backoff function set the retry delay, or dead-letter the message at once', async () => {
    const { name, queue } = await queueOf('later', 'hopeless')
    const asked: unknown[] = []
    const both = Promise.withResolvers<void>()
    const backoff: ConsumeOptions['backoff'] = (attempt, error, { payload }) => {
      if (asked.push([attempt, error]) === 2) both.resolve()
      return payload === 'later' && 3_600
    }
    const fail = ({ payload }: QueuedMessage) => Promise.reject(payload)
    const consumer = client.consume(name, fail, { backoff, onError: () => {} })
    await both.promise
    await consumer.stop()
    expect(asked).toEqual([
      [1, 'later'],
      [1, 'hopeless'],
    ])
    expect(await queue.durably.deadLetters()).toMatchObject([
      { reason: 'Rejected by consumer', attempts: 1 },
    ])
    expect(await client.call('queue_peek', name)).toMatchObject([
      { payload: 'later', ready_at: expect.closeTo(Date.now() / 1000 + 3_600, -3) },
    ])
  })

  it('reports a backoff function that returns no valid delay, and retries the message anyway', async () => {
    const { name } = await queueOf('job')
    const reported: string[] = []
    const retried = Promise.withResolvers<void>()
    await using _ = client.consume(
      name,
      ({ attempt }) => (attempt === 1 ? Promise.reject('no paper') : retried.resolve()),
      { backoff: () => Number.NaN, onError: (error) => void reported.push(String(error)) },
    )
    await retried.promise
    expect(reported).toEqual(['no paper', expect.stringContaining('backoff must return')])
  })

  it('acknowledges a batch together, except for the messages that its handler fails', async () => {
    const { name, queue } = await queueOf(1, 2, 3)
    const handled = Promise.withResolvers<unknown[]>()
    const consumer = client.consumeBatch<number>(
      name,
      (messages, batch) => {
        for (const message of messages) if (message.payload === 2) batch.fail(message, 'even')
        handled.resolve(messages.map(({ payload }) => payload))
      },
      { size: 3, waitMs: 3_600_000, backoff: () => false, onError: () => {} },
    )
    expect(await handled.promise).toEqual([1, 2, 3])
    await consumer.stop()
    expect(queue.statistics().messages_acknowledged).toBe(2)
    expect(await queue.durably.deadLetters()).toMatchObject([{ detail: 'even' }])
  })

  it('takes a message away from a hung handler, says why, and continues with the next one', async () => {
    const { name, queue } = await queueOf('hangs', 'next')
    const told: unknown[] = []
    const aborted: unknown[] = []
    const done = Promise.withResolvers<void>()
    const handle = ({ payload, signal }: QueuedMessage) => {
      if (payload === 'next') return done.resolve()
      signal.addEventListener('abort', () => aborted.push(signal.reason))
      return new Promise(() => {})
    }
    const onError = (error: unknown) => void told.push(error)
    await using consumer = client.consume(name, handle, { timeoutMs: 5, onError })
    await done.promise
    await consumer.stop()
    expect(told).toEqual([expect.any(HandlerTimeoutError), expect.any(HandlerTimeoutError)])
    expect(aborted).toEqual(told)
    const detail = 'not handled within 5 ms, the timeoutMs of the consumer'
    expect(await queue.durably.deadLetters()).toMatchObject([{ detail, attempts: 2 }])
  })

  it('stops on an abort signal, and at once if the signal is already aborted', async () => {
    const { name, queue } = await queueOf(1)
    const none = client.consume(name, () => expect.unreachable('it has stopped'), {
      signal: AbortSignal.abort(),
    })
    await none.stop()
    const controller = new AbortController()
    const { all, handle, release } = held(1)
    const consumer = client.consume(name, handle, { signal: controller.signal })
    await all
    controller.abort()
    release()
    await consumer.stop()
    expect(queue.statistics()).toMatchObject({ messages_acknowledged: 1 })
  })

  it('waits for a queue that does not exist yet, and says so', async () => {
    const told = Promise.withResolvers<unknown>()
    const got = Promise.withResolvers<unknown>()
    const consumer = client.consume('later', ({ payload }) => got.resolve(payload), {
      onError: told.resolve,
    })
    expect(String(await told.promise)).toContain('Queue later does not exist')
    await addQueue(node, 'later')
    await node.queues?.sendAnywhere('later', 'at last')
    expect(await got.promise).toBe('at last')
    await consumer.stop()
  })

  it('continues after a lost connection, and then acknowledges what it handled in the meantime', async () => {
    const { name, queue } = await queueOf('before')
    const proxy = createCuttingProxy()
    const url = `ws://127.0.0.1:${await proxy.wayTo(Number(new URL(node.url).port))}`
    const connected: (() => void)[] = []
    const own = await connect({
      url,
      onState: (state) => state === 'connected' && connected.pop()?.(),
    })
    const { all, got, handle, release } = held(1)
    const consumer = own.consume(name, handle)
    await all
    const back = new Promise<void>((resolve) => connected.push(resolve))
    proxy.cut()
    await back
    await node.queues?.sendAnywhere(name, 'after')
    release()
    while (queue.statistics().messages_acknowledged < 2) await client.call('echo', 0)
    expect(got).toEqual(['before', 'after'])
    await consumer.stop()
    await own.close()
    await proxy.close()
  })
})
