import { expect, it } from 'vitest'
import type { RunContext } from '../../../../src/index.ts'
import { STORAGES, startNode } from '../../../support/nodes.ts'
import { ACCOUNT, ONE_AT_A_TIME, payments, waitForVeto } from './payments.ts'

it.each(STORAGES)('siblings on %s lose no update', async (_, storage) => {
  const node = await startNode(await storage())
  await node.workflow('account', payments(waitForVeto(300)), { queue: ONE_AT_A_TIME }).ready
  const run = await node.workflows.start('account', [5, 10, 15, 20], ACCOUNT)
  expect(await run.result()).toBe(50)
})

it.each(STORAGES)(
  'a child that waits for its sibling on %s goes on when strict turns are turned off',
  async (_, storage) => {
    const node = await startNode(await storage())
    const define = (run: RunContext): unknown => {
      if (run.id === 'a') return run.waitFor('go')
      if (run.id === 'b')
        return run.step('wake', () => node.workflows.get('account', 'a').signal('go', null))
      return Promise.all(['a', 'b'].map((id) => run.child(id, 'account', null, { ...ACCOUNT, id })))
    }
    await node.workflow('account', define, { queue: ONE_AT_A_TIME }).ready
    const run = await node.workflows.start('account', null, ACCOUNT)
    const stepsOfA = async () => (await node.jobs.details('workflow.account', 'a'))?.step_count
    const stateOfA = async () => (await node.workflows.get('account', 'a').status()).state
    await expect.poll(stepsOfA, { timeout: 30_000 }).toBe(1)
    await expect.poll(stateOfA, { timeout: 30_000 }).toBe('suspended')
    await node.declareQueue('workflow.account', { strictTurns: false })
    expect(await run.result()).toHaveLength(2)
  },
  120_000,
)
