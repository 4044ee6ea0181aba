import { expect, it, onTestFinished } from 'vitest'
import type { RunContext, Step } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

it('lets an aborted step finish on a stopping worker, although its inner step has to wait', async () => {
  const fabric = await createTestFabric({ nodes: 1, seed: 1 })
  onTestFinished(() => fabric[Symbol.dispose]())
  const node = fabric.node(0)
  const pause = (ms: number) =>
    new Promise<void>((resolve) => fabric.env(0).timers.after(ms, resolve))
  let calls = 0
  async function slow(branch: RunContext, { signal }: Step) {
    calls++
    branch.step('inner', () => {}).catch(() => {})
    await pause(2_500)
    signal.throwIfAborted()
  }
  // The function ends at once, so the step is already cancelled when its work begins.
  const define = (run: RunContext) =>
    Promise.race([
      run.race({ only: (branch) => branch.step('slow', (step) => slow(branch, step)) }),
      'done',
    ])
  const first = node.workflow('race', define)
  const run = await fabric.settle(node.workflows.start('race', null))
  await fabric.advance(100)
  await fabric.settle(first.stop())
  node.workflow('race', define)
  await fabric.settle(run.result())
  expect(calls).toBe(1)
})
