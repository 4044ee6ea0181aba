/** Workflows in SQLite keep the same promises as those in memory. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, it } from 'vitest'
import type { Node, SettingsInput } from '../../src/index.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { inSqlite } from './generated/worlds.ts'
import { workflowPromises } from './promises.ts'
import { checkSlots } from './slots/compare.ts'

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

  it('give slots as the model does', () => checkSlots(inSqlite, 2))
})
