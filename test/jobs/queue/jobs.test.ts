/**
 * Tests jobs in queues in memory and in SQLite, each through two nodes. features.system.test.ts
 * runs the same tests for PostgreSQL.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect, connectCluster, type Node, type SettingsInput } from '../../../src/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { sampleTests } from '../../support/sampled.ts'
import { deliveryPromises } from './deliveries.ts'
import { jobErrorPromises } from './job-errors.ts'
import { start, startPair, stopAll } from './job-nodes.ts'
import { jobRetryPromises } from './job-retries.ts'
import { jobPromises } from './jobs.ts'

describe('jobs in memory', () => {
  let nodes: [Node, Node]
  beforeAll(async () => {
    nodes = await startPair(() => ({}))
  })
  afterAll(() => stopAll(nodes))
  jobPromises(() => nodes)
  describe('errors', () => jobErrorPromises(() => nodes))
  describe('retries of jobs', () => jobRetryPromises(() => nodes))
  describe('deliveries', () => deliveryPromises(() => nodes))

  it('are accessible only to tokens that list the job functions', async () => {
    const node = await start('Cy', {
      authTokens: { sender: 's', submitter: 'j', worker: 'w' },
      tokenRights: {
        sender: { call: ['queue_send'] },
        submitter: { call: ['queue_job_submit'] },
        worker: { call: ['queue_receive'] },
      },
    })
    onTestFinished(() => node.stop())
    await addQueue(node, 'jobs')
    await using sender = await connect({ url: node.url, authToken: 's' })
    await using submitter = await connect({ url: node.url, authToken: 'j' })
    await using worker = await connect({ url: node.url, authToken: 'w' })
    const forbidden = { code: 'forbidden' }
    const job = await submitter.submit('jobs', 1)
    await expect(job.cancel()).rejects.toMatchObject(forbidden)
    await expect(sender.submit('jobs', 2)).rejects.toMatchObject(forbidden)
    await expect(sender.job('jobs', job.id).result()).rejects.toMatchObject(forbidden)
    // These would show jobs that no consumer is given, such as cancelled and delayed ones.
    await expect(worker.jobs.list('jobs')).rejects.toMatchObject(forbidden)
    await expect(worker.jobs.details('jobs', job.id)).rejects.toMatchObject(forbidden)
    worker.consume('jobs', () => 'done')
    expect(await job.result()).toBe('done')
  })
})

describe('jobs in SQLite', () => {
  sampleTests()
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
  describe('errors', () => jobErrorPromises(() => nodes))
  describe('retries of jobs', () => jobRetryPromises(() => nodes))
  describe('deliveries', () => deliveryPromises(() => nodes))

  it('survive a restart of their node, along with their outcomes and waiters', async () => {
    const [ada, bob] = nodes
    await using client = await connectCluster({ seeds: [ada.url, bob.url] })
    const [early, late] = [await client.submit('of-bob', 1), await client.submit('of-ada', 2)]
    const both = await client.submit('of-bob', 3, { after: [early, late] })
    const consumer = ada.consume('of-bob', () => 'early')
    await early.result()
    await consumer.stop()
    const result = both.result()
    await bob.stop()
    ada.consume('of-ada', () => 'late')
    nodes[1] = await start('Bob', { ...stored('Bob'), peers: [ada.url] })
    nodes[1].consume('of-bob', ({ results }) => results)
    expect(await result).toEqual(['early', 'late'])
    expect(await early.result()).toBe('early')
  })
})
