import { expect, it } from 'vitest'
import * as present from '../../src/index.ts'
import { ACCOUNT, payments, STRICT, waitForVeto } from '../jobs/workflows/slots/payments.ts'
import { startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const old: typeof present = await import(buildRelease('0.7.0').module('index.js'))

it('keeps strict turns while the queue is on a node that does not know the option', async () => {
  const node = await startNode(old, {})
  await using worker = await present.connect(node.url)
  await worker.workflow('account', payments(waitForVeto(300)), { queue: STRICT }).ready
  const run = await worker.workflows.start('account', [10, 20], ACCOUNT)
  expect(await run.result()).toBe(70)
})
