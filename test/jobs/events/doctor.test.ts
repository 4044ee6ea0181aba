import { expect, it } from 'vitest'
import { setUp } from '../workflows/sim-world.ts'

async function monitored() {
  const { fabric, node } = await setUp({}, 1, true)
  const send = (name: string, data: unknown = {}) => fabric.settle(node.events.send(name, data))
  async function problems() {
    await fabric.advance(90_000)
    return fabric.problems(0).map(({ summary }) => summary)
  }
  return { fabric, node, problems, send }
}

it('reports an event that has lost its trigger or its key, and no other', async () => {
  const { fabric, node, problems, send } = await monitored()
  const old = node.workflow('welcome', () => {}, { on: 'created' })
  node.workflow('digest', () => {}, {
    on: { event: 'seen', key: 'id', batch: { max: 2, maxMs: 1e7 } },
  })
  for (const name of ['created', 'never.taken', 'seen', 'seen', 'seen']) await send(name, { id: 1 })
  expect(await problems()).toEqual([])
  await fabric.settle(old.stop())
  node.workflow('welcome', () => {}, { on: 'signed.up' })
  await send('created')
  expect(await problems()).toEqual([expect.stringContaining('no workflow takes it any more')])
  node.workflow('again', () => {}, { on: 'created' })
  await send('created')
  await send('seen')
  expect(await problems()).toEqual([expect.stringContaining("does not reach workflow 'digest'")])
})

it('names the workflows that trigger each other, also from an ordinary step', async () => {
  const { node, problems, send } = await monitored()
  node.workflow('pull', (run) => run.sendEvent('tell', 'pulled', null), { on: 'pushed' })
  node.workflow(
    'push',
    async (run) => {
      await run.sleep('work', 500)
      await run.step('tell', async () => (await node.events.send('pushed', null)).id)
    },
    { on: 'pulled' },
  )
  await send('pushed')
  expect(await problems()).toEqual([expect.stringContaining("'pull' and 'push' keep triggering")])
})

it('follows a loop through children, and does not take their fan-out for one', async () => {
  const { node, problems, send } = await monitored()
  node.workflow(
    'tree',
    async (run, depth) => {
      await run.sendEvent('tell', 'visited', null)
      if (depth !== 0) for (const side of 'ab') await run.child(side, 'tree', Number(depth) - 1)
    },
    { on: 'planted' },
  )
  await send('planted', 6)
  expect(await problems()).toEqual([])
  const events = new Set()
  node.workflow('pull', (run) => run.child('push', 'push', null), { on: 'pushed' })
  node.workflow('push', async (run) => {
    events.add(run.event)
    await run.sleep('work', 500)
    await run.sendEvent('tell', 'pushed', null)
  })
  await send('pushed')
  expect(await problems()).toEqual([expect.stringContaining("'pull' and 'push' keep triggering")])
  expect([...events]).toEqual([undefined])
})

it('reports the runs that have stopped under the event that has lost its key', async () => {
  const { fabric, node, problems } = await monitored()
  node.workflow('renew', (run) => run.step('extend', () => 'done'), {
    on: { event: 'invoice.paid', key: 'id' },
  })
  let [count, field] = [0, 'id']
  fabric.env(0).timers.every(500, () => void node.events.send('invoice.paid', { [field]: ++count }))
  expect(await problems()).toEqual([])
  field = 'invoice'
  for (let round = 0; round < 2; round++)
    expect(await problems()).toEqual([expect.stringContaining("does not reach workflow 'renew'")])
})
