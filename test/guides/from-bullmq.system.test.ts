import { writeFileSync } from 'node:fs'
import path from 'node:path'
import { Queue } from 'bullmq'
import { afterAll, describe, expect, it } from 'vitest'
import {
  expectSameOutput,
  NODE_PORT,
  REDIS_PORT,
  startBridge,
  startNode,
  startRedis,
} from './migration.ts'
import { PageProject } from './page-project.ts'

const project = await PageProject.open('docs/build/from-bullmq.md', [NODE_PORT, REDIS_PORT])
await startRedis(project)
const old = new Queue('mails', {
  connection: { host: '127.0.0.1', port: project.port(REDIS_PORT) },
})
const node = await startNode(project)

/** The guide's first program, written for BullMQ. */
const BEFORE = `import { Queue, QueueEvents, Worker } from 'bullmq'

const connection = { host: '127.0.0.1', port: ${project.port(REDIS_PORT)} }
const queue = new Queue('bills', { connection, defaultJobOptions: { attempts: 3 } })
const events = new QueueEvents('bills', { connection })
await events.waitUntilReady()
const worker = new Worker<{ order: number }>(
  'bills',
  async ({ attemptsMade, data }) => {
    if (attemptsMade === 0) throw new Error('the printer is busy')
    return \`bill \${data.order}, at attempt \${attemptsMade + 1}\`
  },
  { connection, concurrency: 4 },
)

const job = await queue.add('bill', { order: 7 })
console.log(await job.waitUntilFinished(events))
await Promise.all([worker.close(), events.close(), queue.close()])
`
writeFileSync(path.join(project.folder, 'before.mts'), BEFORE)

afterAll(async () => {
  await old.close()
  await project.close()
  await node.stop()
})

describe('migrating from BullMQ', () => {
  it('the sample prints the same output on both systems', () => expectSameOutput(project))

  it('the bridge moves waiting and delayed jobs once, and keeps those that a full queue rejects', async () => {
    await node.declareQueue('mails', { maxSize: 1 })
    await old.addBulk([1, 2].map((data) => ({ name: 'welcome', data })))
    await old.add('reminder', 3, { delay: 100 })
    const bridge = await startBridge(project)
    await expect.poll(() => bridge.stderr).toContain('stays in Redis')

    const got: string[] = []
    node.consume('mails', ({ payload, topic }) => void got.push(`${topic} ${payload}`))

    const counts = () => old.getJobCounts('completed', 'failed', 'delayed')
    await expect.poll(counts).toEqual({ completed: 3, failed: 0, delayed: 0 })
    await expect.poll(() => got.toSorted()).toEqual(['reminder 3', 'welcome 1', 'welcome 2'])
    bridge.process.kill('SIGTERM')
    expect(await bridge.finished).toMatchObject({ code: 0 })
  })
})
