/** The later events of a key do not pass one that a full workflow has refused. */
import { expect, it, onTestFinished } from 'vitest'
import type { EventRunContext, TriggerOptions } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { DAY } from './model.ts'

const EVENTS = 'mpreg.events'
const PLACED = { event: 'placed', key: 'key' }

async function setUp(triggers: TriggerOptions, limits: object) {
  const fabric = await createTestFabric({ nodes: 1, seed: 1, settings: { defaults: '0.8' } })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  const got: number[] = []
  async function work(run: EventRunContext): Promise<void> {
    for (const step of ['first', 'second']) {
      const { n } = (await run.waitFor('paid', { step })) as { n: number }
      await run.step(`note-${step}`, () => got.push(n))
    }
  }
  const define = (maxSize: number) => node.workflow('w', work, { ...triggers, queue: { maxSize } })
  const call = (name: string, ...more: unknown[]) => fabric.settle(node.call(name, EVENTS, ...more))
  async function send(name: string, key: number, n = 0): Promise<void> {
    await fabric.settle(node.events.send(name, { key, user: key, n }))
    await fabric.advance(2_500)
  }
  async function repair(): Promise<void> {
    await fabric.settle(define(100).ready)
    await call('queue_update', { max_size: 100 })
  }
  const worker = define(1)
  await fabric.settle(worker.ready.then(() => worker.stop()))
  await fabric.settle(node.workflows.start('w', null))
  await call('queue_update', limits)
  const failed = async () => (await fabric.settle(node.jobs.list(EVENTS, { state: 'failed' }))).jobs
  return { call, fabric, failed, got, node, repair, send }
}

it.each([
  [{ key: 'key' }, { max_size: 4 }],
  [{ match: 'user' }, { max_size: 4 }],
  [{ key: 'key' }, { max_retries: 1 }],
])('gives a redriven run its events by %j, in a queue with %j', async (by, limits) => {
  const { call, fabric, failed, got, repair, send } = await setUp(
    { on: PLACED, receives: { event: 'paid', ...by } },
    limits,
  )
  for (const key of [1, 2, 3]) await send('placed', key)
  await fabric.advance(15_000)
  expect(await failed()).not.toEqual([])
  await repair()
  for (const key of [1, 2, 3]) await send('paid', key, 10 * key)
  // These events stand before the redriven ones in the queue.
  await call('queue_pause')
  for (const key of [1, 2, 3]) await send('paid', key, 10 * key + 1)
  await call('queue_redrive')
  await call('queue_resume')
  await fabric.advance(15_000)
  const byKey = got.sort((a, b) => Math.floor(a / 10) - Math.floor(b / 10))
  expect([byKey, await failed()]).toEqual([[10, 11, 20, 21, 30, 31], []])
})

it('frees a key when its failed event is erased', async () => {
  const { fabric, failed, got, node, repair, send } = await setUp(
    { on: PLACED, receives: 'paid' },
    { max_retries: 1 },
  )
  await send('placed', 1)
  await repair()
  await fabric.settle(node.erase({ queue: EVENTS, id: `${(await failed())[0]?.job_id}` }))
  await send('placed', 1)
  await send('paid', 1, 7)
  expect(got).toEqual([7])
})

it('keeps the debounce of a full workflow beyond its retries', async () => {
  const on = { ...PLACED, debounce: { quietMs: 100, maxMs: DAY } }
  const { fabric, got, repair, send } = await setUp({ on, receives: 'paid' }, { max_retries: 1 })
  await send('placed', 1)
  await fabric.advance(30_000)
  await repair()
  await send('paid', 1, 7)
  expect(got).toEqual([7])
})
