/** Late requests, erased events and reused ids in virtual time. */
import { expect, it } from 'vitest'
import type { World } from '../workflows/generated/worlds.ts'
import { setUp } from '../workflows/sim-world.ts'
import { Outage } from './failed-runs.ts'
import { MEANT_RUNS } from './meant-runs.ts'

it.each(Object.entries(MEANT_RUNS))('%s', async (_, work) => {
  const { fabric } = await setUp({ defaults: '0.8' }, 2)
  const world = { env: fabric.env(0), node: (at: number) => fabric.node(at) } as unknown as World
  await fabric.settle(work(new Outage(world), world))
})

async function withEvent() {
  const { fabric, node } = await setUp({ defaults: '0.8' })
  const tags = { customer: 'ada' }
  node.workflow('w', () => {}, { on: 'placed' })
  const send = () => fabric.settle(node.events.send('placed', null, { id: 'e', tags }))
  const sent = await send()
  await fabric.settle(sent.effects())
  return { fabric, send, sent, erase: () => fabric.settle(node.erase({ tags })) }
}

it('says that an event without effects may have been erased', async () => {
  const { erase, fabric, sent } = await withEvent()
  await erase()
  await expect(fabric.settle(sent.effects())).rejects.toMatchObject({
    code: 'job_not_found',
    message: expect.stringContaining('its event has been erased'),
  })
})

it('counts skipped time towards the ten minutes for which an id is remembered', async () => {
  const { erase, fabric, send } = await withEvent()
  await erase()
  for (let skips = 0; skips < 3; skips++) {
    expect((await send()).isNew).toBe(false)
    await fabric.skip(4 * 60_000)
  }
  expect(await fabric.settle((await send()).effects())).toMatchObject([{ effect: 'started' }])
})
