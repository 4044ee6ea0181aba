import { describe, expect, it } from 'vitest'
import { createVirtualEnv, type LogScope, silentLog } from '../../core/base/index.ts'
import { CommandNotFoundError, ConnectionLostError } from '../../core/client/errors.ts'
import { RpcError } from '../../core/wire/browser.ts'
import { JOB_HEADER } from '../wire/browser.ts'
import { QueueConsumer } from './consumer.ts'

const CANCEL = 'queue_cancel_receive'
const UNKNOWN = new CommandNotFoundError({ code: 1001, message: 'Command not found' })

/**
 * Consumes messages 1 to 4, two at a time, from a node that supports only the `known` functions.
 * @returns The requests that the node received, in order.
 */
async function consumed(known: readonly string[]): Promise<string[]> {
  const asked: string[] = []
  const left = [1, 2, 3, 4]
  const done = Promise.withResolvers<void>()
  const consumer = new QueueConsumer(
    {
      env: createVirtualEnv({ seed: 1 }),
      async call({ kwargs }, fun) {
        if (!known.includes(fun))
          throw new CommandNotFoundError({ code: 1001, message: 'Command not found' })
        if (fun !== 'queue_receive')
          asked.push(`${fun} ${JSON.stringify(kwargs.messages ?? kwargs.message_id)}`)
        if (fun !== 'queue_receive') return { acknowledged: true, not_acknowledged: [] }
        const taken = left.splice(0, kwargs.max_messages as number)
        asked.push(`receive ${taken}`)
        if (taken.length > 0)
          return taken.map((n) => ({
            message_id: `m${n}`,
            topic: 't',
            payload: n,
            attempt: 1,
            created_at: 0,
          }))
        done.resolve()
        return new Promise(() => {})
      },
    },
    'jobs',
    () => undefined,
    { concurrency: 2 },
  )
  await done.promise
  await consumer.stop()
  return asked
}

describe('a consumer', () => {
  it('logs in one line why it gets no messages', async () => {
    const logged = Promise.withResolvers<readonly unknown[]>()
    const log: LogScope = {
      ...silentLog,
      scope: () => log,
      error: (...words) => logged.resolve(words),
    }
    const call = () => Promise.reject(new Error('Queue jobs does not exist'))
    const consumer = new QueueConsumer(
      { env: { ...createVirtualEnv({ seed: 1 }), log }, call },
      'jobs',
      () => undefined,
      {},
    )
    expect(await logged.promise).toEqual(['consumer of queue jobs: Queue jobs does not exist'])
    await consumer.stop()
  })

  it('acknowledges concurrently handled messages in one call, before it fetches more', async () => {
    expect(await consumed(['queue_receive', 'queue_ack_many'])).toEqual([
      'receive 1,2',
      'queue_ack_many [["m1",1],["m2",1]]',
      'receive 3,4',
      'queue_ack_many [["m3",1],["m4",1]]',
      'receive ',
    ])
  })

  it('fetches as many messages as its concurrency allows once its handler has returned', async () => {
    const asked: unknown[] = []
    const done = Promise.withResolvers<void>()
    const message = (id: string) => ({
      message_id: id,
      topic: 't',
      payload: 1,
      attempt: 1,
      created_at: 0,
    })
    const consumer = new QueueConsumer(
      {
        env: createVirtualEnv({ seed: 1 }),
        async call({ kwargs }, fun) {
          if (fun === CANCEL) throw UNKNOWN
          if (fun !== 'queue_receive') return { not_acknowledged: [] }
          if (asked.push(kwargs.max_messages) === 1) return [message('a'), message('b')]
          done.resolve()
          return new Promise(() => {})
        },
      },
      'jobs',
      async () => {},
      { concurrency: 9 },
    )
    await done.promise
    await consumer.stop()
    expect(asked).toEqual([9, 9])
  })

  it('keeps no long poll open while a handler runs, and sends a result before the next', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const asked: string[] = []
    const job = { message_id: 'j', attempt: 1, options: { headers: { [JOB_HEADER]: '[]' } } }
    const later = <T>(ms: number, value: T) =>
      new Promise<T>((resolve) => env.timers.after(ms, () => resolve(value)))
    async function call({ kwargs }: { kwargs: Readonly<Record<string, unknown>> }, fun: string) {
      const count = asked.push(`${fun} ${kwargs.wait_seconds ?? ''}`.trim())
      if (fun !== 'queue_receive') return {}
      return count === 1 ? [job] : later(Number(kwargs.wait_seconds) * 1000, [])
    }
    new QueueConsumer({ env, call }, 'jobs', () => later(500, 'done'), { concurrency: 2 })
    await env.advance(2_000)
    const [long, short] = ['queue_receive 20', 'queue_receive 1']
    expect(asked.splice(0)).toEqual([long, short, 'queue_job_complete', long])
    new QueueConsumer({ env, call }, 'jobs', () => 'done', {})
    await env.advance(1)
    expect(asked).toEqual([long, 'queue_job_complete', long])
  })

  it('acknowledges messages individually if their batch is refused', async () => {
    const asked = await consumed(['queue_receive', 'queue_ack'])
    expect(asked.filter((line) => line.startsWith('queue_ack')).sort()).toEqual(
      [1, 2, 3, 4].map((n) => `queue_ack "m${n}"`),
    )
  })

  it('reports why a queue could not store acknowledgements, and does not retry them', async () => {
    const asked: string[] = []
    const reported = Promise.withResolvers<unknown>()
    const full = new RpcError({ code: 1003, message: 'RPC execution failed: the disk is full' })
    const consumer = new QueueConsumer(
      {
        env: createVirtualEnv({ seed: 1 }),
        async call(_call, fun) {
          if (fun === CANCEL) throw UNKNOWN
          if (asked.push(fun) === 1)
            return [{ message_id: 'm1', topic: 't', payload: 1, attempt: 1, created_at: 0 }]
          if (fun === 'queue_ack_many') throw full
          return fun === 'queue_ack' ? { acknowledged: false } : new Promise(() => {})
        },
      },
      'jobs',
      () => undefined,
      { onError: reported.resolve },
    )
    expect(await reported.promise).toBe(full)
    await consumer.stop()
    expect(asked).not.toContain('queue_ack')
  })

  it('does not report a handler failure when the answer to an acknowledgement was lost', async () => {
    const warned = Promise.withResolvers<unknown>()
    const log: LogScope = { ...silentLog, scope: () => log, warn: warned.resolve }
    let asked = 0
    const consumer = new QueueConsumer(
      {
        env: { ...createVirtualEnv({ seed: 1 }), log },
        async call(_call, fun) {
          if (fun === CANCEL) throw UNKNOWN
          if (fun === 'queue_ack') return { acknowledged: false }
          if (fun === 'queue_ack_many') throw new ConnectionLostError('the node was killed')
          if (asked++ > 0) return new Promise(() => {})
          return [{ message_id: 'm1', topic: 't', payload: 1, attempt: 1, created_at: 0 }]
        },
      },
      'jobs',
      () => undefined,
      {},
    )
    expect(await warned.promise).toMatch(/^it is unknown whether queue jobs received .* m1/)
    await consumer.stop()
  })

  it.each([
    ['a node that fails', new Error('the disk is full'), 2],
    [
      'a node without queues',
      new CommandNotFoundError({ code: 1001, message: 'Command not found' }),
      2,
    ],
  ])(
    'asks %s to extend the visibility timeout only as often as a retry can succeed',
    async (_, error, times) => {
      const env = createVirtualEnv({ seed: 1 })
      const message = {
        message_id: 'm1',
        topic: 't',
        payload: 1,
        attempt: 1,
        created_at: 0,
        options: { visibility_timeout_seconds: 30 },
      }
      const left = [message]
      let asked = 0
      new QueueConsumer(
        {
          env,
          async call(_call, fun) {
            if (fun === 'queue_receive')
              return left.length > 0 ? left.splice(0) : new Promise(() => {})
            asked++
            throw error
          },
        },
        'jobs',
        () => new Promise(() => {}),
        {},
      )
      await env.advance(25_000)
      expect(asked).toBe(times)
    },
  )
})
