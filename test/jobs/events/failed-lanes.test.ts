/** The later events of a key do not pass one that a full workflow has refused. */
import { expect, it, onTestFinished, vi } from 'vitest'
import type { RunContext, TriggerOptions } from '../../../src/index.ts'
import { FailedLanes } from '../../../src/jobs/server/events/failed-lanes.ts'
import { LaneLines, type Line } from '../../../src/jobs/server/events/lane-lines.ts'
import {
  TriggeredRuns,
  UndeliverableEventError,
} from '../../../src/jobs/server/events/triggered-runs.ts'
import type { Queue } from '../../../src/jobs/server/front/queue.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { DAY } from './model.ts'

const EVENTS = 'mpreg.events'
const PLACED = { event: 'placed', key: 'key' }

async function setUp(triggers: TriggerOptions, limits: object) {
  const fabric = await createTestFabric({ nodes: 1, seed: 1 })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0)
  const got: number[] = []
  async function work(run: RunContext): Promise<void> {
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
  const queue = node.queues?.get(EVENTS) as Queue
  return { call, fabric, failed, got, node, queue, repair, send }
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

/** A start has failed, and so has a payment behind it. */
async function withLine() {
  const world = await setUp(
    { on: PLACED, receives: ['paid', { event: 'moved', match: 'user' }] },
    { max_retries: 1 },
  )
  await world.send('placed', 1)
  await world.send('paid', 1, 7)
  const ids = (await world.queue.operations.letters()).map(({ id }) => id)
  expect(ids).toHaveLength(2)
  async function redrive(count: number): Promise<void> {
    await world.fabric.settle(world.queue.operations.redrive(ids.slice(0, count)))
    await world.fabric.advance(2_500)
  }
  return { ...world, ids, redrive }
}

it('ends a line whose first event has left it and joined again', async () => {
  const { got, redrive, repair, send } = await withLine()
  using start = vi.spyOn(TriggeredRuns.prototype, 'start')
  start.mockRejectedValueOnce(new UndeliverableEventError('its input is invalid'))
  await repair()
  for (const count of [1, 1, 2]) await redrive(count)
  await send('paid', 1, 8)
  expect(got).toEqual([8])
})

it('frees a key when its dead letters are deleted', async () => {
  const { got, ids, queue, repair, send } = await withLine()
  await repair()
  await queue.operations.removeLetters(ids)
  await send('placed', 1)
  await send('paid', 1, 8)
  expect(got).toEqual([8])
})

it('repeats the events that a redrive has missed', async () => {
  const { got, redrive, repair } = await withLine()
  await repair()
  await redrive(1)
  expect(got).toEqual([7])
})

it('ends the line of a key that stays busy during the redrive', async () => {
  const { call, fabric, failed, got, node, repair, send } = await withLine()
  await repair()
  await call('queue_pause')
  await send('paid', 1, 8)
  await call('queue_redrive')
  using join = vi.spyOn(FailedLanes.prototype, 'join')
  await call('queue_resume')
  for (let n = 0; n < 40; n++) {
    if (n === 20) join.mockClear()
    await Promise.all([node.events.send('paid', { key: 1, n }), fabric.advance(20)])
  }
  expect([got, await failed(), join.mock.calls.length]).toEqual([[7, 8], [], 0])
})

it.each(['erased', 'redriven', 'dead'])('sweeps a line whose events are %s', async (fate) => {
  using add = vi.spyOn(LaneLines.prototype, 'add')
  const { fabric, ids, node, redrive, repair } = await withLine()
  const lines = add.mock.contexts.at(-1) as LaneLines
  const { lane = '', values = [] } = add.mock.calls[0]?.[0] ?? {}
  const line = (await lines.line(lane)) as Line
  const stored = async () =>
    [
      await lines.line(lane),
      (await lines.members(line).next()).value,
      (await lines.membersWith(`${values[0]}`))[0],
    ].filter((one) => one !== undefined)
  const before = await stored()
  expect(before).toHaveLength(3)
  await repair()
  if (fate === 'redriven') await redrive(2)
  if (fate === 'erased')
    for (const id of ids) await fabric.settle(node.erase({ queue: EVENTS, id }))
  await fabric.advance(150_000)
  expect(await stored()).toEqual(fate === 'dead' ? before : [])
})

it('keeps a due debounce behind the failed cancellation of its key', async () => {
  const edited = { event: 'edited', key: 'key', debounce: { quietMs: 15_000, maxMs: DAY } }
  const { call, fabric, failed, node, repair, send } = await setUp(
    { on: [PLACED, edited], cancelOn: 'left' },
    { max_retries: 1 },
  )
  for (const name of ['edited', 'placed', 'left']) await send(name, 1)
  expect(await failed()).toHaveLength(2)
  await repair()
  await fabric.advance(15_000)
  await call('queue_redrive')
  await fabric.advance(15_000)
  const { jobs } = await fabric.settle(node.jobs.list('workflow.w'))
  expect(jobs.map(({ state }) => state)).toEqual(['cancelled', 'suspended'])
})

it('reads a bounded number of the other debounces of a key', async () => {
  const on = { ...PLACED, debounce: { quietMs: 20_000, maxMs: DAY } }
  const { fabric, node, queue, repair } = await setUp({ on }, { max_retries: 1 })
  await repair()
  using parts = vi.spyOn(queue.jobs, 'parts')
  const size = 90
  for (let n = 0; n < size; n++) {
    await fabric.settle(node.events.send('placed', { key: 1 }, { tags: { n: `${n}` } }))
    await fabric.advance(100)
  }
  await fabric.advance(25_000)
  const { jobs } = await fabric.settle(node.jobs.list('workflow.w', { limit: 100 }))
  expect(jobs).toHaveLength(size + 1)
  expect(parts.mock.calls.filter(([, name]) => name === 'tally/').length).toBeLessThan(50 * size)
})
