/** What the doctor says about workflows whose steps have a limit. */
import { expect, it } from 'vitest'
import { setUp } from './sim-world.ts'

const limit = { name: 'model', perSecond: 2, concurrency: 3 }

/** A review has the given number of children. Each run asks the model, which takes 5 s. */
async function withReviews() {
  const { fabric, node, pause, start } = await setUp({}, 1, true)
  const refusals: unknown[] = []
  const ask = () => (refusals.length > 0 ? Promise.reject(refusals.pop()) : pause(5_000))
  node.workflow('file', (run) => run.step('ask', ask, { limit }))
  node.workflow('review', async (run, length: number) => {
    await Promise.all(Array.from({ length }, (_, at) => run.child(`file-${at}`, 'file', null)))
    await run.step('ask', ask, { limit })
  })
  const warnings = () =>
    fabric
      .problems(0)
      .filter(({ severity }) => severity !== 'info')
      .map(({ summary }) => summary)
  return { fabric, refusals, start, warnings }
}

it('a limit that is only busy is no problem', async () => {
  const { fabric, start, warnings } = await withReviews()
  await start('review', 2)
  await fabric.advance(70_000)
  for (const files of [20, 20, 3, 3]) await start('review', files)
  for (let seconds = 0; seconds < 90; seconds += 5) {
    await fabric.advance(5_000)
    expect(warnings()).toEqual([])
  }
})

it('a paused limit is the one cause of the work that stops, until it is resumed', async () => {
  const { fabric, refusals, start, warnings } = await withReviews()
  async function load(seconds: number) {
    for (let at = 0; at < seconds; at += 6) {
      await start('review', 2)
      await fabric.advance(6_000)
    }
  }
  await load(240)
  refusals.push({ status: 429, headers: { 'retry-after': '86400' } })
  await load(150)
  expect(warnings()).toEqual([
    expect.stringMatching(/^Limit 'model' is paused for another 1\d min/),
  ])
  await fabric.call(0, 'queue_limit_resume', 'model')
  await load(60)
  expect(warnings().join()).not.toContain('paused')
})

it('a node that hands the limits back forgets its pause, and its waiters go on', async () => {
  const { fabric, node, start } = await setUp({ persistenceConfig: { mode: 'memory' } }, 3)
  fabric.partition([0], [1, 2])
  await fabric.advance(120_000)
  await fabric.settle(node.declareQueue('mpreg.limits'))
  await fabric.advance(1_000)
  const refusals = [{ status: 429, headers: { 'retry-after': '900' } }]
  const ask = () => refusals.length > 0 && Promise.reject(refusals.pop())
  const steps = { limit: { name: 'model' } }
  await fabric.settle(fabric.node(1).workflow('a', (run) => run.step('ask', ask), { steps }).ready)
  const codes = () => fabric.problems(1).map(({ code }) => code)
  const runs = [await start('a', null, 1)]
  await fabric.until(() => refusals.length === 0, 120_000)
  while (runs.length < 120) runs.push(await start('a', null, 1))
  await fabric.advance(130_000)
  expect(codes()).toContain('limit_paused')
  fabric.heal()
  await fabric.until(() => fabric.converged(), 120_000)
  await fabric.settle(Promise.all(runs.map((run) => run.result())), 60_000)
  await fabric.advance(90_000)
  expect(codes()).not.toContain('limit_paused')
})

it('the oldest holders of a stalled limit are named, with a warning only after 15 minutes', async () => {
  const { fabric, node, pause, start } = await setUp({}, 1, true)
  const steps = { limit: { name: 'model', concurrency: 4 } }
  node.workflow('a', (run) => run.step('ask', () => pause(1_000_000)), { steps })
  const stalls = () => fabric.problems(0).filter(({ code }) => code === 'limit_stalled')
  const ids: string[] = []
  while (ids.length < 5) {
    ids.push((await start('a')).id)
    await fabric.advance(10_700)
  }
  const holders = ids
    .slice(0, 3)
    .map((run, at) => ({ workflow: 'a', run, heldMs: expect.closeTo((5 - at) * 10_700, -3) }))
  expect(await fabric.call(0, 'queue_limit_list')).toMatchObject([{ permits: 4, holders }])
  expect(stalls()).toEqual([])
  await fabric.advance(70_000)
  expect(stalls()).toMatchObject([{ severity: 'info', command: `mpreg workflow show a ${ids[0]}` }])
  await fabric.advance(850_000)
  expect(stalls()).toMatchObject([{ severity: 'warning' }])
  await fabric.advance(120_000)
  expect(stalls()).toEqual([])
})
