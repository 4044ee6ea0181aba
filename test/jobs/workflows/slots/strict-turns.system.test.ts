import { expect, it } from 'vitest'
import { STORAGES, startNode } from '../../../support/nodes.ts'
import { ACCOUNT, ONE_AT_A_TIME, payments, waitForVeto } from './payments.ts'

it.each(STORAGES)('siblings on %s lose no update', async (_, storage) => {
  const node = await startNode(await storage())
  await node.workflow('account', payments(waitForVeto(300)), { queue: ONE_AT_A_TIME }).ready
  const run = await node.workflows.start('account', [5, 10, 15, 20], ACCOUNT)
  expect(await run.result()).toBe(50)
})
