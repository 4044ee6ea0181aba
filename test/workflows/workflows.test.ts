/** Tests workflows in memory and in SQLite. workflows.system.test.ts does so for PostgreSQL. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../src/index.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { suspended, workflowPromises } from './promises.ts'

describe('workflows in memory', () => {
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair(() => ({}))
  })
  afterAll(() => stopAll(nodes))
  workflowPromises(() => nodes)
})

describe('workflows in SQLite', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-workflows-'))
  const stored = (name: string): SettingsInput => ({
    persistenceConfig: { mode: 'sqlite', dataDir: join(folder, name), sqliteSynchronous: 'OFF' },
  })
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair(stored)
  })
  afterAll(async () => {
    await stopAll(nodes)
    rmSync(folder, { recursive: true })
  })
  workflowPromises(() => nodes)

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
