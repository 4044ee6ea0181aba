import { expect, it } from 'vitest'
import { fail } from '../workflows/flows.ts'
import { setUp } from '../workflows/sim-world.ts'

it('a retry continues a failed run with its event after later runs were pruned', async () => {
  const { fabric, node, pause } = await setUp({ jobOutcomesMax: 1 })
  const done: string[] = []
  let isDown = true
  const worker = node.workflow(
    'order',
    async (run) => {
      await run.step('reserve', () => void done.push('reserved'))
      await run.step('invoice', () => isDown && fail('the service is down'), { retries: 0 })
      await run.waitFor('paid')
      await run.step('ship', () => void done.push('shipped'))
    },
    { on: { event: 'placed', key: 'id' }, receives: 'paid', onError() {} },
  )
  await fabric.settle(worker.ready)
  for (const id of ['a', 'b', 'c']) {
    for (const name of ['placed', 'paid'])
      await fabric.settle(node.events.send(name, { id }).then(() => pause(6_000)))
    isDown = false
  }
  expect(done.splice(0)).toEqual(['reserved', 'reserved', 'shipped', 'reserved', 'shipped'])
  const { runs } = await fabric.settle(node.workflows.list({ workflow: 'order' }))
  const failed = runs.find(({ state }) => state === 'failed')
  expect(await fabric.settle(node.workflows.get('order', `${failed?.id}`).retry())).toBe(true)
  await fabric.settle(pause(5_000))
  expect(done).toEqual(['shipped'])
})
