import { describe, expect, it } from 'vitest'
import type { QueueOptions, RunContext } from '../../../../src/index.ts'
import { setUp } from '../sim-world.ts'
import { ACCOUNT, OVERLAP_WARNING, payments, STRICT, waitForVeto } from './payments.ts'

describe.each([
  ['themselves', waitForVeto(20_000)],
  ['through a child', (run: RunContext) => run.child('review', 'review', null)],
])('siblings that wait for a signal %s', (_, wait) => {
  async function pay(queue: QueueOptions, defaults: '0.6' | '0.7', amounts = [10, 20, 30]) {
    const { fabric, node, warnings } = await setUp({ defaults })
    node.workflow('review', waitForVeto(20_000))
    await fabric.settle(node.workflow('account', payments(wait)).ready)
    // The worker does not know these options, so it is the node that applies them.
    await fabric.settle(node.declareQueue('workflow.account', { maxOpenPerKey: 1, ...queue }))
    const run = await fabric.settle(node.workflows.start('account', amounts, ACCOUNT))
    await fabric.advance(60_000)
    const balance = await fabric.settle(run.result())
    return { balance, warnings: warnings().filter((text) => OVERLAP_WARNING.test(text)).length }
  }

  it.each(['0.6', '0.7'] as const)('lose no update with strictTurns and %s', async (defaults) => {
    expect(await pay(STRICT, defaults)).toEqual({ balance: 40, warnings: 0 })
  })

  it.each([
    [{}, '0.6', 1],
    [{}, '0.7', 0],
    [{ strictTurns: false }, '0.6', 0],
  ] as const)('overlap with %j and %s, with %i warnings', async (queue, defaults, expected) => {
    const { balance, warnings } = await pay(queue, defaults)
    expect(balance).toBeGreaterThan(40)
    expect(warnings).toBe(expected)
  })

  it('cause no warning if each has a slot', async () => {
    expect(await pay({ maxOpenPerKey: 2 }, '0.6', [10, 20])).toMatchObject({ warnings: 0 })
  })
})
