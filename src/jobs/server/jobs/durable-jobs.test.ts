/** Jobs of a durable queue whose node is killed. */

import { describe, expect, it } from 'vitest'
import { createQueue } from '../../../../test/support/queues.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { RawJson } from '../../../core/wire/index.ts'
import { createMemoryData, openMemoryStorage } from '../../storage/index.ts'
import { isOpenJob, JOB_HEADER, type QueueConfig, RUN_TIMEOUT_HEADER } from '../../wire/index.ts'
import { QUEUES_PRESETS } from '../front/config.ts'
import type { JobEntry } from '../front/jobs/job-entries.ts'
import { jobOptions } from '../front/jobs/job-store.ts'
import { JobDependencies } from './job-dependencies.ts'
import { JobHolds } from './job-holds.ts'

const ONE = new RawJson('1')
const after = [{ queue_name: 'q', job_id: 'a' }]
const blocked = { repeatKey: 'k', topic: 'q', payload: '1', options: {}, after }

async function afterTicks(count: number): Promise<void> {
  for (let tick = 0; tick < count; tick++) await Promise.resolve()
}

/**
 * A run of a node with one queue.
 * @param writesLeft the storage loses all writes after so many, as if the node had been killed
 */
function start(data = createMemoryData(), writesLeft = Number.POSITIVE_INFINITY, more = {}) {
  const env = createVirtualEnv({ seed: 1 })
  let left = writesLeft
  const storage = openMemoryStorage(data, ([, method]) => {
    if ((method === 'add' || method === 'change') && --left < 0) throw new Error('killed')
  })
  storage.now.queues.define('q', '{}')
  const [{ messages = 0 } = {}] = storage.now.queues.queues()
  const place = { storage, messages, nowMs: () => env.clock.wall() * 1000 }
  const config: QueueConfig = { ...QUEUES_PRESETS.reliable.queue, ...more }
  const queue = createQueue({ env, name: 'q', config, place })
  new JobDependencies(env, new JobHolds(env, { repeatsReleases: true, async setHolds() {} }), {
    isDivided: () => false,
    resume: async () => {},
    async awaitJobs(_name, ids) {
      await new Promise<void>((resolve) => env.timers.after(10, resolve))
      return (await queue.jobs.reports(ids)).filter(({ state }) => !isOpenJob(state))
    },
  }).add(queue)
  const submit = (id: string, options = {}) =>
    queue.sendDurably('q', ONE, 'at_least_once', jobOptions(options), id)
  /** Completes each job with the results that it got, for a second. */
  async function work(onCompleted: (id: string) => void): Promise<void> {
    for (let round = 0; round < 10; round++) {
      await env.advance(100)
      for (const { message_id: id, options } of await queue.receive({ subscriberId: 'c' })) {
        await queue.jobs.complete(id, 'c', undefined, `${options.headers[JOB_HEADER]}`)
        onCompleted(id)
      }
    }
  }
  const states = async (...ids: string[]) =>
    (await queue.jobs.reports(ids)).map(({ result, state }) => result?.text ?? state)
  const allowWrites = (count: number) => (left = count)
  return { allowWrites, data, env, isKilled: () => left < 0, queue, states, submit, work }
}

describe('jobs of a durable queue', () => {
  it('are stored together or not at all, also if they have to wait for admission', async () => {
    for (const writes of [3, 4, 5]) {
      const { data, queue } = start(undefined, writes, { max_size: 2 })
      const job = (id: string) => ({ topic: 'q', payload: ONE, options: jobOptions({}), id })
      const storage = openMemoryStorage(data)
      // The third send waits for the fate of the first two, and the group waits behind it.
      const earlier = ['x', 'y', 'z'].map((id) => queue.enqueue(job(id)))
      const group = queue.enqueueTogether([job('a'), job('b')])
      queue.reconfigure({ ...queue.config, max_size: 9 })
      const [answers] = await Promise.all([group, ...earlier])
      const stored = storage.now.jobs.readJobs('q', ['a', 'b'])
      const confirmed = answers.filter(({ success }) => success)
      expect([stored.length, confirmed.length]).toEqual(writes < 5 ? [0, 0] : [2, 2])
    }
  })

  it('are all refused if only some of them fit when their turn comes', async () => {
    const { data, queue } = start(undefined, undefined, { max_size: 2 })
    const job = (id: string) => ({ topic: 'q', payload: ONE, options: jobOptions({}), id })
    const earlier = ['x', 'y', 'z'].map((id) => queue.enqueue(job(id)))
    const group = queue.enqueueTogether([job('a'), job('b')])
    queue.reconfigure({ ...queue.config, max_size: 4 })
    const [answers] = await Promise.all([group, ...earlier])
    expect(answers).toMatchObject([{ error_code: 'queue_full' }, { error_code: 'queue_full' }])
    expect(openMemoryStorage(data).now.jobs.readJobs('q', ['a', 'b'])).toEqual([])
    const repeated = await queue.enqueueTogether([job('x'), job('a'), job('a'), job('y')])
    expect(repeated.map(({ success }) => success)).toEqual([true, true, true, true])
  })

  it('all complete, and none again that was answered, at whichever write the node is killed', async () => {
    let writes = 0
    for (let isKilled = true; isKilled; writes++) {
      const first = start(undefined, writes)
      const answered: string[] = []
      async function live(): Promise<void> {
        if (!(await first.submit('a')).success) return
        await first.queue.jobs.block('b', blocked)
        answered.push('b submitted')
        await first.work((id) => answered.push(id))
      }
      await live().catch(() => {})
      isKilled = first.isKilled()
      if (!answered.includes('b submitted')) continue
      const second = start(first.data)
      await second.work((id) => answered.push(id))
      expect(answered, `killed after ${writes} writes`).toEqual(['b submitted', 'a', 'b'])
      expect(await second.states('a', 'b')).toEqual(['[]', '[[]]'])
    }
    expect(writes).toBeGreaterThan(6)
  })

  it.each(['stops', 'is killed'])(
    'are known at once after a restart, if their node %s right after storing the message',
    async (how) => {
      const first = start(undefined, how === 'stops' ? undefined : 1)
      const submitted = first.submit('a', { headers: { [RUN_TIMEOUT_HEADER]: '5000' } })
      if (how === 'stops') first.queue.close()
      expect((await submitted).success).toBe(true)
      const { env, queue } = start(first.data)
      const deadline = queue.jobs.summary().next_wake_at
      const signal = { key: 'go', name: 'go', value: 'null' }
      const signalled = await queue.jobs.signals.add('a', signal, 'sender')
      expect(signalled).toEqual({ outcome: 'stored', state: 'waiting' })
      expect(deadline).toBe(env.clock.wall() + 5)
    },
  )

  it('report no outcome and keep no blocked job that the storage has refused', async () => {
    const { allowWrites, env, queue, states, submit } = start()
    await submit('a')
    await env.advance(0)
    allowWrites(0)
    await expect(queue.jobs.block('b', blocked)).rejects.toThrow()
    await expect(queue.jobs.cancel('a', 'no')).rejects.toThrow()
    await expect(states('a')).rejects.toThrow()
    allowWrites(Number.POSITIVE_INFINITY)
    await env.advance(1_000)
    expect(await states('a', 'b')).toEqual(['cancelled', 'unknown'])
  })

  it('keep their record when an earlier write that had failed is retried', async () => {
    const { allowWrites, data, env, queue, states, submit } = start(undefined, 0)
    // The job is removed again, and that removal fails too.
    await expect(queue.jobs.block('b', blocked)).rejects.toThrow()
    await env.advance(0)
    allowWrites(Number.POSITIVE_INFINITY)
    // A submission must not overtake that removal, so it is refused until the retry.
    expect(await submit('b')).toMatchObject({ success: false, error_code: 'storage_failed' })
    await env.advance(1_000)
    expect(await submit('b')).toMatchObject({ success: true })
    await env.advance(2_000)
    expect((await queue.jobs.stored('b'))?.state).toBe('waiting')
    await queue.jobs.cancel('b', 'no')
    await env.advance(1_000)
    expect([await states('b'), await start(data).states('b')]).toEqual([
      ['cancelled'],
      ['cancelled'],
    ])
  })

  it('are counted right if an outcome arrives at any moment of a submission of its id', async () => {
    const sinceMs = start().env.clock.wall() * 1000
    for (let lead = -40; lead <= 40; lead++) {
      const { queue, states, submit } = start()
      await Promise.all([
        afterTicks(lead).then(() => submit('a')),
        afterTicks(-lead).then(() =>
          queue.moves.takeOverJobs([['a', { state: 'cancelled', sinceMs }]], 'source'),
        ),
      ])
      const [state] = await states('a')
      expect(queue.statistics().current_queue_size, `${lead}`).toBe(Number(state === 'waiting'))
    }
  })

  it('are taken over from the keys of a file from before the table of jobs', async () => {
    const { data, env } = start()
    const sinceMs = env.clock.wall() * 1000 + 0.5
    const { keys } = openMemoryStorage(data).now
    const put = (id: string, record: object) =>
      keys.put('queue.jobs', `q\n${id}`, JSON.stringify({ sinceMs, ...record }), null)
    put('done', { state: 'completed', attempts: 1, result: '5' })
    put('b', { state: 'blocked', blocked: { ...blocked, results: { 0: '7' } } })
    const { states, work } = start(data)
    await work(() => {})
    expect(await states('done', 'b')).toEqual(['5', '[7]'])
    expect(keys.list('queue.jobs', '', 0)).toEqual([])
  })

  it('hand out a failure again until it is handled, also after a restart', async () => {
    const first = start()
    await first.submit('a')
    await first.queue.receive({ subscriberId: 'c' })
    await first.queue.durably.reject('a', 'c', { requeue: false })
    const { jobs } = first.queue
    expect([await jobs.leaseFailure(), await jobs.leaseFailure()]).toEqual(['a', undefined])
    await first.env.advance(30_000)
    expect(await jobs.leaseFailure()).toBe('a')
    const second = start(first.data).queue.jobs
    expect(await second.leaseFailure()).toBe('a')
    await second.settleFailure('a', (await second.stored('a'))?.sinceMs ?? 0, 'handled')
    expect(await start(first.data).queue.jobs.leaseFailure()).toBeUndefined()
  })

  it('are pruned by the options of their queue', async () => {
    const limits = { keep_jobs_max: 1, keep_jobs_seconds: 60 }
    const { env, states, submit, work } = start(undefined, undefined, limits)
    for (const id of ['a', 'b']) await submit(id)
    await work(() => {})
    await env.advance(10_000)
    expect(await states('a', 'b')).toEqual(['unknown', '[]'])
    await env.advance(60_000)
    expect(await states('b')).toEqual(['unknown'])
  })

  it('stay cancelled when their queue is merged with one that has the same ids', async () => {
    const [older, younger] = [start(), start()]
    await older.submit('a')
    await younger.submit('a')
    await younger.queue.jobs.cancel('a', 'no')
    for await (const entry of younger.queue.moves.endedJobs(10_000))
      await older.queue.moves.takeOverJobs(JSON.parse(JSON.stringify([entry])), 'source')
    expect(await older.states('a')).toEqual(['cancelled'])
    expect(await older.queue.receive({ subscriberId: 'c' })).toEqual([])
  })

  it('keep their signals if another one is sent at any moment of their arrival', async () => {
    const signal = (name: string) => ({ key: name, name, value: 'null' })
    const younger = start().queue
    await younger.jobs.block('b', blocked)
    await younger.jobs.signals.add('b', signal('first'), 'sender')
    const entries: JobEntry[] = []
    for await (const entry of younger.moves.remainingJobs(10_000)) entries.push(entry)
    const outcomes = new Set<string>()
    for (let lead = -40; lead <= 40; lead++) {
      const { jobs, moves } = start().queue
      const [{ outcome }] = await Promise.all([
        afterTicks(lead).then(() => jobs.signals.add('b', signal('second'), 'sender')),
        afterTicks(-lead).then(() => moves.takeOverJobs(entries, 'source')),
      ])
      outcomes.add(outcome)
      const { signals } = await jobs.steps.history('b', 0, 0)
      const names = signals.map((text) => JSON.parse(text).name)
      expect(names).toEqual(outcome === 'stored' ? ['first', 'second'] : ['first'])
    }
    expect(outcomes).toEqual(new Set(['stored', 'refused']))
  })

  it('are cancelled, purged and expire while their messages are in the store only', async () => {
    const first = start()
    for (const id of ['cancelled', 'purged']) await first.submit(id, { delay_seconds: 600 })
    await first.submit('expired')
    await first.env.advance(0)
    const { data, env, queue, states } = start(first.data, undefined, { message_ttl_seconds: 5 })
    expect(await queue.jobs.cancel('cancelled', 'no')).toBe(true)
    expect(queue.statistics().current_queue_size).toBe(2)
    const purging = start(structuredClone(data))
    await purging.queue.purge()
    expect(await purging.states('cancelled', 'purged')).toEqual(['cancelled', 'removed'])
    await env.advance(6_000)
    expect(await states('cancelled', 'expired')).toEqual(['cancelled', 'expired'])
  })
})
