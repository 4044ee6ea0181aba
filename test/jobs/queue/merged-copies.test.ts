/**
 * While two queues are merged, and after that was interrupted, both may have a copy of a job. These
 * tests check, in virtual time, that its signals and its failure hook are neither lost nor doubled.
 */
import { describe, expect, it, vi } from 'vitest'
import { type Job, NonRetryableError, type RunContext } from '../../../src/index.ts'
import type { MessageTransfer } from '../../../src/jobs/server/front/message-transfer.ts'
import { sampleOf } from '../../support/sampled.ts'
import { divided, QUEUE, type World } from './divided-queues.ts'

/** Calls `around` in place of each request that brings suspended jobs to node 0. */
function onSuspendedJobs({ queue }: World, around: (arrive: () => Promise<void>) => Promise<void>) {
  const moves = queue(0)?.moves as MessageTransfer
  const takeOverJobs = moves.takeOverJobs.bind(moves)
  return vi.spyOn(moves, 'takeOverJobs').mockImplementation((entries, source) => {
    const arrive = () => takeOverJobs(entries, source)
    const hasOne = entries.some(([, { isStaged, state }]) => state === 'suspended' && !isStaged)
    return hasOne ? around(arrive) : arrive()
  })
}

/** Starts a worker whose runs return the values of their signals, up to the value `end`. */
function collectSignals(
  { fabric }: World,
  index: number,
  maxOpenPerKey = 10,
  keepFailedRuns = true,
) {
  return fabric.node(index).workflow(
    'print',
    async (run) => {
      const values: unknown[] = []
      while (values.at(-1) !== 'end') values.push(await run.waitFor(`next ${values.length}`))
      return values
    },
    { queue: { maxOpenPerKey, keepFailedRuns } },
  )
}

describe('a merge that is interrupted', () => {
  const ids = ['a', 'b', 'c', 'd', 'e']
  /** Only a few of these fit in one request. */
  const LARGE = 'x'.repeat(60_000)

  const cases = ['suspended', 'woken', 'held'].flatMap((kind) =>
    [1, 2].map((batches) => ({ kind, batches })),
  )
  it.each(sampleOf(cases))(
    'loses no signal of a $kind run after $batches requests',
    async (given) => {
      const world = await divided(2)
      const { fabric, merged } = world
      const run = (index: number, id: string) => fabric.node(index).workflows.get('print', id)
      // A held run waits for the slot of an earlier one, so a signal does not change its state.
      const maxOpenPerKey = given.kind === 'held' ? 1 : ids.length
      const worker = collectSignals(world, 1, maxOpenPerKey)
      for (const id of ids)
        await fabric.settle(fabric.node(1).workflows.start('print', LARGE, { id, fairKey: 'k' }))
      await fabric.advance(5_000)
      if (given.kind === 'woken') await fabric.settle(worker.stop())

      let arrivals = 0
      onSuspendedJobs(world, async (arrive) => {
        await arrive()
        if (++arrivals !== given.batches) return
        // On its own, node 0 would give a slot to its copy of a held run, and so change it.
        if (given.kind === 'held') fabric.crash(0)
        else fabric.partition([0], [1])
      })
      fabric.heal()
      expect(await fabric.until(() => arrivals === given.batches, 4_000_000)).toBe(true)
      await fabric.advance(300_000)
      for (const id of ids)
        expect(await fabric.settle(run(1, id).signal('next 0', 'apart'))).toBe(true)
      await fabric.advance(5_000)

      if (given.kind === 'held') await fabric.start(0)
      else fabric.heal()
      await merged(1)
      if (given.kind === 'woken') collectSignals(world, 1, maxOpenPerKey)
      for (const id of ids) {
        await fabric.settle(run(0, id).signal('next 1', 'end'))
        expect(await fabric.settle(run(0, id).result({ timeoutMs: 60_000 }))).toEqual([
          'apart',
          'end',
        ])
      }
    },
  )

  it.each([
    { kind: 'suspended', isHeld: false },
    { kind: 'woken', isHeld: false },
    { kind: 'suspended', isHeld: true },
  ])('keeps the older copy of a run that both queues have changed: %o', async (given) => {
    const world = await divided(2)
    const { fabric, merged } = world
    const run = (index: number, id = 'x') => fabric.node(index).workflows.get('print', id)
    const start = (index: number, id: string) =>
      fabric.settle(fabric.node(index).workflows.start('print', null, { id, fairKey: 'k' }))
    // A queue that keeps failed runs would keep the other copy too, under another id.
    collectSignals(world, 0, 1, false)
    const worker = collectSignals(world, 1, 1, false)
    // In the older queue, `x` waits for the slot of `first`, so it resumes only after the merge.
    if (given.isHeld) for (const index of [0, 1]) await start(index, 'first')
    await start(1, 'x')
    await fabric.advance(5_000)
    const arrival = onSuspendedJobs(world, async (arrive) => {
      await arrive()
      fabric.partition([0], [1])
    })
    fabric.heal()
    await fabric.until(() => arrival.mock.calls.some(([entries]) => entries.length > 0), 4_000_000)
    await fabric.advance(300_000)
    arrival.mockRestore()
    if (given.kind === 'woken') await fabric.settle(worker.stop())
    if (given.isHeld) await fabric.settle(run(1, 'first').cancel('no', { force: true }))
    for (const index of [0, 1]) await fabric.settle(run(index).signal('next 0', index))
    await fabric.advance(5_000)
    fabric.heal()
    await merged(1)
    await fabric.settle(run(0).signal('next 1', 'end'))
    expect(await fabric.settle(run(0).result())).toEqual([0, 'end'])
    expect(world.logged.filter((line) => line.includes('job x of queue'))).toEqual([
      expect.stringContaining('the copy of the newer queue is discarded with its signals'),
    ])
  })

  it('fails no job that waits for a run which has reached the other queue', async () => {
    const world = await divided(2)
    const { fabric } = world
    const node = fabric.node(1)
    collectSignals(world, 1)
    await fabric.settle(node.declareQueue('mails'))
    const mails: Job[] = []
    for (const id of ids) {
      const run = await fabric.settle(node.workflows.start('print', LARGE, { id }))
      mails.push(await fabric.settle(node.submit('mails', id, { after: [run] })))
    }
    await fabric.advance(5_000)
    let arrivals = 0
    onSuspendedJobs(world, async (arrive) => {
      await arrive()
      if (++arrivals === 2) fabric.partition([0], [1])
    })
    fabric.heal()
    expect(await fabric.until(() => arrivals === 2, 4_000_000)).toBe(true)
    await fabric.advance(300_000)
    const statuses = await fabric.settle(Promise.all(mails.map((mail) => mail.status())))
    expect(statuses.map(({ state }) => state)).toEqual(ids.map(() => 'blocked'))
  })

  it('does not call a run unknown while the node that still has it restarts', async () => {
    const world = await divided(2)
    const { fabric, merged } = world
    collectSignals(world, 0)
    collectSignals(world, 1)
    await fabric.settle(fabric.node(1).workflows.start('print', null, { id: 'x' }))
    await fabric.advance(5_000)
    const arrival = onSuspendedJobs(world, () => Promise.reject(new Error('the disk is busy')))
    fabric.heal()
    await world.leaves(1)
    await fabric.advance(5_000)
    await fabric.stop(1)
    await fabric.advance(5_000)
    arrival.mockRestore()
    const run = fabric.node(0).workflows.get('print', 'x')
    expect(await world.stateAt(0)).toBe('waiting')
    const signalled = run.signal('next 0', 'end')
    await fabric.start(1)
    expect(await fabric.settle(signalled)).toBe(true)
    await merged(1)
    expect(await fabric.settle(run.result())).toEqual(['end'])
  })
})

describe('the merge of a queue', () => {
  it.each([
    ['after its job has moved', 20_000],
    ['before its job has moved', 500],
  ])('runs a failure hook once if that returns %s', async (_, restMs) => {
    const { fabric, leaves, merged, queue } = await divided(2)
    const hook = Promise.withResolvers<void>()
    const onFailed = vi.fn(() => hook.promise)
    const onError = vi.fn()
    for (const index of [0, 1])
      fabric
        .node(index)
        .consume(QUEUE, () => Promise.reject(new Error('no paper')), { onFailed, onError })
    await fabric.settle(fabric.node(1).submit(QUEUE, null))
    await fabric.advance(5_000)
    onError.mockClear()
    const moves = queue(0)?.moves as MessageTransfer
    vi.spyOn(moves, 'takeOverJobs')
      .mockRejectedValueOnce(new Error('the disk is busy'))
      .mockRejectedValueOnce(new Error('the disk is busy'))
    fabric.heal()
    await leaves(1)
    await fabric.advance(restMs)
    hook.resolve()
    await merged(1)
    await fabric.advance(120_000)
    expect(onFailed).toHaveBeenCalledTimes(1)
    expect(onError).not.toHaveBeenCalled()
  })

  it('delays the status of a job by less than a second if the other node freezes', async () => {
    const { fabric, leaves, running, stateAt } = await divided(2)
    await fabric.settle(fabric.node(0).submit(QUEUE, null, { messageId: 'x' }))
    await running(1, 'slow')
    fabric.heal()
    await leaves(1)
    await fabric.advance(2_000)
    fabric.stall(1, 20_000)
    const { clock } = fabric.env(0)
    const askedMs = clock.monotonic()
    expect(await stateAt(0)).toBe('waiting')
    expect(clock.monotonic() - askedMs).toBeLessThan(1_000)
  })
})

describe.each(sampleOf([0, 1]))(
  'a run that is open in both queues, asked through node %i',
  (index) => {
    /** It is suspended in the older queue, and still runs its first step in the newer one. */
    async function setUp() {
      const world = await divided(2)
      const { fabric } = world
      const step = Promise.withResolvers<void>()
      for (const at of [0, 1]) {
        const print = async (run: RunContext) => {
          try {
            await run.step('print', () => (at === 1 ? step.promise : null))
            return await run.waitFor('done')
          } finally {
            if (run.isCancelled) await run.sleep('cool down', 600_000)
          }
        }
        fabric.node(at).workflow('print', print, { onError() {} })
        await fabric.settle(fabric.node(at).workflows.start('print', null, { id: 'x' }))
      }
      await fabric.advance(5_000)
      fabric.heal()
      await world.leaves(1)
      await fabric.advance(2_000)
      expect(await world.stateAt(index)).toBe('running')
      return { ...world, run: fabric.node(index).workflows.get('print', 'x'), step }
    }

    it.each(['succeeds', 'fails'])('keeps a signal if the running step %s', async (ending) => {
      const { fabric, merged, queue, run, step } = await setUp()
      expect(await fabric.settle(run.signal('done', 'meanwhile'))).toBe(true)
      await fabric.advance(1_000)
      if (ending === 'succeeds') step.resolve()
      else step.reject(new NonRetryableError('no paper'))
      await merged(1)
      const history = await fabric.settle(Promise.resolve(queue(0)?.jobs.steps.history('x', 0, 0)))
      expect(history?.signals.map((text) => JSON.parse(text).value)).toEqual(['meanwhile'])
    })

    it('does not warn of a signal without an id, which both copies have got', async () => {
      const { fabric, logged, merged, step } = await setUp()
      await fabric.call(index, 'queue_job_signal', QUEUE, 'x', 'other', 1)
      await fabric.advance(200_000)
      step.resolve()
      await merged(1)
      expect(logged.filter((line) => line.includes('discarded with its signals'))).toEqual([])
    })

    it('stays cancelled if the cleanup of the running copy is suspended', async () => {
      const { fabric, merged, run, stateAt } = await setUp()
      expect(await fabric.settle(run.cancel())).toBe(true)
      await merged(1)
      await fabric.advance(700_000)
      expect(await stateAt(0)).toBe('cancelled')
    })
  },
)

it.each(sampleOf([0, 1, 2]))(
  'a signal through node %i reaches a run that is open in three queues',
  async (index) => {
    const { fabric, leaves, logged, merged, stateAt } = await divided(3)
    const step = Promise.withResolvers<void>()
    for (const at of [0, 1, 2]) {
      fabric.node(at).workflow('print', async (run) => {
        await run.step('print', () => (at > 0 ? step.promise : null))
        await run.sleep('dry', 100_000)
        return run.waitFor('done')
      })
      await fabric.settle(fabric.node(at).workflows.start('print', null, { id: 'x' }))
    }
    await fabric.advance(5_000)
    fabric.heal()
    for (const at of [1, 2]) await leaves(at)
    await fabric.advance(2_000)
    const run = fabric.node(index).workflows.get('print', 'x')
    expect(await fabric.settle(run.signal('done', 'meanwhile'))).toBe(true)
    step.resolve()
    for (const at of [1, 2]) await merged(at)
    await fabric.advance(200_000)
    expect(await stateAt(0)).toBe('completed')
    // An operator who followed this warning would send the signal twice.
    expect(logged.filter((line) => line.includes('discarded with its signals'))).toEqual([])
  },
)

it('a node cancels its own job if separate queues have one with the same id', async () => {
  const { fabric, merged } = await divided(2)
  for (const index of [0, 1]) {
    await fabric.call(index, 'queue_create', 'own', null, null, true)
    await fabric.settle(fabric.node(index).submit('own', index, { messageId: 'nightly' }))
  }
  fabric.heal()
  await merged(1)
  await fabric.advance(30_000)
  expect(await fabric.settle(fabric.node(0).job('own', 'nightly').cancel())).toBe(true)
  const stored = [0, 1].map((index) =>
    fabric.node(index).queues?.get('own')?.jobs.stored('nightly'),
  )
  const jobs = await fabric.settle(Promise.all(stored))
  expect(jobs.map((job) => job?.state)).toEqual(['cancelled', 'waiting'])
})
