import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createNode, type QueueOptions } from '../../../../src/index.ts'
import { STORAGES } from '../../../support/nodes.ts'
import { ACCOUNT, OVERLAP_WARNING, payments, STRICT, waitForVeto } from './payments.ts'

describe.each(STORAGES)('siblings on %s', (_, storage) => {
  async function start(queue: QueueOptions, waitMs: number) {
    const warn = vi.fn()
    const settings = { ...(await storage()), host: '127.0.0.1', port: 0, monitoringEnabled: false }
    const node = await createNode(settings, { logSink: warn })
    onTestFinished(() => node.stop())
    await node.start()
    await node.workflow('account', payments(waitForVeto(waitMs))).ready
    await node.declareQueue('workflow.account', queue)
    const run = await node.workflows.start('account', [5, 10, 15, 20], ACCOUNT)
    return { run, warnings: () => warn.mock.calls.filter(([text]) => OVERLAP_WARNING.test(text)) }
  }

  it('lose no update with strictTurns', async () => {
    const { run, warnings } = await start(STRICT, 300)
    expect([await run.result(), warnings()]).toEqual([50, []])
  })

  it('cause a warning when they overlap', async () => {
    const { warnings } = await start({ maxOpenPerKey: 1 }, 600_000)
    await expect.poll(warnings).toHaveLength(1)
  })
})
