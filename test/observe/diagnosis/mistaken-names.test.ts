/** A name that is mistyped, or given to the wrong command, leads to the right one. */
import { expect, it } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

it('a send to a mistyped queue suggests the nearest name, on any node', async () => {
  using fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    settings: { enableDefaultQueue: true },
  })
  await fabric.settle(fabric.node(0).declareQueue('receipts'))
  await fabric.advance(5_000)
  for (const index of [0, 1])
    await expect(fabric.settle(fabric.node(index).send('reciepts', 1))).rejects.toThrow(
      "Queue reciepts not found in fabric catalog; did you mean 'receipts'?",
    )
})

it('explain route points to investigate for an HTTP route', async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const { explain } = fabric.node(0)
  expect(await fabric.settle(explain.ask('route', 'POST /gate'))).toMatchObject({
    verdict: 'unknown',
    next: ["mpreg investigate 'POST /gate'"],
  })
})
