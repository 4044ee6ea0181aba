import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import { HandlerTimeoutError } from '../../core/wire/browser.ts'
import { JOB_HEADER } from '../wire/browser.ts'
import { BatchConsumer, type BatchHandler, type ConsumeBatchOptions } from './batch-consumer.ts'
import { QueueConsumer } from './consumer.ts'

/** Starts a batch consumer on a queue that delivers each message once. */
function start(handle: BatchHandler<number>, options: ConsumeBatchOptions, headers = {}) {
  const env = createVirtualEnv({ seed: 1 })
  const waiting: number[] = []
  const seen = { batches: [] as number[][], acknowledged: [] as string[], failed: [] as unknown[] }
  let arrived = Promise.withResolvers<void>()
  const cancelled = Promise.withResolvers<string>()
  async function call({ kwargs }: { kwargs: Readonly<Record<string, unknown>> }, fun: string) {
    if (fun === 'queue_cancel_receive') arrived.resolve()
    if (fun === 'queue_nack') seen.failed.push(kwargs.message_id)
    if (fun === 'queue_ack_many')
      seen.acknowledged.push((kwargs.messages as string[][]).map(([id]) => id).join())
    if (fun === 'queue_job_status') return [{ job_id: await cancelled.promise, state: 'cancelled' }]
    if (fun !== 'queue_receive') return { not_acknowledged: [] }
    if (waiting.length === 0) await arrived.promise
    return waiting.splice(0, kwargs.max_messages as number).map((n) => ({
      message_id: `${n}`,
      topic: 't',
      payload: n,
      attempt: 1,
      options: { headers },
    }))
  }
  const consumer = new BatchConsumer<number>(
    env,
    (...given) => new QueueConsumer({ env, call }, 'jobs', ...given),
    (messages, batch) => {
      seen.batches.push(messages.map(({ payload }) => payload))
      return handle(messages, batch)
    },
    options,
  )
  async function send(...payloads: number[]): Promise<void> {
    waiting.push(...payloads)
    arrived.resolve()
    arrived = Promise.withResolvers()
    await env.advance(0)
  }
  return { cancel: cancelled.resolve, consumer, env, seen, send }
}

describe('a batch consumer', () => {
  it('does not run a job that is cancelled before its batch begins', async () => {
    const { cancel, env, seen, send } = start(() => {}, { waitMs: 10_000 }, { [JOB_HEADER]: '[]' })
    await send(1)
    cancel('1')
    await env.advance(10_000)
    expect(seen).toEqual({ batches: [], acknowledged: [], failed: [] })
  })

  it('starts a full batch immediately, and a partial batch after the wait time', async () => {
    const { env, seen, send } = start(() => {}, { size: 3, waitMs: 100 })
    await send(1, 2, 3, 4)
    await env.advance(99)
    await send(5)
    expect(seen.batches).toEqual([[1, 2, 3]])
    await env.advance(1)
    expect(seen.acknowledged).toEqual(['1,2,3', '4,5'])
  })

  it('respects its concurrency limit, and forms full batches again after a small one', async () => {
    const gate = Promise.withResolvers<void>()
    const { consumer, env, seen, send } = start(() => gate.promise, { size: 3, waitMs: 100 })
    await send(1)
    await env.advance(100)
    await send(2, 3, 4, 5, 6, 7)
    await env.advance(1_000)
    expect([seen.batches, consumer.running]).toEqual([[[1]], 1])
    gate.resolve()
    await env.advance(0)
    expect(seen.batches).toEqual([[1], [2, 3, 4], [5, 6, 7]])
  })

  it('fails all messages of a batch when its handler throws', async () => {
    const { seen, send } = start(() => Promise.reject(new Error('no database')), { size: 2 })
    await send(1, 2)
    expect(seen).toMatchObject({ acknowledged: [], failed: ['1', '2'] })
  })

  it('applies its timeout to the handler, not to the wait for a full batch', async () => {
    const aborted: unknown[] = []
    const hang: BatchHandler<number> = (_, { signal }) =>
      new Promise(() => signal.addEventListener('abort', () => aborted.push(signal.reason)))
    const { env, seen, send } = start(hang, { waitMs: 100, timeoutMs: 10 })
    await send(1)
    await env.advance(109)
    expect(seen.failed).toEqual([])
    await env.advance(1)
    expect([seen.failed, aborted]).toEqual([['1'], [expect.any(HandlerTimeoutError)]])
  })

  it('handles the messages it has collected when it stops', async () => {
    const { consumer, seen, send } = start(() => {}, { waitMs: 60_000 })
    await send(1, 2)
    await consumer.stop()
    expect(seen.acknowledged).toEqual(['1,2'])
  })
})
