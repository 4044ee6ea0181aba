import { createClient } from 'redis'
import { afterAll, describe, expect, it } from 'vitest'
import { connect } from '../../src/client-node.ts'
import {
  expectSameOutput,
  NODE_PORT,
  REDIS_PORT,
  startBridge,
  startNode,
  startRedis,
} from './migration.ts'
import { PageProject } from './page-project.ts'

const PAGES = ['docs/build/from-redis.md', 'docs/reference/bridges.md']
const project = await PageProject.open(PAGES, [NODE_PORT, REDIS_PORT])
const redis = await createClient({ url: await startRedis(project) }).connect()
const node = await startNode(project)
const client = await connect(node.url)

afterAll(async () => {
  await Promise.all([redis.close(), client.close()])
  await project.close()
  await node.stop()
})

describe('migrating from Redis', () => {
  it('the sample prints the same output on both systems', () =>
    expectSameOutput(project, 'redis.mts'))

  it('the bridge forwards publications, and survives one that is not JSON', async () => {
    const bridge = await startBridge(project, 'redis-bridge.mts')
    const heard: unknown[] = []
    await client.subscribe('orders.#', ({ payload, topic }) => void heard.push([topic, payload]))
    await redis.publish('orders.eu', 'no JSON')
    await redis.publish('orders.eu', '{"order":8}')
    await expect.poll(() => heard).toEqual([['orders.eu', { order: 8 }]])
    bridge.process.kill('SIGKILL')
    await bridge.finished
  })

  it('the bridge moves jobs in order, starting with the one that a killed bridge was holding', async () => {
    await redis.lPush('mails:moving', '1')
    await redis.lPush('mails', ['2', '3'])
    await startBridge(project, 'redis-bridge.mts')
    const jobs: unknown[] = []
    const consumer = client.consume('mails', ({ payload }) => void jobs.push(payload))
    await expect.poll(() => jobs).toEqual([1, 2, 3])
    await expect.poll(() => redis.exists(['mails', 'mails:moving'])).toBe(0)
    await consumer.stop()
  })
})
