/**
 * Tests jobs in virtual time, on nodes that are cut off, have queues of the same name, or run for a
 * long time.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import {
  type Job,
  JobNotFoundError,
  type NodeQueues,
  type SettingsInput,
} from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { failureOf, hangingHandler } from './jobs.ts'

async function setUp(nodes: number, more: SettingsInput = {}, monitored = false) {
  const settings: SettingsInput = { gossipInterval: 0.5, enableDefaultQueue: true, ...more }
  const fabric = await createTestFabric({ nodes, seed: 1, settings, monitored })
  onTestFinished(() => fabric.close())
  const converge = async () =>
    expect(await fabric.until(() => fabric.converged(), 60_000)).toBe(true)
  await converge()
  async function cut(): Promise<void> {
    fabric.partition([0], [1])
    const isCut = () => [0, 1].every((index) => fabric.node(index).listPeers().length === 0)
    expect(await fabric.until(isCut, 60_000)).toBe(true)
  }
  const queues = (index: number) => fabric.node(index).queues as NodeQueues
  const settle = <T>(promise: Promise<T>) => fabric.settle(promise)
  return { converge, cut, fabric, node: (index: number) => fabric.node(index), queues, settle }
}

describe('a job in a fabric', () => {
  it('is found on every node when each node has a queue of the same name', async () => {
    const { fabric, converge, node, settle } = await setUp(2)
    for (const index of [0, 1]) await addQueue(fabric.node(index), 'local')
    await converge()
    for (const messageId of ['a', 'b']) await settle(node(1).submit('local', 1, { messageId }))
    expect(await settle(node(0).job('local', 'b').status())).toMatchObject({ state: 'waiting' })
    expect(await settle(node(0).job('local', 'b').cancel())).toBe(true)
    const result = node(0).job('local', 'a').result()
    expect(await settle(node(0).job('local', 'typo').status())).toMatchObject({ state: 'unknown' })
    node(1).consume('local', () => 'at node 1')
    expect(await settle(result)).toBe('at node 1')
  })

  it("gets the error of its queue's node if the queue has just been deleted there", async () => {
    const { converge, node, settle } = await setUp(2)
    await addQueue(node(1), 'jobs')
    await converge()
    const job = await settle(node(0).submit('jobs', 1))
    const [status] = await settle(
      Promise.allSettled([job.status(), node(1).anywhere.queues.remove('jobs')]),
    )
    expect(status).toMatchObject({ reason: { details: { error_type: 'QueueNotFoundError' } } })
  })

  it('keeps its outcome, waiters and dependencies when its queue is merged', async () => {
    const { cut, fabric, node, queues, settle } = await setUp(2)
    await cut()
    await fabric.call(0, 'queue_create', 'jobs')
    await fabric.advance(1_000)
    await fabric.call(1, 'queue_create', 'jobs')
    const ended = await settle(node(1).submit('jobs', 0))
    await settle(ended.cancel('early'))
    const first = await settle(node(1).submit('jobs', 1))
    const second = await settle(node(1).submit('jobs', 2, { after: [first] }))
    const result = second.result()
    fabric.heal()
    expect(await fabric.until(() => queues(1).list().length === 0, 60_000)).toBe(true)
    node(0).consume('jobs', ({ payload, results }) => [payload, results])
    expect(await settle(result)).toEqual([2, [[1, []]]])
    expect(await settle(failureOf(ended))).toMatchObject({ reason: 'early' })
  })

  it('stays blocked without raising an alert, even while the node of its dependency is cut off', async () => {
    const { converge, cut, fabric, node, settle } = await setUp(2, {}, true)
    await addQueue(fabric.node(0), 'parts')
    await addQueue(fabric.node(1), 'sums')
    await converge()
    const work = Promise.withResolvers<string>()
    const part = await settle(node(0).submit('parts', 1, { delaySeconds: 90 }))
    const sum = await settle(node(0).submit('sums', 2, { after: [part] }))
    node(0).consume('parts', () => work.promise)
    await fabric.advance(80_000)
    expect([...fabric.problems(0), ...fabric.problems(1)]).toEqual([])
    expect(node(1).explain.queue('sums')).toMatchObject({
      reason: expect.stringContaining(`jobs: 1 (${sum.id} by job ${part.id} of queue parts)`),
    })
    const result = sum.result()
    await cut()
    work.resolve('part')
    await fabric.advance(30_000)
    fabric.heal()
    node(1).consume('sums', ({ results }) => results)
    expect(await settle(result)).toEqual(['part'])
  })

  it('is reported as removed to its waiter and its handler when its queue is deleted', async () => {
    const { fabric, node, settle } = await setUp(1)
    await addQueue(fabric.node(0), 'jobs')
    const { aborted, begun, handle } = hangingHandler()
    node(0).consume('jobs', handle, { onError() {} })
    const failure = failureOf(await settle(node(0).submit('jobs', 1)))
    await settle(begun)
    await fabric.advance(10)
    await fabric.settle(fabric.node(0).anywhere.queues.remove('jobs'))
    const removed = { code: 'job_removed', reason: 'its queue was deleted' }
    expect(await settle(Promise.all([failure, aborted]))).toMatchObject([removed, removed])
  })

  it('keeps its outcome for a limited time, or until newer outcomes need the room', async () => {
    const settings = { jobOutcomeSeconds: 20, jobOutcomesMax: 2, queuePreset: 'standard' } as const
    const { fabric, node, queues, settle } = await setUp(1, settings)
    const submit = (n: number) => settle(node(0).submit('new', n))
    const jobs = [await submit(1), await submit(2), await submit(3)]
    node(0).consume('new', ({ payload }) => payload)
    expect(await settle(Promise.all(jobs.map((job) => job.result())))).toEqual([1, 2, 3])
    const outcomes = () => settle(Promise.all(jobs.map(failureOf)))
    expect(await outcomes()).toEqual([expect.any(JobNotFoundError), { result: 2 }, { result: 3 }])
    await fabric.advance(30_000)
    expect(await outcomes()).toEqual(jobs.map(() => expect.any(JobNotFoundError)))
    expect(queues(0).snapshot().queues).toMatchObject([{ job_outcomes_dropped: 1 }])
  })

  it.for([
    { settings: {}, isReadAtOnce: false, kept: 200 },
    { settings: {}, isReadAtOnce: true, kept: 159 },
    { settings: { jobUnreadCharactersMax: 36_000_000 }, isReadAtOnce: false, kept: 179 },
  ])(
    'keeps $kept of 200 large results in memory with $settings (read at once: $isReadAtOnce)',
    async ({ isReadAtOnce, kept, settings }) => {
      const { fabric, node, settle } = await setUp(1, settings)
      await addQueue(fabric.node(0), 'pictures')
      node(0).consume('pictures', () => 'x'.repeat(200_000))
      const jobs: Job[] = []
      for (let n = 0; n < 200; n++) {
        const job = await settle(node(0).submit('pictures', n))
        if (isReadAtOnce) await settle(job.result())
        jobs.push(job)
      }
      await fabric.advance(30_000)

      const failures: unknown[] = []
      for (const job of jobs) await settle(job.result()).catch((error) => failures.push(error))
      expect(failures).toHaveLength(200 - kept)
      for (const failure of failures) expect(String(failure)).toContain('job_unread_characters_max')
    },
  )

  it('stays blocked while its queue is full, and is released when there is room', async () => {
    const { fabric, node, settle } = await setUp(1)
    await addQueue(fabric.node(0), 'parts')
    await addQueue(fabric.node(0), 'sums', { maxSize: 1 })
    node(0).consume('parts', () => 'part')
    await settle(node(0).send('sums', 'in the way'))
    const after = [await settle(node(0).submit('parts', 1))]
    const sum = await settle(node(0).submit('sums', 2, { after }))
    await expect(settle(node(0).submit('sums', 3, { after }))).rejects.toThrow('maximum capacity')
    await fabric.advance(5_000)
    expect(await settle(sum.status())).toMatchObject({ state: 'blocked' })
    node(0).consume('sums', ({ results }) => results)
    expect(await settle(sum.result())).toEqual(['part'])
  })
})
