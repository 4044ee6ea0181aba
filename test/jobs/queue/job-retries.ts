/** Tests the errors that change how a job is retried, for every storage. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  type Client,
  type ConsumeOptions,
  connect,
  type Node,
  NonRetryableError,
  type QueuedMessage,
} from '../../../src/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { failureOf } from './jobs.ts'

const refusal = (ms: number, status = 429) =>
  Object.assign(new Error('later'), { status, headers: { 'retry-after-ms': `${ms}` } })

let queues = 0

/**
 * @param nodes Returns two nodes. The client connects to the first, and the second has the queue.
 */
export function jobRetryPromises(nodes: () => readonly [Node, Node]): void {
  let client: Client
  let queue: string

  beforeEach(async () => {
    const [first, second] = nodes()
    queue = `retries-${++queues}`
    await addQueue(second, queue)
    await first.queues?.isKnown(queue, 60_000)
    client = await connect(first.url)
    await client.declareQueue(queue, { maxRetries: 1, retryBackoffSeconds: 0 })
  })
  afterEach(() => client.close())

  describe.each(['consume', 'consumeBatch'] as const)('in %s', (kind) => {
    /** Throws these errors in turn, and then succeeds. Returns when each attempt began. */
    function consume(errors: readonly unknown[], given: ConsumeOptions = {}): number[] {
      const begunMs: number[] = []
      const handle = () => {
        if (begunMs.push(Date.now()) <= errors.length) throw errors[begunMs.length - 1]
      }
      client[kind](queue, handle, {
        onError() {},
        ...given,
        ...(kind !== 'consume' && { size: 1 }),
      })
      return begunMs
    }

    it('a job waits for Retry-After, and uses no attempt for it', async () => {
      const begunMs = consume([refusal(300), new Error('no'), refusal(1, 503), refusal(1, 529)])
      await (await client.submit(queue, 1)).result()
      expect(begunMs).toHaveLength(5)
      expect((begunMs[1] as number) - (begunMs[0] as number)).toBeGreaterThanOrEqual(295)
    })

    it('a job keeps the attempts that it has waited for if the options change', async () => {
      const begunMs = consume([refusal(1), refusal(1), refusal(1_000), new Error('no')])
      const job = await client.submit(queue, 1)
      await expect.poll(() => begunMs.length, { timeout: 20_000 }).toBeGreaterThan(2)
      await client.declareQueue(queue, { deadLetterMaxReceives: 2, retryBackoffSeconds: 0 })
      await job.result()
      expect(begunMs).toHaveLength(5)
    })

    it('a job that must not run twice fails with the message of its refusal', async () => {
      const backoff = (_: number, __: unknown, { payload }: QueuedMessage) =>
        payload === 'declined' ? false : undefined
      const begunMs = consume([refusal(1), refusal(1)], { backoff })
      const declined = await failureOf(await client.submit(queue, 'declined'))
      await client.declareQueue(queue, { maxRetries: 0 })
      const once = await failureOf(await client.submit(queue, 'once'))
      expect([declined, once]).toMatchObject([{ reason: 'later' }, { reason: 'later' }])
      expect(begunMs).toHaveLength(2)
    })

    it('a NonRetryableError ends the retries of a job and of a message', async () => {
      const error = new NonRetryableError('declined', { cause: refusal(1) })
      const begunMs = consume([error, error], { backoff: () => 0 })
      expect(await failureOf(await client.submit(queue, 1))).toMatchObject({
        reason: 'declined',
        cause: { code: 'non_retryable' },
      })
      await client.send(queue, 2)
      await expect.poll(() => client.queues.deadLetters(queue), { timeout: 20_000 }).toHaveLength(2)
      expect(begunMs).toHaveLength(2)
    })
  })

  it('each job of a batch is retried as its own error says', async () => {
    const errors = [new NonRetryableError('declined'), refusal(1), new Error('no')]
    const attempts = [0, 0, 0]
    client.consumeBatch<number>(
      queue,
      (messages, { fail }) => {
        for (const message of messages) {
          attempts[message.payload] = message.attempt
          if (message.attempt < 4) fail(message, errors[message.payload])
        }
      },
      { onError() {} },
    )
    const jobs = await Promise.all([0, 1, 2].map((at) => client.submit(queue, at)))
    await Promise.allSettled(jobs.map((job) => job.result()))
    expect(attempts).toEqual([1, 4, 2])
  })

  it('a job that is always told to wait fails in the end', async () => {
    let attempts = 0
    client.consume(queue, () => Promise.reject(refusal(++attempts && 1)), { onError() {} })
    expect(await failureOf(await client.submit(queue, 1))).toMatchObject({ reason: 'later' })
    expect(attempts).toBe(102)
  }, 120_000)

  it.each(['retry', 'redrive'])('a %s starts with the usual number of attempts', async (how) => {
    let attempts = 0
    const handle = () => Promise.reject(++attempts <= 3 ? refusal(1) : new Error('no'))
    client.consume(queue, handle, { onError() {} })
    const job = await client.submit(queue, 1)
    await failureOf(job)
    await (how === 'retry' ? job.retry() : client.queues.redrive(queue))
    await failureOf(job)
    expect(attempts).toBe(5 + 2)
  })
}
