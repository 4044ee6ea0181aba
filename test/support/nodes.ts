/**
 * Starts nodes of any release in the test's process, on a storage that lasts as long as the test.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import type * as Mpreg from '../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../node/storage/postgres-server.ts'

const QUIET = {
  host: '127.0.0.1',
  port: 0,
  logLevel: 'CRITICAL',
  monitoringEnabled: false,
} as const

export async function startNode(release: typeof Mpreg, settings: Mpreg.SettingsInput = {}) {
  const node = await release.createNode({ ...QUIET, ...settings })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

export async function inSqlite(): Promise<Mpreg.SettingsInput> {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-workflows-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  return { name: 'oak', persistenceConfig: { mode: 'sqlite', dataDir } }
}

export async function inPostgres(): Promise<Mpreg.SettingsInput> {
  const server = await createPostgresServer()
  onTestFinished(() => server.dispose())
  await server.start()
  return { databaseUrl: server.url }
}

export const STORAGES = [
  ['SQLite', inSqlite] as const,
  ...(isPostgresNeeded ? [['PostgreSQL', inPostgres] as const] : []),
]

export async function clientOf(release: typeof Mpreg, url: string, authToken?: string) {
  const client = await release.connect({ url, authToken, env: createRealEnv({ log: silentLog }) })
  onTestFinished(() => client.close())
  return client
}
