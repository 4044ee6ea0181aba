/**
 * The same promises for queues in memory, in SQLite, and in PostgreSQL, where two nodes serve them.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../src/node/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../storage/postgres-server.ts'
import { queueFeatures } from './features.ts'
import { jobPromises } from './jobs.ts'
import { keyFeatures } from './key-features.ts'
import { transactionFeatures } from './transaction-features.ts'

async function start(name: string, more: SettingsInput): Promise<Node> {
  const node = await createNode({
    host: '127.0.0.1',
    port: 0,
    name,
    enableDefaultQueue: true,
    logLevel: 'CRITICAL',
    ...more,
  })
  await node.start()
  return node
}

describe('queues in memory', () => {
  let node: Node
  beforeAll(async () => {
    node = await start('Ada', {})
  })
  afterAll(() => node.stop())
  queueFeatures(() => [node, node])
  keyFeatures(() => [node, node])
})

describe('queues in SQLite', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-features-'))
  let node: Node
  beforeAll(async () => {
    node = await start('Ada', { persistenceConfig: { mode: 'sqlite', dataDir } })
  })
  afterAll(async () => {
    await node.stop()
    rmSync(dataDir, { recursive: true })
  })
  queueFeatures(() => [node, node])
  keyFeatures(() => [node, node])
})

describe.runIf(isPostgresNeeded)('queues in PostgreSQL', () => {
  let server: PostgresServer
  let nodes: readonly [Node, Node]
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    const persistenceConfig = { mode: 'postgres', postgresUrl: server.url } as const
    const ada = await start('Ada', { persistenceConfig })
    nodes = [ada, await start('Bob', { persistenceConfig, peers: [ada.url] })]
  })
  afterAll(async () => {
    for (const node of nodes) await node.stop()
    await server.dispose()
  })
  queueFeatures(() => nodes)
  keyFeatures(() => nodes)
  describe('jobs', () => jobPromises(() => nodes))
  transactionFeatures(
    () => nodes,
    () => server.url,
  )
})
