/**
 * Compares what the handlers of workers get with the reference model of a queue. The operations
 * that a worker does not offer, and the passing of hours, are covered on its engine in
 * test/jobs/queue/model.system.test.ts.
 */
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { QUEUES_PRESETS, queueConfig } from '../../../src/jobs/server/front/config.ts'
import { connect } from '../../../src/postgres.ts'
import { newName, startNode } from '../../jobs/database-client/database.ts'
import { defined, sometimes } from '../../jobs/queue/model/operations.ts'
import { ReferenceQueue } from '../../jobs/queue/model/reference-queue.ts'
import { sampled } from '../../support/sampled.ts'
import { isPostgresNeeded } from '../storage/postgres-server.ts'
import { rentPostgres } from '../storage/rented-postgres.ts'

const IN_POSTGRES = { returnedGoFirst: false, restartEndsDeliveries: false }
const side = fc.constantFrom('first', 'second')
const send = fc.record({
  sender: side,
  content: fc.nat(19),
  messageId: sometimes(fc.constantFrom('a', 'b')),
  priority: sometimes(fc.integer({ min: -1, max: 2 }), 2),
  delaySeconds: sometimes(sometimes(fc.constant(3_600), 3)),
})
const cases = fc.record({
  queueType: fc.constantFrom('fifo', 'priority'),
  maxRetries: fc.nat(2),
  enableDeduplication: fc.boolean(),
  rounds: fc.array(fc.record({ consumer: side, sends: fc.array(send, { minLength: 2 }) }), {
    minLength: 1,
    maxLength: 3,
  }),
})

interface Delivery {
  readonly content: number
  readonly attempt: number
}

const keysOf = (content: number) =>
  [{ orderKey: 'o' }, { orderKey: 'o' }, { replaceKey: 'r' }][content % 5]
const fails = (content: number, attempt: number) => attempt <= (content % 6) - 2

/** Returns the deliveries to a consumer that takes one message at a time. */
function drain(model: ReferenceQueue): Delivery[] {
  const [message] = model.receive(1, [])
  if (message === undefined) return []
  const { attempts, content, id } = message
  if (fails(content, attempts)) model.reject(id, attempts, true)
  else model.acknowledge(id, attempts)
  return [{ content, attempt: attempts }, ...drain(model)]
}

/**
 * Keeps only the order that a queue promises. A consumer asks for its next message while it settles
 * the last one, so a retry, or a message that waits for its key, can be overtaken.
 */
function inLanes(deliveries: readonly Delivery[]) {
  const hasNoKey = ({ content }: Delivery) => keysOf(content) === undefined
  return {
    all: deliveries.map(({ attempt, content }) => `${content} in attempt ${attempt}`).sort(),
    firstAttempts: deliveries.filter((one) => hasNoKey(one) && one.attempt === 1),
    withOrderKey: deliveries.filter(({ content }) => keysOf(content)?.orderKey),
  }
}

describe.runIf(isPostgresNeeded)('a worker accepts and delivers what the model does', () => {
  it.each(['worker', 'node'])('beside a %s', async (kind) => {
    const database = await rentPostgres()
    onTestFinished(() => database[Symbol.asyncDispose]())
    const first = await connect({ databaseUrl: database.url })
    const second = await (kind === 'node'
      ? startNode(database.url)
      : connect({ databaseUrl: database.url }))
    onTestFinished(() =>
      first.close().then(() => ('work' in second ? second.close() : second.stop())),
    )
    const sides = { first, second }

    const property = fc.property(cases, async ({ rounds, ...options }) => {
      const queue = newName()
      for (const each of [first, second])
        await each.declareQueue(queue, { ...options, retryBackoffSeconds: 0 })
      const config = {
        queue_type: options.queueType,
        max_retries: options.maxRetries,
        enable_deduplication: options.enableDeduplication,
      }
      const model = new ReferenceQueue(
        queueConfig(queue, config, QUEUES_PRESETS.standard.queue),
        IN_POSTGRES,
      )
      for (const { consumer, sends } of rounds) {
        for (const { content, sender, ...rest } of sends) {
          const keys = keysOf(content)
          const answer = await sides[sender].send(queue, content, { ...rest, ...keys }).then(
            () => 'accepted',
            (error) => error.errorCode ?? error,
          )
          const options = defined({
            priority: rest.priority,
            delay_seconds: rest.delaySeconds,
            order_key: keys?.orderKey,
            replace_key: keys?.replaceKey,
          })
          expect(answer).toBe(
            model.send({ content, id: rest.messageId, isFireAndForget: false, options }, newName()),
          )
        }
        const [expected, seen] = [drain(model), [] as Delivery[]]
        const client = sides[consumer]
        const consuming = client.consume<number>(
          queue,
          ({ attempt, payload }) => {
            seen.push({ content: payload, attempt })
            if (fails(payload, attempt)) throw new Error('it fails')
          },
          { concurrency: 1, onError() {} },
        )
        if ('work' in client) await client.work({ forMs: 60_000 })
        else await expect.poll(() => seen.length).toBeGreaterThanOrEqual(expected.length)
        await consuming.stop()
        expect(inLanes(seen)).toEqual(inLanes(expected))
      }
    })
    await fc.assert(property, { numRuns: sampled(10), endOnFailure: true })
  })
})
