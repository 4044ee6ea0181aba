/** A number beyond 2^53 and a bigint with the same digits stay apart, in each durable storage. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, createNode } from '../../../src/index.ts'
import { STORAGES } from '../../support/nodes.ts'

const VALUE = { number: 2.5e18, bigint: 2_500_000_000_000_000_000n }
const ENCRYPTION = { current: 'k1', keys: { k1: 'ab'.repeat(32) } }

describe.each(STORAGES)('on %s', (_, storage) => {
  it.each([undefined, ENCRYPTION])('both arrive as they were sent (%#)', async (encryption) => {
    const settings = {
      host: '127.0.0.1',
      port: 0,
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
    } as const
    const node = await createNode({ ...settings, ...(await storage()) }, { encryption })
    onTestFinished(() => node.stop())
    await node.start()
    const client = await connect(node.url)
    onTestFinished(() => client.close())
    node.register('mirror', (value: unknown) => value)
    await node.declareQueue('mirror')
    client.consume('mirror', ({ payload }) => payload)
    const worker = client.workflow('measure', async (run, input) => [
      input,
      await run.step('step', () => VALUE),
      await run.call('call', 'mirror', VALUE),
      await run.job('job', 'mirror', VALUE),
      await run.waitFor('reading'),
    ])
    await worker.ready
    const run = await node.workflows.start('measure', VALUE)
    await run.signal('reading', VALUE)
    expect(await run.result()).toEqual(Array(5).fill(VALUE))
    expect(await client.call('mirror', 2_500_000_000_000_000_000n)).toBe(VALUE.bigint)
  })
})
