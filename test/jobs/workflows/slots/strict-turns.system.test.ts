import { expect, it } from 'vitest'
import { STORAGES, startNode } from '../../../support/nodes.ts'
import { ACCOUNT, payments, STRICT, waitForVeto } from './payments.ts'

it.each(STORAGES)('siblings on %s lose no update with strictTurns', async (_, storage) => {
  const node = await startNode(await storage())
  await node.workflow('account', payments(waitForVeto(300)), { queue: STRICT }).ready
  const run = await node.workflows.start('account', [5, 10, 15, 20], ACCOUNT)
  expect(await run.result()).toBe(50)
})
