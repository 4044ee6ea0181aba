/** Queues in PostgreSQL, served by two nodes, keep the same promises as those of a single node. */

import { afterAll, beforeAll, describe } from 'vitest'
import type { Node } from '../../../src/node/app/index.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { sampleTests } from '../../support/sampled.ts'
import { deliveryPromises } from './deliveries.ts'
import { queueFeatures } from './features.ts'
import { jobErrorPromises } from './job-errors.ts'
import { jobRetryPromises } from './job-retries.ts'
import { jobPromises } from './jobs.ts'
import { keyFeatures } from './key-features.ts'
import { startQueueNode } from './start-queue-node.ts'
import { transactionFeatures } from './transaction-features.ts'

describe.runIf(isPostgresNeeded)('queues in PostgreSQL', () => {
  let server: PostgresServer
  let nodes: readonly [Node, Node]
  beforeAll(async () => {
    server = await createPostgresServer()
    await server.start()
    const persistenceConfig = { mode: 'postgres', postgresUrl: server.url } as const
    const ada = await startQueueNode('Ada', { persistenceConfig })
    nodes = [ada, await startQueueNode('Bob', { persistenceConfig, peers: [ada.url] })]
  })
  afterAll(async () => {
    for (const node of nodes) await node.stop()
    await server.dispose()
  })
  describe('as in memory', () => {
    sampleTests()
    queueFeatures(() => nodes)
    keyFeatures(() => nodes)
    describe('jobs', () => jobPromises(() => nodes))
    describe('errors of jobs', () => jobErrorPromises(() => nodes))
    describe('retries of jobs', () => jobRetryPromises(() => nodes))
    describe('deliveries', () => deliveryPromises(() => nodes))
  })
  transactionFeatures(
    () => nodes,
    () => server.url,
  )
})
