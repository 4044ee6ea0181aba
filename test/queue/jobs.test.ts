/** Jobs in queues in memory, in SQLite and in PostgreSQL, each asked at two nodes. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe } from 'vitest'
import { createNode, type Node, type SettingsInput } from '../../src/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../storage/postgres-server.ts'
import { jobPromises } from './jobs.ts'

async function start(name: string, more: SettingsInput = {}): Promise<Node> {
  const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' } as const
  const node = await createNode({ ...settings, name, enableDefaultQueue: true, ...more })
  await node.start()
  return node
}

/** Two nodes that know each other's functions. */
async function startPair(settingsOf: (name: string) => SettingsInput): Promise<[Node, Node]> {
  const ada = await start('Ada', settingsOf('Ada'))
  const bob = await start('Bob', { ...settingsOf('Bob'), peers: [ada.url] })
  await ada.queues?.durable.create('of-ada')
  await bob.queues?.durable.create('of-bob')
  await Promise.all([ada.queues?.isKnown('of-bob', 60_000), bob.queues?.isKnown('of-ada', 60_000)])
  return [ada, bob]
}

const stopAll = (nodes: readonly Node[]) => Promise.all(nodes.map((node) => node.stop()))

describe('jobs in memory', () => {
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair(() => ({}))
  })
  afterAll(() => stopAll(nodes))
  jobPromises(() => nodes)
})

describe('jobs in SQLite', () => {
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-jobs-'))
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
  jobPromises(() => nodes)
})

describe.runIf(isPostgresNeeded)('jobs in PostgreSQL', () => {
  let server: PostgresServer
  let nodes: [Node, Node]
  const shared = (): SettingsInput => ({
    persistenceConfig: { mode: 'postgres', postgresUrl: server.url },
  })
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    nodes = await startPair(shared)
  })
  afterAll(async () => {
    await stopAll(nodes)
    await server.dispose()
  })
  jobPromises(() => nodes)
})
