/** Starts nodes in the test's process, on a storage that lasts as long as the test. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { createNode, type SettingsInput } from '../../src/index.ts'
import { isPostgresNeeded } from '../node/storage/postgres-server.ts'
import { createDatabase } from '../node/storage/shared-postgres.ts'
import { stopNow } from './stop-now.ts'

const QUIET = {
  host: '127.0.0.1',
  port: 0,
  logLevel: 'CRITICAL',
  monitoringEnabled: false,
} as const

export async function startNode(settings: SettingsInput = {}) {
  const node = await createNode({ ...QUIET, ...settings })
  onTestFinished(() => stopNow(node))
  await node.start()
  return node
}

export async function inSqlite(): Promise<SettingsInput> {
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-workflows-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  return { name: 'oak', persistenceConfig: { mode: 'sqlite', dataDir } }
}

export async function inPostgres(): Promise<SettingsInput> {
  const database = await createDatabase()
  onTestFinished(() => database.dispose())
  return { databaseUrl: database.url }
}

export const STORAGES = [
  ['SQLite', inSqlite] as const,
  ...(isPostgresNeeded ? [['PostgreSQL', inPostgres] as const] : []),
]
