import { once } from 'node:events'
import { describe, expect, it, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import {
  type Client,
  connect,
  createNode,
  type Message,
  type Node,
  RawJson,
} from '../../../src/index.ts'

async function startNode(clientMessageBytesMax?: number): Promise<Node> {
  const settings = { monitoringEnabled: false, logLevel: 'CRITICAL' } as const
  const node = await createNode({ ...settings, clientMessageBytesMax })
  await node.start()
  onTestFinished(() => node.stop())
  return node
}

/** Returns a client that has published enough messages at once to have negotiated batching. */
async function busyClient(node: Node): Promise<Client> {
  const client = await connect(node.url)
  onTestFinished(() => client.close())
  await Promise.all([1, 2, 3].map((n) => client.publish('elsewhere', n)))
  return client
}

/**
 * Returns the roles of the frames that a plain subscriber receives before the result of a function
 * that publishes four messages.
 */
async function rolesFor(node: Node, offer: object): Promise<string[]> {
  const socket = new WebSocket(node.url)
  onTestFinished(() => socket.terminate())
  await once(socket, 'open')
  const patterns = [{ pattern: 'a' }]
  const subscription = { subscription_id: 's', patterns, subscriber: 'me', created_at: 1 }
  socket.send(JSON.stringify({ role: 'pubsub-subscribe', subscription, u: '1', ...offer }))
  await once(socket, 'message')
  const roles: string[] = []
  socket.on('message', (data) => roles.push(JSON.parse(`${data}`).role ?? 'result'))
  node.register('work', () => [1, 2, 3, 4].map((n) => node.publish('a', n)))
  socket.send(JSON.stringify({ role: 'rpc', u: '2', cmds: [{ name: 'w', fun: 'work', args: [] }] }))
  while (!roles.includes('result')) await once(socket, 'message')
  return roles.slice(0, roles.indexOf('result'))
}

describe('many publications at once', () => {
  it('reach a subscriber that supports batches as one immediate message followed by one batch', async () => {
    expect(await rolesFor(await startNode(), { batches: true })).toEqual([
      'pubsub-notification',
      'pubsub-notification-batch',
    ])
  })

  it('reach any other subscriber one by one', async () => {
    expect(await rolesFor(await startNode(), {})).toEqual(Array(4).fill('pubsub-notification'))
  })

  it('arrive complete and in order across all subscriptions, before they are acknowledged', async () => {
    const client = await busyClient(await startNode())
    const received: Message[] = []
    for (const pattern of ['a.*', 'b.*'])
      await client.subscribe(pattern, (one) => received.push(one))
    const sent = Array.from({ length: 150 }, (_, n) => ({
      topic: `${n % 50 < 40 ? 'a' : 'b'}.${n >> 2}`,
      payload: n === 70 ? 'x'.repeat(50_000) : { n, big: 2n ** 60n },
      headers: n % 7 === 0 ? { priority: n } : {},
    }))
    await Promise.all(
      sent.map(({ headers, payload, topic }) => client.publish(topic, payload, headers)),
    )
    expect(received.map(({ headers, payload, topic }) => ({ topic, payload, headers }))).toEqual(
      sent,
    )
    expect(new Set(received.map(({ publisher }) => publisher))).toEqual(
      new Set([client.stats().clientId]),
    )
    expect(received.every(({ timestamp }) => timestamp > 1e9)).toBe(true)
  })

  it('give each subscriber only its own messages', async () => {
    const node = await startNode()
    const received = { a: [] as unknown[], b: [] as unknown[] }
    const [one, other] = [await busyClient(node), await busyClient(node)]
    await one.subscribe('a', ({ payload }) => received.a.push(payload))
    await other.subscribe('b', ({ payload }) => received.b.push(payload))
    await Promise.all([0, 1, 2, 3].map((n) => one.publish(n % 2 === 0 ? 'a' : 'b', n)))
    await other.call('echo', 1)
    expect(received).toEqual({ a: [0, 2], b: [1, 3] })
  })

  it('are refused individually', async () => {
    const client = await busyClient(await startNode())
    const outcomes = await Promise.allSettled(
      ['a', '.'.repeat(64), 'b'].map((topic) => client.publish(topic, 1)),
    )
    expect(outcomes).toMatchObject([
      { status: 'fulfilled' },
      { reason: { name: 'OperationRefusedError', message: expect.stringContaining('segments') } },
      { status: 'fulfilled' },
    ])
  })

  it('are not affected by one publication with invalid raw JSON', async () => {
    const node = await startNode()
    const client = await busyClient(node)
    const received: unknown[] = []
    await client.subscribe('a', ({ payload }) => received.push(payload))
    const invalid = { line: new RawJson('{"n":}') }
    node.publish('a', 1)
    expect(() => node.publish('a', invalid)).toThrow('not valid JSON')
    const outcomes = await Promise.allSettled(
      [2, invalid, new RawJson('3')].map((payload) => client.publish('a', payload)),
    )
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    expect(received).toEqual([1, 2, 3])
  })

  it('count as received only until their subscriber unsubscribes', async () => {
    const client = await busyClient(await startNode())
    const subscription = await client.subscribe('a', ({ payload }) => {
      if (payload === 2) void subscription.unsubscribe()
    })
    await Promise.all([1, 2, 3, 4].map((n) => client.publish('a', n)))
    expect(client.stats().messagesReceived).toBe(2)
  })

  it('get through a node that accepts only small messages', async () => {
    const client = await busyClient(await startNode(2048))
    await Promise.all(Array.from({ length: 20 }, () => client.publish('a', 'x'.repeat(1000))))
    expect(client.stats().reconnects).toBe(0)
  })
})
