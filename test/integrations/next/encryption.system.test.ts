import { describe, expect, it, onTestFinished, vi } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { createNextNode, type NextNodeOptions } from '../../../src/next.ts'
import { newName, useDatabase } from '../../jobs/database-client/database.ts'
import { secretOf, withKeys } from '../../jobs/encryption/keys.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'

describe.runIf(isPostgresNeeded)('mpreg/next with encryption', () => {
  const database = useDatabase()
  const clusterId = newName()
  const tasks: (() => Promise<unknown>)[] = []

  async function nodeWith(options: NextNodeOptions) {
    const node = await createNextNode({
      databaseUrl: database.url,
      settings: { clusterId, host: '127.0.0.1', port: 0, monitoringEnabled: false },
      authenticate: () => undefined,
      setup: (node) =>
        void node.workflow('greet', (run, name) => run.step('say', () => `Hello, ${name}`)),
      ...options,
    }).node()
    onTestFinished(() => node.stop())
    return node
  }

  /** Runs the workflow, and returns the key under which its result was stored. */
  async function keyOfRun(node: Node) {
    const run = await node.workflows.start('greet', 'Ada')
    await Promise.all(tasks.splice(0).map((task) => task()))
    expect(await run.result()).toBe('Hello, Ada')
    const rows = await database.sql('SELECT result FROM mpreg.job WHERE name = $1', [run.id])
    return /mpreg-encrypted:1:(\w+)/.exec(JSON.stringify(rows))?.[1]
  }

  it('encrypts on a serverless host', async () => {
    const after = (task: () => Promise<unknown>) => void tasks.push(task)
    const serverless = { after, secret: 'secret', forMs: 60_000 }
    expect(await keyOfRun(await nodeWith({ encryption: withKeys('k1'), serverless }))).toBe('k1')
  })

  it('encrypts in a server, and follows an edit of the option under next dev', async () => {
    vi.stubEnv('NODE_ENV', 'development')
    vi.stubEnv('__NEXT_DEV_SERVER', '1')
    onTestFinished(() => void vi.unstubAllEnvs())
    const edited = (current: string) =>
      nodeWith({ encryption: { current, keys: (id) => secretOf(id) } })
    const first = await edited('k1')
    expect(await keyOfRun(first)).toBe('k1')
    expect((await edited('k1')).instanceId).toBe(first.instanceId)
    expect(await keyOfRun(await edited('k2'))).toBe('k2')
  })
})
