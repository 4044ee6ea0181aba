import { expect, it } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

it("gives each caller that waits for a job its own copy of the job's result", async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const node = fabric.node(0)
  await fabric.settle(node.declareQueue('pages'))
  const job = await fabric.settle(node.submit('pages', null))
  const waits = [job.result(), job.result(), job.result()]
  node.consume('pages', () => ({ lines: ['one'] }))
  const results = (await fabric.settle(Promise.all(waits))) as { lines: string[] }[]
  expect(results.map(({ lines }) => lines.push('two'))).toEqual([2, 2, 2])
})
