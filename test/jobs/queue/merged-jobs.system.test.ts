/**
 * Checks, in virtual time, what becomes of jobs when a forced queue meets the queue it replaced.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'
import { all, rest } from '../output/events.ts'
import { mergeAtOnce } from './merge-at-once.ts'

/** Node 0 stores job `x` and stops. Node 1 then continues with a forced queue. */
async function setUp() {
  mergeAtOnce()
  const fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    disks: true,
    settings: {
      enableDefaultQueue: true,
      gossipInterval: 0.5,
      persistenceConfig: { mode: 'memory' },
    },
  })
  onTestFinished(() => fabric.close())
  await fabric.until(() => fabric.converged(), 60_000)
  const forced = fabric.node(1)
  await fabric.call(0, 'queue_create', 'pages')
  await fabric.call(1, 'queue_create', 'parts')
  await fabric.settle(forced.submit('pages', 'x', { messageId: 'x' }))
  await fabric.advance(1_000)
  await fabric.stop(0)
  await fabric.advance(60_000)
  const config = { max_retries: 1 }
  await fabric.settle(forced.callWith({ kwargs: { force: true, config } }, 'queue_create', 'pages'))
  const ran: unknown[] = []
  /** Starts node 0 with a consumer that asks at once. */
  async function comeBack() {
    await fabric.start(0)
    fabric.node(0).consume('pages', ({ payload }) => void ran.push(payload))
  }
  const merged = () => fabric.until(() => forced.queues?.get('pages') === undefined, 120_000)
  return { comeBack, fabric, forced, merged, ran }
}

describe('a job of a forced queue', () => {
  it.each(['completed', 'cancelled', 'failed'])(
    'stays %s, although the returning node delivers from its start',
    async (state) => {
      const { comeBack, fabric, forced, merged, ran } = await setUp()
      const job = await fabric.settle(forced.submit('pages', 'x', { messageId: 'x' }))
      if (state === 'cancelled') await fabric.settle(job.cancel())
      const handle = () => (state === 'failed' ? Promise.reject(new Error('no')) : 'first')
      const consumer = forced.consume('pages', handle, { retryDelaySeconds: 0, onError() {} })
      await fabric.advance(5_000)
      await fabric.settle(consumer.stop())
      const reported = await fabric.settle(job.status())
      await fabric.settle(forced.submit('pages', 'other'))
      await comeBack()
      expect(await merged()).toBe(true)
      await fabric.advance(1_000)
      expect([reported.state, ran]).toEqual([state, ['other']])
      expect(await fabric.settle(job.status())).toEqual(reported)
    },
  )

  it('does not run a second time if it completes during the merge', async () => {
    const { comeBack, fabric, forced, merged, ran } = await setUp()
    const job = await fabric.settle(forced.submit('pages', 'x', { messageId: 'x' }))
    const work = Promise.withResolvers<string>()
    forced.consume('pages', () => work.promise)
    await fabric.advance(1_000)
    await comeBack()
    await fabric.advance(60_000)
    work.resolve('first')
    expect(await merged()).toBe(true)
    expect([await fabric.settle(job.result()), ran]).toEqual(['first', []])
  })

  it.each(['before', 'during', 'after'])(
    'keeps its output and its reader if it completes %s the merge',
    async (when) => {
      const { fabric, forced, merged } = await setUp()
      const job = await fabric.settle(forced.submit('pages', 'y'))
      const failing = Promise.withResolvers<void>()
      const work = Promise.withResolvers<void>()
      let tries = 0
      forced.consume(
        'pages',
        async ({ output, payload }) => {
          if (payload !== 'y') return
          await output.write(++tries)
          if (tries === 1) return failing.promise
          if (when === 'during') await work.promise
          await output.write('end')
        },
        { retryDelaySeconds: when === 'after' ? 200 : 0, onError() {} },
      )
      const live = rest(job.output())
      await fabric.advance(1_000)
      failing.reject(new Error('broken'))
      await fabric.advance(5_000)
      await fabric.start(0)
      await fabric.advance(60_000)
      work.resolve()
      expect(await merged()).toBe(true)
      await fabric.advance(200_000)
      expect(await fabric.settle(live)).toEqual([1, '(rewind)', 2, 'end', '(completed)'])
      expect(await fabric.settle(all(job))).toEqual([2, 'end', '(completed)'])
    },
  )

  it('keeps the outcome of its dependency while it moves, and releases it afterwards', async () => {
    const { fabric, forced, merged } = await setUp()
    await fabric.settle(forced.declareQueue('parts', { keepJobsSeconds: 1 }))
    const part = await fabric.settle(forced.submit('parts', 1))
    const options = { after: [part], onDependencyFailure: 'wait' } as const
    const book = await fabric.settle(forced.submit('pages', 'book', options))
    await fabric.settle(part.cancel())
    await fabric.start(0)
    expect(await merged()).toBe(true)
    await fabric.advance(60_000)
    expect((await fabric.settle(part.status())).state).toBe('cancelled')
    await fabric.settle(book.cancel())
    await fabric.advance(15_000)
    expect((await fabric.settle(part.status())).state).toBe('unknown')
  })

  it('stays held for its waiter after it has moved', async () => {
    const { fabric, forced, merged } = await setUp()
    const page = await fabric.settle(forced.submit('pages', 'page'))
    const options = { after: [page], onDependencyFailure: 'wait' } as const
    const book = await fabric.settle(forced.submit('parts', 'book', options))
    await fabric.settle(page.cancel())
    await fabric.start(0)
    expect(await merged()).toBe(true)
    await fabric.settle(forced.declareQueue('pages', { keepJobsSeconds: 1 }))
    await fabric.advance(60_000)
    expect((await fabric.settle(page.status())).state).toBe('cancelled')
    await fabric.settle(book.cancel())
    await fabric.advance(15_000)
    expect((await fabric.settle(page.status())).state).toBe('unknown')
  })

  it('keeps its steps while it is suspended, and resumes on time', async () => {
    const { fabric, forced, merged } = await setUp()
    const job = await fabric.settle(forced.submit('pages', 'y', { messageId: 'y' }))
    const stepsAt = (index: number) => fabric.node(index).queues?.get('pages')?.jobs.steps
    const settle = <T>(work: Promise<T> | undefined) => fabric.settle(Promise.resolve(work))
    await fabric.call(1, 'queue_receive', 'pages')
    const claim = { id: 'y', consumer: 'client', attempt: 1 }
    await settle(stepsAt(1)?.append(claim, 0, '[]'))
    const { now = 0 } = (await settle(stepsAt(1)?.history('y', 0, 0))) ?? {}
    expect(await settle(stepsAt(1)?.suspend(claim, 0, now + 200))).toBe('suspended')
    await fabric.start(0)
    expect(await merged()).toBe(true)
    expect((await settle(stepsAt(0)?.history('y', 0, 0)))?.steps).toEqual(['[]'])
    forced.consume('pages', () => 'resumed')
    await fabric.advance(30_000)
    expect((await fabric.settle(job.status())).state).toBe('suspended')
    await fabric.advance(170_000)
    expect((await fabric.settle(job.status())).result).toBe('resumed')
  })

  it('keeps its attempts, relatives, dependency results and other parts while it waits', async () => {
    const { fabric, forced, merged } = await setUp()
    const large = 'r'.repeat(200_000)
    forced.consume('parts', () => large)
    const after = await fabric.settle(Promise.all([1, 2, 3].map((n) => forced.submit('parts', n))))
    const job = await fabric.settle(forced.submit('pages', 'y', { messageId: 'y', after }))
    const parent = await fabric.settle(forced.submit('pages', 'z', { after: [job] }))
    const fail = () => Promise.reject(new Error('no paper'))
    const consumer = forced.consume('pages', fail, { retryDelaySeconds: 200, onError() {} })
    await fabric.advance(5_000)
    await fabric.settle(consumer.stop())
    const jobsAt = (index: number) => fabric.node(index).queues?.get('pages')?.jobs
    const part = { name: 'note/1', value: '"kept"' }
    for (const { id } of [job, parent])
      await fabric.settle(Promise.resolve(jobsAt(1)?.addParts([{ id, ...part }])))
    const before = await fabric.settle(forced.jobs.details('pages', 'y'))
    await fabric.start(0)
    expect(await merged()).toBe(true)
    await fabric.restart(0)
    await fabric.advance(40_000)

    const { attempt_log, children, parents, submitted_at } = before ?? {}
    expect([attempt_log?.length, children?.length, parents?.length]).toEqual([1, 3, 1])
    const details = await fabric.settle(forced.jobs.details('pages', 'y'))
    expect(details).toMatchObject({
      state: 'waiting',
      attempt_log,
      children,
      parents,
      submitted_at,
    })
    for (const { id } of [job, parent])
      expect(await fabric.settle(Promise.resolve(jobsAt(0)?.parts(id, 'note/', '')))).toEqual([
        part,
      ])
    forced.consume('pages', async (message) =>
      (await message.dependencies()).map(({ result }) => result === large),
    )
    await fabric.advance(200_000)
    expect(await fabric.settle(job.result())).toEqual([true, true, true])
  })
})

describe('a restarted node with stored jobs', () => {
  it('delivers them after ten seconds if no other node returns, and at once the next time', async () => {
    const { comeBack, fabric, ran } = await setUp()
    await fabric.stop(1)
    await comeBack()
    await fabric.advance(11_000)
    expect(ran).toEqual(['x'])
    await fabric.settle(fabric.node(0).submit('pages', 'next', { delaySeconds: 1 }))
    await fabric.stop(0)
    await comeBack()
    await fabric.advance(2_000)
    expect(ran).toEqual(['x', 'next'])
  })
})

it('a restarted node remembers the queues that it knew before its first declaration', async () => {
  const settings = { persistenceConfig: { mode: 'memory' } } as const
  const fabric = await createTestFabric({ nodes: 2, seed: 1, disks: true, settings })
  onTestFinished(() => fabric.close())
  for (const index of [1, 0]) await fabric.settle(fabric.node(index).declareQueue('pages'))
  fabric.node(1).consume('pages', ({ output }) => output.write('a').then(() => 'done'))
  const { id } = await fabric.settle(fabric.node(1).submit('pages', null))
  await fabric.advance(10_000)
  fabric.crash(0)
  await fabric.advance(500)
  await fabric.start(0)
  await fabric.settle(fabric.node(0).declareQueue('pages'))
  const job = fabric.node(0).job('pages', id)
  expect(await fabric.settle(Promise.all([job.result(), all(job)]))).toEqual([
    'done',
    ['a', '(completed)'],
  ])
})
