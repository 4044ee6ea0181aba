/** The `timeoutMs` of a run holds through restarts and continuations, and for scheduled runs. */
import { expect, it } from 'vitest'
import { STORED, setUp } from './sim-world.ts'

const HOUR = 3_600_000

it('ends a run at its first deadline, after continuations and a crash of its node', async () => {
  const { fabric } = await setUp(STORED)
  const define = () =>
    fabric.node(0).workflow('loop', async (run) => {
      await run.sleep('pause', 7_000)
      return run.continueAsNew(null)
    })
  define()
  const { workflows } = fabric.node(0)
  await fabric.settle(workflows.start('loop', null, { id: 'a', timeoutMs: 60_000 }))
  const dueMs = fabric.nowMs + 60_000
  await fabric.advance(30_000)
  fabric.crash(0)
  await fabric.restart(0)
  define()
  const run = fabric.node(0).workflows.get('loop', 'a')
  await fabric.advance(dueMs - fabric.nowMs - 500)
  expect(await fabric.settle(run.status())).toMatchObject({ state: 'suspended' })
  await fabric.advance(1_000)
  expect(await fabric.settle(run.status())).toMatchObject({ state: 'cancelled' })
})

it('is a time at which a simulated fabric stops when it skips ahead', async () => {
  const { fabric, node } = await setUp()
  const times: number[] = []
  node.workflow('wait', (run) =>
    run.waitFor('never').finally(() => run.now('undo').then((ms) => times.push(ms))),
  )
  await fabric.settle(node.workflows.start('wait', null, { timeoutMs: HOUR }))
  const startedMs = 1000 * fabric.env(0).clock.wall()
  await fabric.skip(24 * HOUR)
  expect(times.map((ms) => Math.round((ms - startedMs) / 60_000))).toEqual([60])
})

it('counts from the start of each run of a schedule', async () => {
  const { fabric, node } = await setUp()
  const lifetimes: number[] = []
  const startedMs = new Map<string, number>()
  node.workflow('tick', async (run) => {
    await run.step('begin', () => void startedMs.set(run.id, fabric.nowMs))
    await run.waitFor('never').catch(() => {})
    await run.step('end', () => lifetimes.push(fabric.nowMs - Number(startedMs.get(run.id))))
  })
  const options = { cron: '*/10 * * * * *', timeoutMs: 3_000 }
  await fabric.settle(node.workflows.schedule('tick', 'often', options))
  await fabric.advance(35_000)
  expect(lifetimes.slice(0, 3).map((ms) => Math.round(ms / 1000))).toEqual([3, 3, 3])
})
