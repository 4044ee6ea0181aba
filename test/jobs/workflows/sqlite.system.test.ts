/** Workflows in SQLite keep the same promises as those in memory. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { connect, type Node, type SettingsInput } from '../../../src/index.ts'
import { sampled, sampleTests } from '../../support/sampled.ts'
import { startPair, stopAll } from '../queue/job-nodes.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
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
  describe('keep the promises', () => {
    sampleTests()
    workflowPromises(() => nodes)
  })

  it('give slots as the model does', () => checkSlots(inSqlite, 2, sampled(80)))

  it('stay closed for signals while their node restarts', async () => {
    let node = await startQueueNode('Di', stored('closed'))
    onTestFinished(() => node.stop())
    const port = Number(new URL(node.url).port)
    await using client = await connect(node.url)
    await node.declareQueue('workflow.closing')
    const { id, queue } = await client.workflows.start('closing', null)
    const ask = (fun: string, more: object) =>
      client.callWith({ kwargs: { queue_name: queue, subscriber_id: 'one', ...more } }, fun)
    const [{ attempt, token }] = (await ask('queue_receive', { wait_seconds: 20 })) as [
      { attempt: number; token: string },
    ]
    const closing = await ask('queue_job_close', { job_id: id, attempt, token, signals: 0 })
    expect(closing).toEqual({ outcome: 'closed' })
    await node.stop()
    node = await startQueueNode('Di', { ...stored('closed'), port })
    const run = node.workflows.get('closing', id)
    await vi.waitUntil(async () => (await run.status()).state === 'running', { timeout: 20_000 })
    await expect(run.signal('late', null)).rejects.toThrow('was not stored')
  })

  it('stay with the worker that is in a step while their node restarts', async () => {
    let node = await startQueueNode('Cy', stored('restarted'))
    onTestFinished(() => node.stop())
    const port = Number(new URL(node.url).port)
    const client = await connect(node.url)
    const gate = Promise.withResolvers<string>()
    let attempts = 0
    client.workflow('long', (run, isLong: boolean) =>
      isLong ? run.step('work', () => ++attempts && gate.promise) : 'short',
    )
    const run = await client.workflows.start('long', true)
    await vi.waitUntil(() => attempts > 0, { timeout: 20_000 })
    await node.stop()
    node = await startQueueNode('Cy', { ...stored('restarted'), port })
    // A second delivery of the long run would come before this one.
    await (await node.workflows.start('long', false)).result()
    gate.resolve('done')
    expect([await run.result(), attempts]).toEqual(['done', 1])
    expect((await client.jobs.details(run.queue, run.id))?.attempts).toBe(1)
    await client.close()
  })
})
