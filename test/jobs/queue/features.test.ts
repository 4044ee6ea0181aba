/**
 * Queues keep the same promises in memory and in SQLite. features.system.test.ts adds PostgreSQL.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe } from 'vitest'
import type { Node } from '../../../src/node/app/index.ts'
import { sampleTests } from '../../support/sampled.ts'
import { queueFeatures } from './features.ts'
import { keyFeatures } from './key-features.ts'
import { startQueueNode } from './start-queue-node.ts'

describe('queues in memory', () => {
  let node: Node
  beforeAll(async () => {
    node = await startQueueNode('Ada', {})
  })
  afterAll(() => node.stop())
  queueFeatures(() => [node, node])
  keyFeatures(() => [node, node])
})

describe('queues in SQLite', () => {
  sampleTests()
  const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-features-'))
  let node: Node
  beforeAll(async () => {
    node = await startQueueNode('Ada', { persistenceConfig: { mode: 'sqlite', dataDir } })
  })
  afterAll(async () => {
    await node.stop()
    rmSync(dataDir, { recursive: true })
  })
  queueFeatures(() => [node, node])
  keyFeatures(() => [node, node])
})
