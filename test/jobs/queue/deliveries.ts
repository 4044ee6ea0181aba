/**
 * A queue and its handlers agree on when a delivery begins and ends, wherever the queue is kept.
 */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { CONSUMER_STOPPED } from '../../../src/core/wire/index.ts'
import {
  type Client,
  connect,
  DeliveryEndedError,
  type Node,
  type QueuedMessage,
  type QueueOptions,
} from '../../../src/index.ts'
import { waitUntil } from '../../../src/tools/testing/wait-until.ts'

const QUIET = { onError() {} }
const KEY = { orderKey: 'customer-7' }

let queues = 0

/** A handler that ignores its signal, and runs until the test ends it. */
function stubbornHandler() {
  const begun = Promise.withResolvers<QueuedMessage>()
  const ended = Promise.withResolvers<void>()
  function handle(message: QueuedMessage): Promise<void> {
    begun.resolve(message)
    return ended.promise
  }
  return { begun: begun.promise, end: ended.resolve, handle }
}

function aborted({ signal }: QueuedMessage): Promise<unknown> {
  return waitUntil('the signal aborts', () => signal.aborted && signal.reason)
}

/** @param nodes the queues are made at the first, and the worker asks the second */
export function deliveryPromises(nodes: () => readonly [Node, Node]): void {
  let sender: Client
  let worker: Client

  async function newQueue(options: QueueOptions = {}): Promise<string> {
    const name = `deliveries-${++queues}`
    await sender.declareQueue(name, { retryBackoffSeconds: 0, ...options })
    const [first, second] = nodes().map((node) => node.queues)
    await second?.isKnown(name, 60_000)
    if (first?.get(name)?.shared !== undefined)
      await waitUntil('both nodes serve it', () => second?.get(name) !== undefined)
    return name
  }

  function ask(fun: string, queue_name: string, kwargs: object = {}) {
    return sender.callWith({ kwargs: { queue_name, ...kwargs } }, fun)
  }

  async function receive(queue: string, wait_seconds = 0) {
    const taken = await ask('queue_receive', queue, { wait_seconds })
    return taken as { message_id: string; payload: unknown; attempt: number }[]
  }

  function receivers(queue: string): number {
    const counts = nodes().map((node) => node.queues?.get(queue)?.statistics().waiting_receivers)
    return Math.max(...counts.map((count) => count ?? 0))
  }

  beforeEach(async () => {
    const [first, second] = nodes()
    sender = await connect(first.url)
    worker = await connect(second.url)
  })
  afterEach(async () => {
    await sender.close()
    await worker.close()
  })

  it.each(['stop', 'signal', 'batch', 'close'])(
    'a consumer that has ended by %s leaves the next message untouched',
    async (way) => {
      const queue = await newQueue({ maxRetries: 0 })
      const controller = new AbortController()
      const { signal } = controller
      const consumer =
        way === 'batch'
          ? worker.consumeBatch(queue, () => {})
          : worker.consume(queue, () => {}, { signal })
      await waitUntil('it waits', () => receivers(queue) === 1)
      if (way === 'signal') controller.abort()
      await (way === 'close' ? worker.close() : consumer.stop())
      await waitUntil('it waits no longer', () => receivers(queue) === 0, 10_000)
      await sender.send(queue, 'first')
      expect(await receive(queue, 20)).toMatchObject([{ payload: 'first', attempt: 1 }])
    },
  )

  it('a message that is given back unseen keeps its attempts and its place', async () => {
    const queue = await newQueue({ maxRetries: 0 })
    for (const payload of [1, 2]) await sender.send(queue, payload, KEY)
    for (let round = 0; round < 3; round++) {
      const [taken] = await receive(queue, 20)
      expect(taken).toMatchObject({ payload: 1, attempt: 1 })
      const unseen = { message_id: taken?.message_id, attempt: 1, detail: CONSUMER_STOPPED }
      expect(await ask('queue_nack', queue, unseen)).toEqual({ rejected: true })
    }
  })

  it('close() acknowledges what a consumer has just handled, and takes nothing unseen', async () => {
    const queue = await newQueue({ maxRetries: 0 })
    for (const payload of [1, 2]) await sender.send(queue, payload, KEY)
    await new Promise((handled) => worker.consume(queue, handled))
    await worker.close()
    expect(await receive(queue, 20)).toMatchObject([{ payload: 2, attempt: 1 }])
  })

  it.each(['returns', 'throws'])(
    'a cancelled job holds its key until its handler %s',
    async (end) => {
      const queue = await newQueue()
      const { begun, end: finish, handle } = stubbornHandler()
      const job = await sender.submit(queue, 'first', KEY)
      await sender.send(queue, 'second', KEY)
      const fail = () => Promise.reject(new Error('aborted'))
      const consumer = worker.consume(
        queue,
        (m) => handle(m).then(end === 'throws' ? fail : null),
        QUIET,
      )
      const message = await begun
      void consumer.stop()
      expect(await job.cancel()).toBe(true)
      await aborted(message)
      expect(await receive(queue)).toEqual([])
      finish()
      expect(await receive(queue, 20)).toMatchObject([{ payload: 'second' }])
      expect(await job.status()).toMatchObject({ state: 'cancelled' })
      expect(await ask('queue_dead_letters', queue)).toEqual([])
    },
  )

  it('a cancelled job whose consumer has died frees its key at the visibility timeout', async () => {
    const queue = await newQueue({ defaultVisibilityTimeoutSeconds: 0.5 })
    const job = await sender.submit(queue, 'first', KEY)
    await sender.send(queue, 'second', KEY)
    await receive(queue, 20)
    await job.cancel()
    expect(await receive(queue, 20)).toMatchObject([{ payload: 'second' }])
    expect(await ask('queue_dead_letters', queue)).toEqual([])
  })

  it.each(['consume', 'consumeBatch'] as const)(
    'a handler of %s that has timed out holds its key until it ends',
    async (method) => {
      const queue = await newQueue({ maxRetries: 0 })
      const { begun, end, handle } = stubbornHandler()
      const seen: unknown[] = []
      const note = (given: QueuedMessage | QueuedMessage[]) => {
        const message = [given].flat()[0] as QueuedMessage
        seen.push(message.payload)
        return message.payload === 'first' ? handle(message) : undefined
      }
      for (const payload of ['first', 'second']) await sender.send(queue, payload, KEY)
      worker[method](queue, note, { ...QUIET, timeoutMs: 20 })
      await aborted(await begun)
      await sender.send(queue, 'of no key')
      await waitUntil('the consumer goes on', () => seen.length >= 2)
      expect(seen).toEqual(['first', 'of no key'])
      end()
      await waitUntil('the key is free', () => seen.includes('second'))
    },
  )

  it('the signal of a message aborts when the queue has taken it back', async () => {
    const queue = await newQueue({ defaultVisibilityTimeoutSeconds: 0.6, maxRetries: 0 })
    const { begun, end, handle } = stubbornHandler()
    await sender.send(queue, 1)
    worker.consume(queue, handle, QUIET)
    const message = await begun
    await ask('queue_delete', queue)
    await sender.declareQueue(queue)
    expect(await aborted(message)).toBeInstanceOf(DeliveryEndedError)
    end()
  })

  it('jobs with and without an id keep the order of their submission', async () => {
    const queue = await newQueue()
    const numbers = Array.from({ length: 40 }, (_, n) => n)
    const optionsOf = (n: number) => (n % 3 === 2 ? {} : { messageId: `job-${n}` })
    await Promise.all(numbers.map((n) => worker.submit(queue, n, optionsOf(n))))
    const waiting = (await ask('queue_peek', queue, { limit: 100 })) as { payload: number }[]
    expect(waiting.map(({ payload }) => payload)).toEqual(numbers)
  })

  it('takes texts with U+0000 as error, progress and reason of a cancel', async () => {
    const queue = await newQueue({ maxRetries: 0 })
    const cancelled = await sender.submit(queue, 1)
    expect(await cancelled.cancel('no\0more')).toBe(true)
    const job = await sender.submit(queue, 2)
    const handle = ({ reportProgress }: QueuedMessage) => {
      reportProgress('half\0way')
      throw new Error('bad\0byte')
    }
    worker.consume(queue, handle, QUIET)
    await expect(job.result()).rejects.toThrow(/bad.byte/)
    expect(JSON.stringify(await job.status())).toMatch(/half.+way/)
  })

  it('has a limit on its dead letters only if one is written', async () => {
    const lettersMax = async (options: QueueOptions) =>
      nodes()[0].queues?.get(await newQueue(options))?.config.dead_letters_max
    expect(await lettersMax({})).toBe(null)
    expect(await lettersMax({ maxSize: 5 })).toBe(null)
    expect(await lettersMax({ deadLettersMax: 10_000 })).toBe(10_000)
    expect(await lettersMax({ deadLettersMax: 3 })).toBe(3)
  })
}
