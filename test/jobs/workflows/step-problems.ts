import { expect } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { setUp } from './sim-world.ts'

/**
 * Runs a workflow under load for four healthy minutes, and for one more in which its step `work` is
 * broken. Returns the summaries of the problems that the node then lists.
 */
export async function problemsAfterFault(
  work: (isBroken: boolean, sleep: (ms: number) => Promise<void>) => unknown,
) {
  const { fabric, node } = await setUp({}, 1, true)
  const sleep = (ms: number) =>
    new Promise<void>((resolve) => fabric.env(0).timers.after(ms, resolve))
  let isBroken = false
  node.workflow('order', async (run: RunContext, n: number) => {
    await run.step('book', () => sleep(5))
    await run.sleep('rest', 20_000)
    await run.step(`charge-${n}`, () => work(isBroken, sleep), { retries: 0 }).catch(() => {})
    await run.waitFor('never')
  })
  const listed = () => fabric.problems(0).map(({ summary }) => summary)
  async function load(seconds: number): Promise<void> {
    for (let n = 0; n < 4 * seconds; n++) {
      void node.workflows.start('order', n)
      await fabric.advance(250)
    }
  }
  await load(240)
  expect(listed()).toEqual([])
  isBroken = true
  await load(60)
  return listed()
}
