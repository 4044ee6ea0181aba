import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import {
  type Client,
  collectTopicMetrics,
  connect,
  forwardTopics,
  type Message,
  subscribeToLogs,
} from '../../../src/client-node.ts'
import { createNode, type Node } from '../../../src/node/app/index.ts'

let node: Node
let client: Client

beforeAll(async () => {
  node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  await node.start()
  client = await connect(node.url)
})

afterAll(async () => {
  await client.close()
  await node.stop()
})

describe('topic helpers', () => {
  it('subscribe to logs, count messages, and forward each message once without looping on their own output', async () => {
    const logs: Message[] = []
    const forwarded = Promise.withResolvers<Message>()
    await subscribeToLogs(client, (message) => logs.push(message))
    const metrics = await collectTopicMetrics(client, ['logs.#', 'copy.#'])
    await forwardTopics(client, ['logs.#', 'copy.#'], { prefix: 'copy' })
    await client.subscribe('copy.#', forwarded.resolve)
    expect(metrics.snapshot()).toEqual({
      messageCount: 0,
      topicsSeen: [],
      publishersSeen: [],
      lastMessageTime: undefined,
    })
    await client.publish('logs.disk', 'almost full', { priority: 3 })
    expect(await forwarded.promise).toMatchObject({
      topic: 'copy.logs.disk',
      payload: 'almost full',
      headers: { priority: 3 },
    })
    await client.call('echo', 'the node has delivered what came before this')
    expect(logs).toMatchObject([{ payload: 'almost full' }])
    expect(metrics.snapshot()).toMatchObject({
      messageCount: 2,
      topicsSeen: ['logs.disk', 'copy.logs.disk'],
      publishersSeen: [client.stats().clientId],
      lastMessageTime: (await forwarded.promise).timestamp,
    })
    await Promise.all(client.subscriptions().map((subscription) => subscription.unsubscribe()))
    expect(client.subscriptions()).toEqual([])
  })
})
