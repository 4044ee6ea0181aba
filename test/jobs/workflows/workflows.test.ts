/**
 * Tests workflows in memory, and across a restart in SQLite. sqlite.system.test.ts and
 * workflows.system.test.ts check the same promises in SQLite and in PostgreSQL.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect, createNode, type Node, type SettingsInput } from '../../../src/index.ts'
import { sampleTests } from '../../support/sampled.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { suspended } from './flows.ts'
import { workflowPromises } from './promises.ts'

describe('workflows in memory', () => {
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair(() => ({}))
  })
  afterAll(() => stopAll(nodes))
  describe('keep the promises', () => {
    sampleTests()
    workflowPromises(() => nodes)
  })

  it('take no signal from a token that may only submit jobs', async () => {
    const node = await createNode({
      port: 0,
      logLevel: 'CRITICAL',
      authTokens: { submitter: 'j' },
      tokenRights: { submitter: { call: ['queue_job_submit'] } },
    })
    onTestFinished(() => node.stop())
    node.workflow('refund', (run, isLarge) => (isLarge ? run.waitFor('approval') : 'refunded'))
    await node.start()
    await using client = await connect({ url: node.url, authToken: 'j' })
    const large = await client.workflows.start('refund', true)
    await expect(large.signal('approval', 'yes')).rejects.toMatchObject({ code: 'forbidden' })
    // A worker submits a job like this one to learn the outcome of `run.job`.
    const relay = await client.submit('workflow.refund', false, {
      messageId: 'approval',
      headers: { 'x-mpreg-job-relay': large.id },
      after: [await client.workflows.start('refund', false)],
    })
    await relay.result().catch(() => {})
    await node.workflows.get('refund', large.id).signal('approval', 'no')
    expect(await large.result()).toBe('no')
  })
})

describe('workflows in SQLite', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-workflows-'))
  const stored = (name: string): SettingsInput => ({
    persistenceConfig: { mode: 'sqlite', dataDir: join(folder, name), sqliteSynchronous: 'OFF' },
  })
  afterAll(() => rmSync(folder, { recursive: true }))

  it('sleep and wait across a restart of a node that has no other queue', async () => {
    let ran = 0
    async function boot(): Promise<Node> {
      const node = await createNode({ ...stored('Cy'), port: 0, logLevel: 'CRITICAL' })
      node.workflow('order', async (run) => {
        await Promise.all([run.step('count', () => ++ran), run.sleep('nap', 500)])
        return [ran, await run.waitFor('go')]
      })
      await node.start()
      return node
    }
    const first = await boot()
    const run = await first.workflows.start('order', null)
    await run.signal('go', 'early')
    await suspended(run)
    await first.stop()
    const second = await boot()
    expect(await second.workflows.get('order', run.id).result()).toEqual([1, 'early'])
    await second.stop()
  })
})
