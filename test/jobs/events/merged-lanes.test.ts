/** The events of a key keep their order when their queue is merged into that of another node. */
import { expect, it, onTestFinished, vi } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { LaneLines } from '../../../src/jobs/server/events/lane-lines.ts'
import type { MessageTransfer } from '../../../src/jobs/server/front/message-transfer.ts'
import { createTestFabric } from '../../../src/testing.ts'

const EVENTS = 'mpreg.events'
const TRIGGERS = {
  on: { event: 'placed', key: 'key' },
  receives: ['paid', { event: 'moved', match: 'user' }],
}

/** A full workflow has refused a start at node 1, which has yet to meet the older queue. */
async function setUp(retries: number) {
  const fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    start: false,
    disks: true,
    settings: { persistenceConfig: { mode: 'memory' } },
  })
  onTestFinished(() => fabric.close())
  const got: unknown[] = []
  async function work(run: RunContext): Promise<void> {
    for (const step of ['first', 'second']) {
      const { value } = await run.waitFor(['paid', 'moved'], { step })
      await run.step(`note-${step}`, () => got.push(Object(value).name))
    }
  }
  const define = (maxSize: number) =>
    fabric.node(1).workflow('w', work, { ...TRIGGERS, queue: { maxSize } })
  const call = (name: string, ...more: unknown[]) =>
    fabric.settle(fabric.node(1).call(name, EVENTS, ...more))
  async function send(name: string): Promise<void> {
    await fabric.settle(fabric.node(1).events.send(name, { key: 1, user: 2, name }))
    await fabric.advance(2_500)
  }
  async function merge(isFarEnough = () => !fabric.node(1).queues?.get(EVENTS)): Promise<void> {
    fabric.heal()
    expect(await fabric.until(isFarEnough, 120_000)).toBe(true)
    await fabric.advance(5_000)
  }
  async function repair(): Promise<unknown[]> {
    await fabric.settle(define(100).ready)
    await call('queue_redrive')
    await fabric.advance(25_000)
    return got
  }
  fabric.partition([0], [1])
  await fabric.start(0)
  await fabric.settle(fabric.node(0).workflow('other', () => {}, { on: 'other' }).ready)
  await fabric.advance(1_000)
  await fabric.start(1)
  const worker = define(1)
  await fabric.settle(worker.ready.then(() => worker.stop()))
  await fabric.settle(fabric.node(1).workflows.start('w', null))
  await call('queue_update', { max_retries: retries })
  await send('placed')
  return { call, fabric, merge, repair, send }
}

it.each([
  ['paid', 'moved', 1],
  ['moved', 'paid', 1],
  ['paid', 'moved', 1_000],
])('keeps %s and %s behind a start with %i retries', async (before, after, retries) => {
  const { merge, repair, send } = await setUp(retries)
  await send(before)
  await merge()
  await send(after)
  expect(await repair()).toEqual([before, after])
})

it('keeps a waiting event behind a failed start if its node dies during the merge', async () => {
  const { call, fabric, merge, repair, send } = await setUp(1)
  await call('queue_pause')
  await send('paid')
  using moved = vi.spyOn(fabric.node(1).queues?.get(EVENTS)?.moves as MessageTransfer, 'moved')
  moved.mockReturnValue(new Promise(() => {}))
  await merge(() => moved.mock.calls.length > 0)
  expect(await fabric.node(0).queues?.get(EVENTS)?.operations.letters()).toHaveLength(1)
  fabric.crash(1)
  await fabric.settle(fabric.node(0).call('queue_resume', EVENTS))
  await fabric.advance(60_000)
  await fabric.start(1)
  await fabric.advance(15_000)
  await call('queue_resume')
  await send('moved')
  expect(await repair()).toEqual(['paid', 'moved'])
})

it('leaves no line at the node that has given up its queue', async () => {
  using add = vi.spyOn(LaneLines.prototype, 'add')
  const { merge } = await setUp(1)
  const lines = add.mock.contexts[0] as LaneLines
  const stored = () => lines.membersWith(`${add.mock.calls[0]?.[0].values[0]}`)
  expect(await stored()).toHaveLength(1)
  await merge()
  expect(await stored()).toEqual([])
})
