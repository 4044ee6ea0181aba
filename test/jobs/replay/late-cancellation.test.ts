/** Replays runs whose cancellation came between their last step and their completion. */
import { expect, it } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { createTestFabric, exportRun, replay } from '../../../src/testing.ts'

const define = (node: Pick<Node, 'workflow'>, afterLastStep?: () => unknown) =>
  node.workflow('order', async (run) => {
    try {
      await run.step('book', () => 1)
      await afterLastStep?.()
    } catch (error) {
      await run.step('undo', () => 2)
      throw error
    }
  })

it('finds no difference in a run that a late cancellation has ended', async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const node = fabric.node(0)
  const run = node.workflows.get('order', 'a')
  define(node, () => run.cancel())
  await fabric.settle(node.workflows.start('order', null, { id: 'a' }))
  await fabric.advance(5_000)
  expect(await fabric.settle(run.status())).toMatchObject({ state: 'cancelled' })
  const exported = await exportRun(node, 'order', 'a')
  const { differences } = await replay(exported, (other) => define(other))
  expect(differences).toEqual([])
})
