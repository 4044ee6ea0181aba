import { describe, expect, it, vi } from 'vitest'
import { loggingEnv, watch } from '../../../test/support/scripted-client.ts'
import { BatchConsumer, type BatchHandler, type ConsumeBatchOptions } from './batch-consumer.ts'
import type { ConsumeOptions } from './consumer-api.ts'
import type { QueuedMessage } from './queued-message.ts'

function setUp(handle: BatchHandler<unknown>, options: ConsumeBatchOptions = {}) {
  const { env, logged } = loggingEnv()
  const stop = vi.fn(async () => {})
  const single = { queue: 'q', running: 3, stop, [Symbol.asyncDispose]: stop }
  const consume = vi.fn(
    (_handle: (message: QueuedMessage) => unknown, _options: ConsumeOptions) => single,
  )
  const consumer = new BatchConsumer(env, consume, handle, options)
  const [collect, ofSingle] = consume.mock.calls[0] ?? []
  const deliver = (messageId: string) =>
    watch(Promise.resolve(collect?.({ messageId } as QueuedMessage)))
  return { consumer, deliver, env, logged, ofSingle, stop }
}

describe('a consumer of batches', () => {
  it('waits 50 ms for ten messages by default, which do not count as running meanwhile', async () => {
    const handle = vi.fn()
    const { consumer, deliver, env, ofSingle } = setUp(handle, { concurrency: 2 })
    deliver('a')
    await env.advance(49)
    expect([ofSingle?.concurrency, consumer.running, handle.mock.calls]).toEqual([20, 2, []])
    await env.advance(1)
    expect(handle).toHaveBeenCalledOnce()
  })

  it('keeps the own error of a message when its batch fails too', async () => {
    const { deliver, env } = setUp(
      (messages, batch) => {
        batch.fail(messages[0] as QueuedMessage, 'own')
        batch.fail({} as QueuedMessage, 'stranger')
      },
      { size: 2 },
    )
    const outcomes = [deliver('a'), deliver('b')]
    await env.advance(0)
    expect(outcomes).toMatchObject([{ error: 'own' }, { error: { code: 'invalid_option' } }])
  })

  it('logs an error once for all messages of its batch', () => {
    const { logged, ofSingle } = setUp(() => {})
    const error = new Error('bad')
    for (const messageId of ['a', 'b']) ofSingle?.onError?.(error, { messageId } as QueuedMessage)
    ofSingle?.onError?.(new Error('unreachable'))
    expect(logged).toEqual([
      'error: consumer of queue q failed on the batch with a',
      'error: consumer of queue q failed',
    ])
  })

  it('stops when its signal aborts, or has aborted already', () => {
    const controller = new AbortController()
    const { signal } = controller
    const { stop } = setUp(() => {}, { signal })
    expect(stop).not.toHaveBeenCalled()
    controller.abort()
    expect(stop).toHaveBeenCalledOnce()
    expect(setUp(() => {}, { signal }).stop).toHaveBeenCalledOnce()
  })
})
