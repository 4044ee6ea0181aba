/** A search of all queues finds every run once, or rejects. In virtual time. */
import { expect, it } from 'vitest'
import { STORED, setUp } from './sim-world.ts'

const QUEUE = 'workflow.a'
const tags = { customer: 'ada' }

async function world() {
  const { fabric } = await setUp({ ...STORED, enableDefaultQueue: true }, 3)
  const call = (at: number, fun: string, ...args: unknown[]) =>
    fabric.settle(fabric.call(at, `queue_${fun}`, QUEUE, ...args))
  const list = async (at: number, query: object = { tags }) =>
    (await fabric.settle(fabric.node(at).workflows.list(query))).runs.map(({ id }) => id).sort()
  async function create(at: number, { force = false } = {}) {
    await call(at, 'create', null, null, false, force)
    await fabric.settle(fabric.node(at).workflows.start('a', 0, { id: `of-${at}`, tags }))
  }
  /** A queue that has only just been created is merged without a request. */
  async function divide(forMs = 120_000) {
    fabric.partition([0, 2], [1])
    await fabric.advance(60_000)
    for (const at of [0, 1]) await create(at)
    await fabric.advance(forMs)
  }
  async function expectRefusals(reason: string) {
    for (const at of fabric.live)
      for (const query of [{ tags }, {}]) await expect(list(at, query)).rejects.toThrow(reason)
  }
  return { call, create, divide, expectRefusals, fabric, list }
}

it('rejects until a stored queue that is down has been given up', async () => {
  const { create, expectRefusals, fabric, list } = await world()
  await create(0)
  fabric.crash(0)
  await fabric.advance(20 * 60_000)
  await expectRefusals('cannot be asked')
  await create(1, { force: true })
  expect(await list(2)).toEqual(['of-1'])
})

it('rejects until a copy that is set aside has been discarded', async () => {
  const { call, divide, expectRefusals, fabric, list } = await world()
  await divide()
  fabric.heal()
  await fabric.advance(90_000)
  await expectRefusals('set aside')
  await expect(call(2, 'job_list', { tags })).rejects.toThrow('set aside')
  expect(await call(2, 'job_list')).toMatchObject({ jobs: [{ job_id: 'of-0' }] })
  await call(2, 'discard')
  expect(await list(2)).toEqual(['of-0'])
})

it('rejects until a replaced queue that has returned is merged', async () => {
  const { call, create, expectRefusals, fabric, list } = await world()
  await create(0)
  fabric.crash(0)
  await fabric.advance(30_000)
  await create(1, { force: true })
  await fabric.start(0)
  await fabric.advance(30_000)
  await expectRefusals('set aside')
  await call(2, 'merge')
  await fabric.advance(5_000)
  expect(await list(2)).toEqual(['of-0', 'of-1'])
})

it('rejects while a queue is being merged', async () => {
  const { divide, expectRefusals, fabric, list } = await world()
  await divide(0)
  // The merge waits for the running job.
  const done = Promise.withResolvers<void>()
  fabric.node(1).consume(QUEUE, () => done.promise)
  await fabric.advance(1_000)
  fabric.heal()
  const source = () => fabric.node(1).queues?.get(QUEUE)
  expect(await fabric.until(() => source()?.moves?.isLeaving === true, 120_000)).toBe(true)
  await fabric.advance(5_000)
  await expectRefusals('being merged').finally(done.resolve)
  await fabric.advance(60_000)
  expect(await list(2)).toEqual(['of-0', 'of-1'])
})
