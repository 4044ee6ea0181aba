/** A workflow for orders, with runs in several states, against which the tests hold new code. */
import { onTestFinished } from 'vitest'
import type { Node, RunContext } from '../../../src/index.ts'
import { checkDeploy, WorkflowCode } from '../../../src/jobs/replay/index.ts'
import { createTestFabric, exportRun, replay } from '../../../src/testing.ts'

export type Code = (run: RunContext, input: never) => unknown

export const quote = (run: RunContext) =>
  run.step('quote', (): Record<string, unknown> => ({ amount: 40, currency: 'EUR' }))
export const hold = (run: RunContext, name = 'hold') => run.step(name, () => 'held')
export const release = (run: RunContext) => run.step('release', () => 'released')
export const ship = (run: RunContext) => run.step('ship', () => 'shipped')

/** The part of an order that has a cleanup. */
export async function holdAndShip(run: RunContext, approve = () => run.waitFor('approval')) {
  try {
    await hold(run)
    await approve()
    return await ship(run)
  } catch (error) {
    await release(run)
    throw error
  }
}

export const order = (run: RunContext, _input?: never) => quote(run).then(() => holdAndShip(run))

/** Starts a run with the id `open`, and one for each of the given endings, under its name. */
export async function ordersOn(code: Code, endings: ('completed' | 'cancelled')[] = []) {
  const fabric = await createTestFabric({ nodes: 1, seed: 1 })
  onTestFinished(() => fabric.close())
  const node = fabric.node(0) as unknown as Node
  const worker = node.workflow('order', code, { onError() {} })
  for (const id of [...endings, 'open']) {
    const run = await fabric.settle(node.workflows.start('order', { sku: 'fig' }, { id }))
    await fabric.advance(1_000)
    if (id === 'completed') await fabric.settle(run.signal('approval', { by: 'ada' }))
    if (id === 'cancelled') await fabric.settle(run.cancel())
    await fabric.advance(1_000)
  }
  return {
    fabric,
    node,
    worker,
    async replay(next: Code, id = 'open') {
      return replay(await exportRun(node, 'order', id), (idle) => idle.workflow('order', next))
    },
    check(next: Code) {
      const code = new WorkflowCode()
      ;(code.createNode({}) as Node).workflow('order', next)
      return checkDeploy(node, code, { workflows: ['order'], finished: 50 })
    },
  }
}
