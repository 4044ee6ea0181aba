/** Forks and the control of schedules in the simulator. fork-promises.ts has single cases. */
import { describe, expect, it } from 'vitest'
import { sampleOf } from '../../../support/sampled.ts'
import { simulated } from '../generated/worlds.ts'
import { setUp } from '../sim-world.ts'
import { checkForks } from './generated-forks.ts'
import { checkSchedule } from './schedule-model.ts'

const SEEDS = sampleOf([1, 2, 3, 4])

it('forks of generated programs end as the interpreter does', async () => {
  let forks = 0
  for (const seed of SEEDS) forks += await checkForks(simulated, seed)
  expect(forks).toBeGreaterThan(2.5 * SEEDS.length)
})

describe('a schedule', () => {
  it('is paused, triggered and backfilled as the model is', async () => {
    for (const seed of SEEDS) await checkSchedule(simulated, { seed, operations: 40 })
  })

  async function hourly(queue = {}, options = {}) {
    const { fabric, node } = await setUp()
    const define = node.workflow(
      'report',
      (run, input) => run.sleep('work', 500).then(() => [input, run.user?.id]),
      { queue },
    )
    await fabric.settle(define.ready)
    const { workflows } = node
    await fabric.settle(
      workflows.schedule('report', 'hourly', { cron: '0 * * * *', input: 7, ...options }),
    )
    const hoursAgo = (hours: number) =>
      new Date(1000 * (fabric.env(0).clock.wall() - hours * 3_600) + 1)
    const backfill = (hours: number, more = {}) =>
      fabric.settle(
        workflows.backfillSchedule('report', 'hourly', { from: hoursAgo(hours), ...more }),
      )
    return { backfill, fabric, node, workflows }
  }

  it('that is paused shows that, and a next time that has not passed', async () => {
    const { fabric, node, workflows } = await hourly()
    await fabric.settle(workflows.pauseSchedule('report', 'hourly'))
    await fabric.skip(3 * 3_600_000)
    const [shown] = node.queues?.info('workflow.report')?.schedules ?? []
    expect(shown?.paused).toBe(true)
    expect(shown?.due_at).toBeGreaterThan(fabric.env(0).clock.wall())
  })

  it('gives its input and user to backfilled runs, which do not replace each other', async () => {
    const { backfill, fabric } = await hourly({}, { user: 'ada', replaceKey: 'latest' })
    const results = await fabric.settle(Promise.all((await backfill(3)).map((run) => run.result())))
    expect(results).toEqual(Array(3).fill([7, 'ada']))
  })

  it('is backfilled further once its queue has room again', async () => {
    const { backfill, fabric } = await hourly(
      { maxOpenPerKey: 1, maxSizePerKey: 2 },
      { fairKey: 'all' },
    )
    await expect(backfill(4)).rejects.toThrow(/after [23] of 4 times.*Repeat the backfill/)
    await fabric.advance(10_000)
    expect((await backfill(4)).map(({ isNew }) => isNew)).toEqual([
      false,
      false,
      expect.any(Boolean),
      true,
    ])
  })

  it.each([{ keepJobsSeconds: 7_200 }, { keepJobsMax: 2 }])(
    'repeats a time whose run may have been pruned only on request, with %o',
    async (queue) => {
      const { backfill, fabric, workflows } = await hourly(queue)
      for (let hour = 0; hour < 4; hour++) await fabric.skip(3_600_000)
      await fabric.advance(2_000)
      await fabric.settle(workflows.pauseSchedule('report', 'hourly'))
      await fabric.skip(3_600_000)
      await expect(backfill(5)).rejects.toThrow(/may have been pruned.*allowRepeats/)
      expect((await backfill(1)).map(({ isNew }) => isNew)).toEqual([true])
      expect((await backfill(6, { allowRepeats: true }))[0]?.isNew).toBe(true)
    },
  )

  it('is not backfilled over the runs of an earlier schedule of its name', async () => {
    const { backfill, fabric, workflows } = await hourly()
    await fabric.skip(3_600_000)
    await fabric.advance(2_000)
    await fabric.settle(workflows.unschedule('report', 'hourly'))
    const declare = () =>
      fabric.settle(workflows.schedule('report', 'hourly', { cron: '0 * * * *' }))
    await declare()
    await fabric.settle(workflows.pauseSchedule('report', 'hourly'))
    await fabric.skip(3_600_000)
    await fabric.settle(workflows.start('report', null))
    await declare()
    await expect(backfill(3)).rejects.toThrow(/under another id.*allowRepeats/)
    expect((await backfill(1)).map(({ isNew }) => isNew)).toEqual([true])
  })

  it('refuses what it cannot do, and starts nothing', async () => {
    const { backfill, fabric, node, workflows } = await hourly()
    await expect(backfill(1_002)).rejects.toThrow('at most 1000 times, so nothing was started')
    await expect(backfill(-1)).rejects.toThrow('must begin in the past')
    await expect(backfill(Number.NaN)).rejects.toThrow('a valid Date')
    for (const method of ['pauseSchedule', 'resumeSchedule', 'triggerSchedule'] as const)
      await expect(fabric.settle<unknown>(workflows[method]('report', 'typo'))).rejects.toThrow(
        'has no schedule typo',
      )
    await expect(fabric.settle(workflows.pauseSchedule('typo', 'hourly'))).rejects.toMatchObject({
      name: 'WorkflowNotFoundError',
    })
    expect((await fabric.settle(node.jobs.list('workflow.report'))).jobs).toEqual([])
  })
})
