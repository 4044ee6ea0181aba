/**
 * A queue that leaves may send the outcome of a job more than once, and may stay after it has sent
 * it. These tests check, in virtual time, that no copy of an outcome undoes a later retry.
 */
import { describe, expect, it, vi } from 'vitest'
import type { MessageTransfer } from '../../../src/jobs/server/front/message-transfer.ts'
import { sampleOf } from '../../support/sampled.ts'
import { divided, QUEUE, type World } from './divided-queues.ts'

/** The job `slow` keeps the merge of node 1's queue from ending, and `x` ends during that merge. */
async function setUp(
  ending: 'cancelled' | 'failed',
  beforeMerge?: (world: World) => unknown,
  seed?: number,
) {
  const world = await divided(2, seed)
  const { copyAt, fabric, job, leaves, merged, queue, running, stateAt } = world
  const [slow, x] = [await running(1, 'slow'), await running(1, 'x')]
  await beforeMerge?.(world)
  fabric.heal()
  await leaves(1)
  await fabric.advance(1_000)
  if (ending === 'cancelled') await fabric.settle(job(1).cancel())
  x.reject(new Error('no paper'))
  await fabric.advance(5_000)
  expect((await copyAt(0))?.state).toBe(ending)

  /** Resolves with the state of the job, and the number of its dead letters, after the merge. */
  async function afterMerge() {
    slow.resolve()
    await merged(1)
    await fabric.advance(5_000)
    const letters = await queue(0)?.durably.deadLetters()
    return [await stateAt(0), letters?.filter(({ message }) => message.message_id === 'x').length]
  }
  return { ...world, afterMerge }
}

describe.each(['cancelled', 'failed'] as const)('a %s job of a queue that is merged', (ending) => {
  it.each(sampleOf([0, 1]))(
    'can be retried and cancelled through node %i meanwhile',
    async (index) => {
      const { afterMerge, fabric, job, stateAt } = await setUp(ending)
      expect(await fabric.settle(job(index).retry())).toBe(true)
      expect([await stateAt(0), await stateAt(1)]).toEqual(['waiting', 'waiting'])
      expect(await fabric.settle(job(index).cancel())).toBe(true)
      expect(await afterMerge()).toEqual(['cancelled', 0])
    },
  )

  it('is not reported from the leaving queue while the node that has retried it is down', async () => {
    const { fabric, job, stateAt } = await setUp(ending)
    expect(await fabric.settle(job(1).retry())).toBe(true)
    fabric.crash(0)
    await fabric.advance(1_000)
    await expect(stateAt(1)).rejects.toThrow('ws://n0')
    await fabric.start(0)
    await fabric.advance(10_000)
    expect(await stateAt(1)).toBe('waiting')
  })

  it('stays retried if the leaving node returns and sends its outcome again', async () => {
    const { afterMerge, fabric, job } = await setUp(ending)
    fabric.crash(1)
    await fabric.advance(300_000)
    expect(await fabric.settle(job(0).retry())).toBe(true)
    await fabric.start(1)
    expect(await afterMerge()).toEqual(['waiting', 0])
  })

  it.each(sampleOf([0, 1]))(
    'is waiting on both nodes after node %i has retried it alone',
    async (index) => {
      const { afterMerge, fabric, job, leaves, stateAt } = await setUp(ending)
      fabric.partition([0], [1])
      await fabric.advance(300_000)
      expect(await fabric.settle(job(index).retry())).toBe(true)
      fabric.heal()
      await leaves(1)
      await fabric.advance(5_000)
      expect([await stateAt(0), await stateAt(1)]).toEqual(['waiting', 'waiting'])
      expect(await afterMerge()).toEqual(['waiting', 0])
    },
  )

  it('keeps its new run if the leaving node returns and sends the old outcome again', async () => {
    const { afterMerge, copyAt, fabric } = await setUp(ending)
    fabric.crash(1)
    await fabric.advance(300_000)
    const { workflows } = fabric.node(0)
    const run = await fabric.settle(
      workflows.startOrSignal('print', 'x', { id: 'x', signal: 'go', value: null }),
    )
    expect(run.isNew).toBe(true)
    await fabric.start(1)
    expect(await afterMerge()).toEqual(['waiting', 0])
    expect((await copyAt(0))?.attemptLog).toEqual([])
  })

  it('stays retried if its queue gave the merge up, and is merged later', async () => {
    const { afterMerge, fabric, job } = await setUp(ending)
    fabric.crash(0)
    await fabric.advance(300_000)
    expect(await fabric.settle(job(1).retry())).toBe(true)
    await fabric.start(0)
    expect(await afterMerge()).toEqual(['waiting', 0])
  })
})

it('a job that is redriven during a merge is waiting, whichever node is asked', async () => {
  const { afterMerge, fabric, stateAt } = await setUp('failed')
  await fabric.call(0, 'queue_redrive', QUEUE)
  expect([await stateAt(0), await stateAt(1)]).toEqual(['waiting', 'waiting'])
  expect(await afterMerge()).toEqual(['waiting', 0])
})

describe('a retried job', () => {
  it('is waiting if the leaving node describes no copies', async () => {
    const { fabric, job, queue, stateAt } = await setUp('failed')
    vi.spyOn(queue(1)?.moves as MessageTransfer, 'copiesOf').mockResolvedValue([])
    expect(await fabric.settle(job(0).retry())).toBe(true)
    expect(await stateAt(0)).toBe('waiting')
  })

  it('is not reported from its stale copy if the reply with the other one is too large', async () => {
    const ids = ['large', 'larger']
    const { fabric, job } = await setUp('failed', async ({ fabric }) => {
      for (const id of ids) await fabric.settle(fabric.node(0).submit(QUEUE, id, { messageId: id }))
      const consumer = fabric.node(0).consume(QUEUE, () => 'r'.repeat(3_000))
      await fabric.advance(2_000)
      await fabric.settle(consumer.stop())
    })
    await fabric.settle(job(0).retry())
    const kwargs = { queue_name: QUEUE, job_ids: [...ids, 'x'], max_bytes: 6_000, wait_seconds: 5 }
    const reports = await fabric.settle(fabric.node(0).callWith({ kwargs }, 'queue_job_status'))
    expect(reports).toMatchObject([{ job_id: 'large', state: 'completed' }])
  })

  it('gets no dead letter that was still on its way', async () => {
    const { afterMerge, fabric, job } = await setUp('failed', ({ fabric, queue }) => {
      const moves = queue(0)?.moves as MessageTransfer
      const takeOverJobs = moves.takeOverJobs.bind(moves)
      const spy = vi.spyOn(moves, 'takeOverJobs').mockImplementation(async (entries, source) => {
        await takeOverJobs(entries, source)
        if (entries.length === 0) return
        fabric.partition([0], [1])
        spy.mockRestore()
      })
    })
    await fabric.advance(300_000)
    expect(await fabric.settle(job(0).retry())).toBe(true)
    fabric.heal()
    expect(await afterMerge()).toEqual(['waiting', 0])
  })

  // The seed decides whether the two copies are cancelled in the same millisecond.
  it.each(sampleOf([1, 4, 6]))(
    'keeps its id if a handler of the cancelled copy still runs in the other queue (seed %i)',
    async (seed) => {
      let copy: PromiseWithResolvers<void> | undefined
      const { afterMerge, fabric, job, leaves, logged } = await setUp(
        'cancelled',
        async ({ running }) => {
          copy = await running(0, 'x')
        },
        seed,
      )
      fabric.partition([0], [1])
      await fabric.advance(300_000)
      expect(await fabric.settle(job(1).retry())).toBe(true)
      fabric.heal()
      await leaves(1)
      logged.length = 0
      await fabric.advance(300_000)
      expect(logged.filter((line) => line.includes('is unreachable'))).toEqual([])
      copy?.resolve()
      expect(await afterMerge()).toEqual(['waiting', 0])
      fabric.node(0).consume(QUEUE, () => 'printed')
      await fabric.advance(5_000)
      expect((await fabric.settle(job(0).status())).result).toBe('printed')
    },
  )

  it('is not cancelled by the old outcome if that comes through a third queue', async () => {
    const { copyAt, fabric, job, leaves, merged, queue, running, stateAt } = await divided(4)
    // Node 0 only introduces the others to each other.
    await fabric.call(0, 'queue_delete', QUEUE)
    expect(queue(0)).toBeUndefined()
    const [slow, x] = [await running(3, 'slow'), await running(3, 'x')]
    await fabric.settle(job(3).cancel())
    x.resolve()
    fabric.heal()
    fabric.partition([0, 1, 3], [2])
    await leaves(3)
    await fabric.advance(5_000)
    fabric.heal()
    fabric.partition([1], [0, 2, 3])
    await fabric.advance(300_000)
    expect(await fabric.settle(job(1).retry())).toBe(true)
    slow.resolve()
    await merged(3)
    expect((await copyAt(2))?.state).toBe('cancelled')
    fabric.heal()
    await merged(2)
    expect(await stateAt(1)).toBe('waiting')
  })
})

it('a job from an earlier merge can be retried while another queue is merged', async () => {
  const { fabric, job, leaves, merged, running } = await divided(3)
  await fabric.settle(fabric.node(1).submit(QUEUE, 'x', { messageId: 'x' }))
  await fabric.settle(job(1).cancel())
  await running(2, 'slow')
  fabric.heal()
  fabric.partition([0, 1], [2])
  await merged(1)
  fabric.heal()
  await leaves(2)
  await fabric.advance(5_000)
  expect(await fabric.settle(job(0).retry())).toBe(true)
})

it('a result outlasts an older copy of its job from the queue that had sent it', async () => {
  const { copyAt, fabric, queue } = await divided(1)
  const moves = queue(0)?.moves as MessageTransfer
  const sinceMs = fabric.env(0).clock.wall() * 1000
  await fabric.settle(moves.takeOverJobs([['x', { state: 'completed', sinceMs }]], 'claim'))
  const restored = { state: 'queued', sinceMs: sinceMs - 5_000, isStaged: true } as const
  await fabric.settle(moves.takeOverJobs([['x', restored]], 'claim'))
  expect((await copyAt(0))?.state).toBe('completed')
})
