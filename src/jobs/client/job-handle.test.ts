import { describe, expect, it, vi } from 'vitest'
import { loggingEnv, scriptedCalls, watch } from '../../../test/support/scripted-client.ts'
import { CommandNotFoundError, TooManyPendingError } from '../../core/client/errors.ts'
import { RpcError } from '../../core/wire/browser.ts'
import { JOB_HEADER } from '../wire/browser.ts'
import { Jobs } from './jobs.ts'

const STATUS = 'queue_job_status'
const UNKNOWN = new CommandNotFoundError({ code: 1001, message: 'Command not found' })
const failure = (message: string) => new RpcError({ code: 1003, message })
const report = (state: string, more: object = {}) => ({
  job_id: 'j',
  state,
  version: 'v1',
  attempts: 1,
  error: null,
  result: null,
  progress: [],
  progress_count: 0,
  waits_for: [],
  ...more,
})

function setUp() {
  const { env, logged, steadyEnv } = loggingEnv()
  const node = scriptedCalls(env)
  const send = vi.fn(async () => 'sent')
  const jobs = new Jobs(steadyEnv, node.call, send, {})
  return { env, logged, node, send, jobs, job: jobs.submitted('q', 'j') }
}

describe('submitting a job', () => {
  it('sends its options and dependencies, and may be repeated only if it has an id', async () => {
    const { jobs, node } = setUp()
    const after = [{ queue: 'p', id: 'a' }]
    const id = jobs.submit('q', 1, { after, messageId: 'j', topic: 't', delaySeconds: 2 })
    await node.answer('queue_job_submit', { job_id: 'j', error_message: null })
    expect(await id).toBe('j')
    const refused = watch(jobs.submit('q', undefined, {}))
    await node.answer('queue_job_submit', { error_message: 'full' })
    expect(refused.error).toMatchObject({ code: 'operation_refused', message: 'full' })
    expect(node.calls.map(({ options }) => options)).toMatchObject([
      {
        idempotent: true,
        kwargs: {
          queue_name: 'q',
          payload: 1,
          topic: 't',
          job_id: 'j',
          options: { delay_seconds: 2 },
          after: [{ queue_name: 'p', job_id: 'a' }],
        },
      },
      { idempotent: false, kwargs: { payload: null, job_id: null, after: [] } },
    ])
  })

  it('sends a message with the job header in a transaction, where it cannot have dependencies', async () => {
    const { jobs, send } = setUp()
    const transaction = { query: async () => [] }
    expect(await jobs.submit('q', 1, { transaction, headers: { a: 'b' } })).toBe('sent')
    expect(send).toHaveBeenCalledWith('q', 1, {
      transaction,
      headers: { a: 'b', [JOB_HEADER]: '[]' },
    })
    await expect(
      jobs.submit('q', 1, { transaction, after: [{ queue: 'p', id: 'a' }] }),
    ).rejects.toThrow('either after or transaction')
  })

  it('refuses invalid job ids, and points out a missing await', async () => {
    const { jobs } = setUp()
    for (const [queue, id] of [
      ['', 'j'],
      [1, 'j'],
      ['q', 1],
      ['q', 'a b'],
      ['q', 'x'.repeat(129)],
    ])
      expect(() => jobs.handle(queue as string, id as string)).toThrow('needs the name of a queue')
    await expect(jobs.submit('q', 1, { after: [Promise.resolve() as never] })).rejects.toThrow(
      'await what submit returns',
    )
  })
})

describe('the result of a job', () => {
  it('arrives when the job has completed, after which nothing is polled', async () => {
    const { env, job, node } = setUp()
    const result = watch(job.result({ timeoutMs: 500 }))
    await node.answer(STATUS, [])
    await node.answer(STATUS, [report('running')])
    expect(result).toStrictEqual({})
    expect(node.last(STATUS).options).toMatchObject({
      timeoutMs: 35_000,
      idempotent: true,
      kwargs: { queue_name: 'q', job_ids: ['j'], wait_seconds: 20 },
    })
    expect(node.last(STATUS).kwargs.versions).toEqual({})
    await node.answer(STATUS, [report('completed', { result: 7 })])
    expect([result.value, node.calls.length, env.pendingTimers]).toEqual([7, 3, 0])
  })

  it.each([
    ['failed', 'job_failed'],
    ['cancelled', 'job_cancelled'],
    ['expired', 'job_expired'],
    ['removed', 'job_removed'],
    ['unknown', 'job_not_found'],
  ])('is an error with the reason if the job ends as %s', async (state, code) => {
    const { job, node } = setUp()
    const result = watch(job.result())
    await node.answer(STATUS, [report(state, { error: 'why' })])
    expect(result.error).toMatchObject({ code, queue: 'q', jobId: 'j', reason: 'why' })
  })

  it('is no longer awaited or polled after the timeout', async () => {
    const { env, job, node } = setUp()
    const result = watch(job.result({ timeoutMs: 500 }))
    await env.advance(499)
    expect(result).toStrictEqual({})
    await env.advance(1)
    expect(result.error).toMatchObject({ code: 'request_timeout' })
    await node.answer(STATUS, [report('running')])
    expect(node.calls).toHaveLength(1)
  })

  it.each([
    ['an unknown function', UNKNOWN],
    [
      'a Python node',
      new RpcError({ code: 1003, message: 'no jobs', explanation: { missing_function: STATUS } }),
    ],
  ])('fails on %s only if the job was never seen', async (_, error) => {
    const { job, jobs, node } = setUp()
    const [seen, unseen] = [watch(job.result()), watch(jobs.handle('q', 'k').result())]
    await node.answer(STATUS, error)
    expect(node.last(STATUS).kwargs.versions).toEqual({ k: '' })
    expect([seen, unseen]).toStrictEqual([{}, { error }])
  })

  it('is still awaited after passing failures, with one warning for each run of them', async () => {
    const { env, jobs, logged, node } = setUp()
    const result = watch(jobs.handle('q', 'j').result())
    const answers = [
      new TooManyPendingError('many'),
      failure('one'),
      failure('two'),
      [report('running')],
      UNKNOWN,
    ]
    for (const answer of answers) {
      await node.answer(STATUS, answer)
      await env.advance(30_000)
    }
    expect(result).toStrictEqual({})
    expect(logged).toEqual([
      expect.stringMatching(/^warn: jobs of queue q .*: one$/),
      expect.stringMatching(/: Command not found$/),
    ])
  })
})

describe('a job handle', () => {
  it('reports the status with the latest progress, and a result only once there is one', async () => {
    const { job, node } = setUp()
    const open = job.status()
    await node.answer(STATUS, [
      report('running', {
        progress: ['a', 'b', 'c'],
        waits_for: [{ job_id: 'a', queue_name: 'p' }],
      }),
    ])
    expect(await open).toEqual({
      state: 'running',
      attempts: 1,
      progress: 'c',
      waitsFor: [{ queue: 'p', id: 'a' }],
    })
    expect(node.last(STATUS).options).toEqual({
      idempotent: true,
      kwargs: { queue_name: 'q', job_ids: ['j'] },
    })
    const done = job.status()
    await node.answer(STATUS, [report('completed', { result: 7 })])
    expect(await done).toMatchObject({ result: 7 })
  })

  it('yields each progress text once, also after the count has started over', async () => {
    const { job, node } = setUp()
    const texts: string[] = []
    const read = async () => {
      for await (const text of job.progress()) texts.push(text)
    }
    const reading = watch(read())
    for (const progress of [['a'], ['a'], ['a', 'b', 'c'], ['d']])
      await node.answer(STATUS, [report('running', { progress, progress_count: progress.length })])
    expect(node.last(STATUS).kwargs.versions).toEqual({ j: 'v1' })
    await node.answer(STATUS, [report('completed', { progress: ['d', 'e'], progress_count: 2 })])
    expect(texts).toEqual(['a', 'b', 'c', 'd', 'e'])
    expect(reading).toStrictEqual({ value: undefined })
  })

  it('ends the progress loop with the error of its poll, or when its signal aborts', async () => {
    const { job, node } = setUp()
    const error = new RpcError({ code: 403, message: 'forbidden' })
    const refused = watch(job.progress().next())
    await node.answer(STATUS, error)
    expect(refused).toEqual({ error })
    const stop = new AbortController()
    const aborted = watch(job.progress({ signal: stop.signal }).next())
    stop.abort(error)
    await node.answer(STATUS, [report('running')])
    const polls = node.calls.length
    await node.answer(STATUS, [report('running')])
    expect([aborted, node.calls.length]).toEqual([{ error }, polls])
  })

  it('cancels the job with a reason', async () => {
    const { job, node } = setUp()
    const cancelled = job.cancel('late')
    await node.answer('queue_job_cancel', { cancelled: true })
    expect(await cancelled).toBe(true)
    expect(node.last('queue_job_cancel').kwargs).toEqual({
      queue_name: 'q',
      job_id: 'j',
      reason: 'late',
    })
  })

  it('refuses invalid arguments', async () => {
    const { job } = setUp()
    const wrong = { timeout: 1 } as never
    for (const start of [
      () => job.cancel(1 as never),
      () => job.result(wrong),
      () => job.progress(wrong).next(),
    ])
      await expect(start()).rejects.toMatchObject({ code: 'invalid_option' })
  })
})
