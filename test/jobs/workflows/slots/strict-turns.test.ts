import { describe, expect, it } from 'vitest'
import type { QueueOptions, RunContext } from '../../../../src/index.ts'
import { setUp } from '../sim-world.ts'
import { ACCOUNT, payments, STRICT, waitForVeto } from './payments.ts'

describe.each([
  ['themselves', waitForVeto(20_000)],
  ['through a child', (run: RunContext) => run.child('review', 'review', null)],
])('siblings that wait for a signal %s', (_, wait) => {
  async function pay(queue: QueueOptions) {
    const { fabric, node } = await setUp()
    node.workflow('review', waitForVeto(20_000))
    await fabric.settle(node.workflow('account', payments(wait)).ready)
    await fabric.settle(node.declareQueue('workflow.account', { maxOpenPerKey: 1, ...queue }))
    const run = await fabric.settle(node.workflows.start('account', [10, 20, 30], ACCOUNT))
    await fabric.advance(60_000)
    return fabric.settle(run.result())
  }

  it('lose no update with strictTurns', async () => {
    expect(await pay(STRICT)).toBe(40)
  })

  it.each([{}, { strictTurns: false }])('overlap with %j', async (queue) => {
    expect(await pay(queue)).toBeGreaterThan(40)
  })
})
