/** Tests two nodes of one cluster that are both linked to a Python node in another cluster. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { createNode, type Node, type NodeQueues } from '../../../src/node/app/index.ts'
import { createMemoryNetwork } from '../../support/memory-network.ts'
import { PythonNode } from './python-node.ts'
import type { Json } from './scripted-peer.ts'

async function setUp() {
  const env = createVirtualEnv({ seed: 5, startWall: 1_795_490_050 })
  const network = createMemoryNetwork({ env, delayMs: 1 })
  const python = new PythonNode({ env, network, port: 21040, clusterId: 'lyon' })
  await python.listen()
  const nodes: Node[] = []
  for (const port of [21050, 21060]) {
    const node = await createNode(
      {
        port,
        clusterId: 'berlin',
        gossipInterval: 0.5,
        monitoringEnabled: false,
        logLevel: 'CRITICAL',
        enableDefaultQueue: true,
        peers: [python.url, ...nodes.map(({ url }) => url)],
        federationConfig: {
          federationMode: 'explicit_bridging',
          explicitBridges: [{ remoteClusterId: 'lyon' }],
          allowedForeignClusterIds: ['lyon', 'nice'],
        },
      },
      { env, network },
    )
    nodes.push(node)
    const starting = node.start()
    await env.advance(500)
    await starting
  }
  await env.advance(3_000)
  onTestFinished(async () => {
    const stopping = Promise.all([...nodes.map((node) => node.stop()), python.stop()])
    await env.advance(5_000)
    await stopping
  })
  const [first, second] = nodes as [Node, Node]
  expect(python.linked).toEqual([first.url, second.url])

  /** Makes the Python node announce a queue named `invoices`. */
  async function announceQueue(): Promise<void> {
    const at = env.clock.wall()
    for (const { url } of nodes) {
      const gossip = python.recorded('catalog-snapshot-functions', url)
      const message = gossip.payload as Json
      const entry = {
        queue_name: 'invoices',
        cluster_id: 'lyon',
        node_id: python.url,
        delivery_guarantees: ['at_least_once'],
        health: 'healthy',
        current_subscribers: 0,
        metadata: { queue_type: 'fifo', max_size: '10000' },
        scope: 'zone',
        tags: [],
        advertised_at: at,
        ttl_seconds: 300,
      }
      python.sayTo(url, {
        ...gossip,
        payload: {
          ...message,
          payload: { ...(message.payload as Json), functions: [], queues: [entry] },
        },
      })
    }
    await env.advance(500)
  }

  return {
    env,
    python,
    first,
    second,
    announceQueue,
    queuesOf: (node: Node) => node.queues as NodeQueues,
  }
}

describe('a queue on a foreign Python node', () => {
  it('gets one copy of each message, whichever node sends it, and the sender gets a confirmation', async () => {
    const { announceQueue, env, first, python, queuesOf, second } = await setUp()
    await announceQueue()
    const sends = [first, second].map((node, n) => queuesOf(node).sendAnywhere('invoices', n))
    await env.advance(1_000)
    expect(await Promise.all(sends)).toMatchObject([{ success: true }, { success: true }])
    await env.advance(130_000)
    expect(python.enqueued.map(({ payload }) => payload)).toEqual([0, 1])
  })

  it('delivers its messages to a subscriber on any node', async () => {
    const { announceQueue, env, python, queuesOf, second } = await setUp()
    const got: string[] = []
    queuesOf(second).subscribeAnywhere({
      subscriberId: 's',
      queuePattern: 'inv*',
      deliver: ({ payload }) => void got.push(payload.text),
    })
    await announceQueue()
    const asked = python.heard.flatMap(({ frame }) => {
      const payload = (frame.payload as Json | undefined)?.payload as Json | undefined
      return payload?.kind === 'queue_subscribe' ? [payload] : []
    })
    expect(asked).toHaveLength(1)
    python.deliver(asked[0] as Json, 42)
    await env.advance(100)
    expect(got).toEqual(['42'])
  })
})

describe('a publication', () => {
  it('that a foreign Python node forwards reaches each subscriber once', async () => {
    const { env, first, python, second } = await setUp()
    const got: string[] = []
    for (const node of [first, second])
      node.subscribe(['news.#'], ({ topic }) => void got.push(`${topic} at ${node.url}`))
    for (const { url } of [first, second]) python.sayTo(url, python.recorded('catalog-topic', url))
    await env.advance(1_000)
    first.publish('news.one', 1)
    second.publish('news.two', 2)
    await env.advance(1_000)
    expect(got.toSorted()).toEqual([
      `news.one at ${first.url}`,
      `news.one at ${second.url}`,
      `news.two at ${first.url}`,
      `news.two at ${second.url}`,
    ])
  })
})

it.each([
  ['lyon', 'is in the destination'],
  ['nice', 'how the route goes on'],
])('follows the route to %s as far as a Python node, without asking it', async (to, advice) => {
  const { env, first, python } = await setUp()
  const gossip = python.recorded('route-advertisement', first.url)
  const route = { destination: { cluster_id: 'nice' }, path: { hops: ['lyon', 'nice'] } }
  Object.assign((gossip.payload as Json).payload as Json, route)
  python.sayTo(first.url, gossip)
  await env.advance(100)
  const asking = first.explain.ask('route', to)
  await env.advance(100)
  const { verdict, walk } = await asking
  expect(verdict).toBe('routed')
  expect(walk).toMatchObject({
    outcome: 'unseen',
    summary: `The route could be followed only as far as node ${python.url} of cluster lyon, which is a Python node.`,
    remedy: expect.stringContaining(advice),
  })
  expect(python.heard.filter(({ text }) => text.includes('"hop"'))).toEqual([])
})
