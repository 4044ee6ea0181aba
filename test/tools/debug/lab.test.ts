import { expect, it } from 'vitest'
import { withFabric } from '../../../src/tools/debug/fabric/lab.ts'

it('a tool that gives up stops the nodes that were still starting', async () => {
  const { fabric, starts } = await withFabric(
    { nodes: { nodes: 2, seeds: () => [] }, signal: new AbortController().signal },
    async (fabric) => ({ fabric, starts: Promise.all([fabric.start(0), fabric.start(1)]) }),
  )
  await starts
  expect(fabric.live).toEqual([])
})
