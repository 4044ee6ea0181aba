import { expect, it } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

it.for([true, false])('keeps a queue through a crash only with disks: %s', async (disks) => {
  const settings = { enableDefaultQueue: true, persistenceConfig: { mode: 'memory' } } as const
  using fabric = await createTestFabric({ nodes: 1, seed: 1, disks, settings })
  await fabric.settle(fabric.node(0).declareQueue('bills'))
  fabric.crash(0)
  await fabric.start(0)
  expect(fabric.node(0).queues?.get('bills') !== undefined).toBe(disks)
})

it('refuses another value of disks than true or false', async () => {
  await expect(
    createTestFabric({ nodes: 1, seed: 1, disks: 'false' as never }),
  ).rejects.toMatchObject({
    name: 'InvalidOptionError',
  })
})
