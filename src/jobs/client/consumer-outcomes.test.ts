import { describe, expect, it } from 'vitest'
import { loggingEnv, scriptedCalls, watch } from '../../../test/support/scripted-client.ts'
import {
  ClientClosedError,
  CommandNotFoundError,
  ConnectionLostError,
} from '../../core/client/errors.ts'
import { SendBufferFullError } from '../../core/transport/browser.ts'
import { CONSUMER_STOPPED, RPC_CODES, RpcError } from '../../core/wire/browser.ts'
import { JOB_HEADER } from '../wire/browser.ts'
import { QueueConsumer } from './consumer.ts'
import type { ConsumeOptions } from './consumer-api.ts'
import type { QueuedMessage } from './queued-message.ts'

const UNKNOWN = new CommandNotFoundError({ code: 1001, message: 'Command not found' })
const LOST = new ConnectionLostError('lost')
const DOWN = new RpcError({
  code: RPC_CODES.executionFailed,
  message: 'failed',
  details: 'StorageError: down',
})
const JOB = { headers: { [JOB_HEADER]: '[4]', a: 'b' } }
const taken = (options: object = {}) => [
  { message_id: 'm', topic: 't', payload: 1, attempt: 2, created_at: 5, options },
]

function setUp(options: ConsumeOptions = {}) {
  const { env, logged, steadyEnv } = loggingEnv()
  const node = scriptedCalls(env)
  const handler = Promise.withResolvers<unknown>()
  const messages: QueuedMessage[] = []
  const handle = (message: QueuedMessage) => {
    messages.push(message)
    return handler.promise
  }
  const consumer = new QueueConsumer({ env: steadyEnv, call: node.call }, 'q', handle, options)
  return {
    env,
    logged,
    node,
    consumer,
    messages,
    /** Delivers a message, and returns it as the handler got it. */
    async deliver(ofMessage: object = {}) {
      await node.answer('queue_receive', taken(ofMessage))
      return messages[0] as QueuedMessage
    },
    /** Ends the handler. An `Error` makes it throw. */
    async finish(outcome?: unknown) {
      if (outcome instanceof Error) handler.reject(outcome)
      else handler.resolve(outcome)
      await env.advance(0)
    },
  }
}

describe('a consumer that asks for messages', () => {
  it('waits 20 s while idle, and 1 s for its free slots while a handler runs', async () => {
    const { consumer, deliver, finish, node } = setUp({ concurrency: 3 })
    expect(await deliver()).toMatchObject({
      messageId: 'm',
      topic: 't',
      payload: 1,
      attempt: 2,
      createdAt: 5,
      headers: {},
    })
    expect(node.calls.map(({ options }) => options)).toMatchObject([
      { timeoutMs: 35_000, kwargs: { queue_name: 'q', max_messages: 3, wait_seconds: 20 } },
      { kwargs: { max_messages: 2, wait_seconds: 1 } },
    ])
    expect(consumer.running).toBe(1)
    await finish()
    expect(consumer.running).toBe(0)
  })

  it('doubles its pause after each failure up to a limit, and starts over after an answer', async () => {
    const { env, logged, node } = setUp()
    async function pausesFor(ms: number) {
      await node.answer('queue_receive', LOST)
      const before = node.calls.length
      await env.advance(ms - 1)
      expect(node.calls).toHaveLength(before)
      await env.advance(1)
      expect(node.calls).toHaveLength(before + 1)
    }
    for (const ms of [125, 250, 500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000])
      await pausesFor(ms)
    await node.answer('queue_receive', [])
    await pausesFor(125)
    expect(logged).toEqual([])
  })

  it('asks every second while the storage is down, and reports that less and less often', async () => {
    const reportsMs: number[] = []
    const { env, node } = setUp({ onError: () => reportsMs.push(env.clock.monotonic() - startMs) })
    const startMs = env.clock.monotonic()
    for (const ms of [125, 250, ...new Array(20).fill(500)]) {
      await node.answer('queue_receive', DOWN)
      await env.advance(ms)
    }
    expect(node.calls).toHaveLength(23)
    expect(reportsMs).toEqual([0, 125, 375, 875, 1_875, 3_875, 7_875])
    await node.answer('queue_receive', LOST)
    await env.advance(1_000)
    expect(node.calls, 'another error does not inherit a long pause').toHaveLength(24)
  })

  it('extends a message again after a second if the storage was down', async () => {
    const { deliver, env, logged, node } = setUp()
    await deliver()
    const extensions = () => node.calls.filter(({ fun }) => fun === 'queue_extend').length
    await env.advance(10_000)
    for (const count of [2, 3]) {
      await node.answer('queue_extend', DOWN)
      await env.advance(1_000)
      expect(extensions()).toBe(count)
    }
    await node.answer('queue_extend', { extended: true })
    await env.advance(9_000)
    expect([extensions(), logged.length]).toEqual([3, 1])
  })

  it('stops during a pause when its signal aborts, and leaves no timer', async () => {
    const stop = new AbortController()
    const { consumer, env, node } = setUp({ signal: stop.signal })
    const stopped = watch(consumer.stopped)
    await node.answer('queue_receive', LOST)
    stop.abort()
    await env.advance(0)
    expect([stopped, node.calls.length, env.pendingTimers]).toStrictEqual([
      { value: undefined },
      1,
      0,
    ])
    expect(setUp({ signal: stop.signal }).node.calls).toEqual([])
  })

  it('stops silently when its client is closed', async () => {
    const { consumer, logged, node } = setUp()
    const stopped = watch(consumer.stopped)
    await node.answer('queue_receive', new ClientClosedError('closed'))
    expect([stopped, logged]).toStrictEqual([{ value: undefined }, []])
  })

  it('waits at most 2 s for its open request to end', async () => {
    const { consumer, env } = setUp()
    const outcomes = [watch(consumer.leave()), watch(consumer.stopped)]
    await env.advance(1_999)
    expect(outcomes).toStrictEqual([{}, {}])
    await env.advance(1)
    expect(outcomes).toStrictEqual([{ value: undefined }, { value: undefined }])
  })

  it('gives back a message that arrives after the stop, and only then has stopped', async () => {
    const { consumer, deliver, node } = setUp()
    const stopped = watch(consumer.stop())
    expect(await deliver()).toBeUndefined()
    expect(node.last('queue_nack').kwargs).toMatchObject({
      message_id: 'm',
      attempt: 2,
      delay_seconds: 0,
      detail: CONSUMER_STOPPED,
    })
    expect(stopped).toStrictEqual({})
    await node.answer('queue_nack', {})
    expect(stopped).toStrictEqual({ value: undefined })
  })
})

describe('a message whose handler throws', () => {
  it.each<[string, ConsumeOptions, object, number]>([
    ["with the queue's delay", {}, { delay_seconds: null }, 1],
    [
      'with the fixed delay',
      { retryDelaySeconds: 3, backoff: () => undefined },
      { delay_seconds: 3 },
      1,
    ],
    [
      'with the delay of the backoff',
      { backoff: (attempt) => attempt - 2 },
      { delay_seconds: 0 },
      1,
    ],
    ['as a dead letter', { backoff: () => false }, { requeue: false }, 1],
    ['despite a negative backoff', { backoff: () => -1 }, { delay_seconds: null }, 2],
    [
      'despite a backoff that throws',
      { backoff: () => JSON.parse('') },
      { delay_seconds: null },
      2,
    ],
    ['despite an onError that rejects', { onError: () => Promise.reject(LOST) }, {}, 1],
  ])('is returned %s before the next is fetched', async (_, options, kwargs, errors) => {
    const { consumer, deliver, finish, logged, node } = setUp(options)
    await deliver()
    await finish(new Error('bad'))
    expect(node.last('queue_nack').kwargs).toMatchObject({
      message_id: 'm',
      attempt: 2,
      detail: 'bad',
      ...kwargs,
    })
    expect(logged).toEqual(
      Array(errors).fill(
        options.onError ? 'error: onError failed' : 'error: consumer of queue q failed on m',
      ),
    )
    expect(node.of('queue_receive')).toHaveLength(1)
    await node.answer('queue_nack', {})
    expect([consumer.running, node.of('queue_receive').length]).toEqual([0, 2])
  })

  it('is returned five times at most while the connection is lost, not counting a full buffer', async () => {
    const { deliver, env, finish, node } = setUp()
    await deliver()
    await finish(new Error('bad'))
    await node.answer('queue_nack', new SendBufferFullError(1, 1, 1))
    expect(node.of('queue_nack')).toHaveLength(1)
    await env.advance(1_000)
    for (let i = 0; i < 7; i++) await node.answer('queue_nack', LOST)
    expect(node.of('queue_nack')).toHaveLength(6)
  })

  it.each(['the handler ends', 'the visibility timeout passes', 'the consumer stops'])(
    'keeps its key after a timeout until %s',
    async (event) => {
      const { consumer, deliver, env, finish, node } = setUp({ timeoutMs: 100 })
      const message = await deliver({ order_key: 'k', visibility_timeout_seconds: 3 })
      await env.advance(3_099)
      expect([message.signal.aborted, node.of('queue_nack').length]).toEqual([true, 0])
      if (event === 'the handler ends') await finish()
      if (event === 'the consumer stops') void consumer.stop()
      await env.advance(event === 'the visibility timeout passes' ? 1 : 0)
      expect(node.of('queue_nack')).toHaveLength(1)
    },
  )
})

describe('the visibility timeout', () => {
  it('is extended every 10 s by default, until the message is acknowledged', async () => {
    const { deliver, env, finish, logged, node } = setUp()
    await deliver()
    await env.advance(9_999)
    expect(node.of('queue_extend')).toEqual([])
    await env.advance(1)
    await node.answer('queue_extend', { extended: true })
    await finish()
    await node.answer('queue_ack_many', { not_acknowledged: ['m'] })
    await env.advance(60_000)
    expect(node.of('queue_extend').map(({ kwargs }) => kwargs)).toMatchObject([
      { message_id: 'm', attempt: 2 },
    ])
    expect(node.of('queue_ack')).toEqual([])
    expect(logged).toEqual([expect.stringContaining('handled after its visibility timeout')])
  })

  it.each<[string, unknown, number, boolean, string[]]>([
    ['a lost connection', LOST, 2, false, []],
    ['an error', new Error('disk'), 2, false, ['will retry: disk']],
    ['a restart of the only node with queues', UNKNOWN, 2, false, ['will retry']],
    ['a message that was taken back', { extended: false }, 1, true, []],
    ['a closed client', new ClientClosedError('closed'), 1, true, []],
  ])(
    'is extended again only if that can help, after %s',
    async (_, answer, calls, isAborted, lines) => {
      const { deliver, env, logged, node } = setUp()
      const message = await deliver()
      await env.advance(10_000)
      await node.answer('queue_extend', answer)
      await env.advance(10_000)
      expect([node.of('queue_extend').length, message.signal.aborted]).toEqual([calls, isAborted])
      expect(logged).toEqual(lines.map((line) => expect.stringContaining(line)))
    },
  )
})

describe('an acknowledgement that the queue does not count', () => {
  it.each([
    [LOST, 'it is unknown whether'],
    [UNKNOWN, 'handled after its visibility timeout'],
  ])('is explained after %s', async (error, line) => {
    const { deliver, finish, logged, node } = setUp()
    await deliver()
    await finish()
    await node.answer('queue_ack_many', error)
    await node.answer('queue_ack', { acknowledged: false })
    expect(logged).toEqual([expect.stringContaining(line)])
  })
})

it('names the frame in which a handler threw in its first rejection', async () => {
  const { deliver, finish, node } = setUp({ onError() {} })
  await deliver()
  await finish(new Error('bad'))
  expect(node.last('queue_nack').kwargs).toHaveProperty('frame')
})

describe('a job at its consumer', () => {
  it.each([
    ['queue_job_complete', 7],
    ['queue_job_fail', new Error('bad')],
  ])('sends its last 20 waiting reports in order before %s', async (fun, outcome) => {
    const { deliver, finish, node } = setUp()
    const job = await deliver(JOB)
    expect([job.results, job.headers]).toEqual([[4], { a: 'b' }])
    const texts = Array.from({ length: 22 }, (_, index) => `${index}`)
    for (const text of texts) job.reportProgress(text)
    await finish(outcome)
    for (let i = 0; i < 20; i++) await node.answer('queue_progress', {})
    expect(node.of(fun)).toEqual([])
    await node.answer('queue_progress', {})
    expect(node.of('queue_progress').map(({ kwargs }) => kwargs.progress)).toEqual([
      '0',
      ...texts.slice(2),
    ])
    expect(node.of(fun)).toHaveLength(1)
  })

  it.each([
    ['a lost connection', LOST],
    ['a refusal', UNKNOWN],
  ])('is returned without its error after %s', async (_name, refusal) => {
    const { deliver, finish, logged, node } = setUp({ onError() {} })
    for (let failures = 1; failures <= 2; failures++) {
      await deliver(JOB)
      await finish(new Error('bad'))
      await node.answer('queue_job_fail', refusal)
      expect(node.last('queue_nack').kwargs).not.toHaveProperty('error')
      await node.answer('queue_nack', {})
    }
    expect([node.of('queue_job_fail').length, node.of('queue_nack').length, logged]).toEqual([
      2,
      2,
      [],
    ])
  })

  it('logs a refused progress report, but not one that was lost', async () => {
    const { deliver, logged, node } = setUp()
    const job = await deliver(JOB)
    for (const error of [LOST, new ClientClosedError('closed'), new Error('long')]) {
      job.reportProgress('a')
      await node.answer('queue_progress', error)
    }
    expect(logged).toEqual(['warn: progress of message m of queue q was not stored: long'])
  })

  it.each([['{'], ['1']])('has no results if its header is %s', async (header) => {
    expect((await setUp().deliver({ headers: { [JOB_HEADER]: header } })).results).toEqual([])
  })

  it('becomes a dead letter if its result has more than 250,000 characters or is not JSON', async () => {
    const circular: unknown[] = []
    circular.push(circular)
    for (const [result, isKept] of [
      ['x'.repeat(249_998), true],
      ['x'.repeat(249_999), false],
      [circular, false],
    ]) {
      const { deliver, finish, node } = setUp()
      await deliver(JOB)
      await finish(result)
      expect(node.of('queue_job_complete')).toHaveLength(isKept ? 1 : 0)
      expect(node.of('queue_job_fail').map(({ kwargs }) => kwargs.requeue)).toEqual(
        isKept ? [] : [false],
      )
    }
  })

  it.each<[string, object, unknown, number]>([
    ['cancelled', {}, 7, 0],
    ['removed', { fair_key: 'k' }, 7, 1],
    ['cancelled', { order_key: 'k' }, new Error('aborted'), 1],
    ['removed', {}, new Error('aborted'), 0],
  ])(
    'is aborted when it is %s, and then only frees its key (%j, %s)',
    async (state, key, outcome, nacks) => {
      const { deliver, finish, logged, node } = setUp()
      const { signal } = await deliver({ ...JOB, ...key })
      await node.answer('queue_job_status', [{ job_id: 'm', state }])
      expect(signal.reason).toMatchObject({ code: `job_${state}` })
      await finish(outcome)
      expect([node.of('queue_nack').length, node.of('queue_job_complete'), logged]).toEqual([
        nacks,
        [],
        [],
      ])
    },
  )

  it('is no longer watched once its handler has returned, and logs a dropped result', async () => {
    const { consumer, deliver, finish, logged, node } = setUp()
    const { signal } = await deliver(JOB)
    const stopped = watch(consumer.stop())
    await finish(7)
    await node.answer('queue_job_status', [{ job_id: 'm', state: 'cancelled' }])
    expect([signal.aborted, stopped]).toStrictEqual([false, {}])
    await node.answer('queue_job_complete', { acknowledged: false })
    expect(logged).toEqual([
      expect.stringMatching(/^info: the result of job m of queue q is dropped/),
    ])
    expect(stopped).toStrictEqual({ value: undefined })
  })
})
