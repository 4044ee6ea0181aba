/** Tests what real nodes know about each other, as one of them reports it. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { MANAGEMENT_ROOT } from '../../../src/core/wire/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

describe('a node that is asked about the fabric', () => {
  let front: MonitoredNode
  let shop: MonitoredNode
  const ask = async (where: string) => (await front.json(MANAGEMENT_ROOT + where)).body
  const shopPath = () => encodeURIComponent(shop.node.url)

  beforeAll(async () => {
    front = await startMonitored({ name: 'front', enableDefaultCache: true })
    shop = await startMonitored(
      { name: 'shop', connect: front.node.url, enableDefaultQueue: true },
      (node) => {
        node.register('price', () => 5)
        node.register('broken', () => {
          throw new Error('no prices today')
        })
      },
    )
    await addQueue(shop.node, 'orders')
    await waitUntil(
      'the queue is known',
      async () => (await ask('/catalog?type=queues')).queues.length > 0,
    )
    await waitUntil('the node is listed', async () => (await ask('/nodes')).nodes.length === 2)
  })
  afterAll(async () => {
    await shop.stop()
    await front.stop()
  })

  it('knows the names and versions of the other nodes', async () => {
    const nodes = await waitUntil('both are listed', async () => {
      const listed = (await ask('/nodes')).nodes
      return listed.length === 2 && listed
    })
    expect(
      nodes.map(({ name, version }: Record<string, string>) => [name, version]).sort(),
    ).toEqual([
      ['front', expect.stringMatching(/^\d/)],
      ['shop', expect.stringMatching(/^\d/)],
    ])
  })

  it('has the metrics of the other nodes', async () => {
    const row = await waitUntil(
      'the other node has reported',
      async () => {
        const { nodes } = await ask('/nodes')
        return nodes.find(
          (node: Record<string, unknown>) => node.name === 'shop' && node.memory_bytes !== null,
        )
        // A node measures every five seconds, and reports about as often.
      },
      40_000,
    )
    expect(row).toMatchObject({
      messages_waiting: 0,
      started_at: expect.any(Number),
      observed_at: expect.any(Number),
    })
  })

  it('fetches the details of another node from that node', async () => {
    const { node } = await ask(`/nodes/${shopPath()}`)
    expect(node).toMatchObject({
      name: 'shop',
      answers: true,
      links: [{ name: 'front', status: 'up' }],
    })
    expect(node.memory_bytes ?? node.started_at).toBeGreaterThan(0)
    expect(node.work.map(({ kind, name }: Record<string, string>) => `${kind} ${name}`)).toEqual([
      'function broken',
      'function price',
      'queue orders',
    ])
  })

  it('shows the debug data of any node on request', async () => {
    const { debug, node } = await ask(`/nodes/${shopPath()}?detail=debug`)
    expect(debug).toMatchObject({
      node_id: node.node_id,
      discovered_peer_directory: [front.node.url],
      connected_ratio: 1,
    })
    expect(await ask(`/nodes/${shopPath()}`)).not.toHaveProperty('debug')
  })

  it('explains what belongs to a system that only another node of its cluster has', async () => {
    const asked = [shop, front].map((one) => one.json('/explain/cache?name=quotes:eurusd'))
    const [relayed, own] = await Promise.all(asked)
    expect(relayed?.status).toBe(200)
    expect(relayed?.body.explanation.verdict).toBe(own?.body.explanation.verdict)
  })

  it('says that a system is switched off if no node of its cluster has it', async () => {
    const { body, status } = await shop.json('/explain/lock?name=nightly')
    expect(status).toBe(404)
    expect(body.message).toContain("the system 'coordination' is switched off at this node")
  })

  it('shows what happens in a queue of another node', async () => {
    await shop.node.queues?.sendAnywhere('orders', { number: 1 })
    const { queues } = await ask('/catalog?type=queues')
    expect(queues).toMatchObject([{ name: 'orders', nodes: [shop.node.url] }])
    const { cluster_id: cluster } = queues[0]
    await waitUntil(
      'it is stuck',
      async () => (await ask(`/queues/${cluster}/orders`)).queue.verdict === 'stuck',
    )
    expect((await ask(`/queues/${cluster}/orders`)).queue).toMatchObject({
      waiting: 1,
      consumers: 0,
      summary: 'messages wait for a consumer',
    })
    await front.node.callWith(
      { kwargs: { queue_name: 'orders', subscriber_id: 'clerk', wait_seconds: 1 } },
      'queue_receive',
    )
    const busy = await waitUntil('the clerk is seen', async () => {
      const { queue } = await ask(`/queues/${cluster}/orders`)
      return queue.in_flight === 1 && queue
    })
    expect(busy.consumer_list).toMatchObject([
      { id: 'clerk', status: 'here', in_flight: 1, last_at: expect.any(Number) },
    ])
  })

  it('shows the blocked jobs of a queue, and the messages that its limits hold back', async () => {
    await addQueue(shop.node, 'exports', { max_in_flight_per_key: 1 })
    const first = await shop.node.submit('exports', 1, { fairKey: 'acme' })
    await shop.node.send('exports', 2, { fairKey: 'acme' })
    const { id } = await shop.node.submit('exports', 3, { after: [first] })
    await shop.node.callWith({ kwargs: { queue_name: 'exports' } }, 'queue_receive')
    const { queues } = await ask('/catalog?type=queues')
    const queue = await waitUntil(
      'the queue is known',
      async () => (await ask(`/queues/${queues[0].cluster_id}/exports`)).queue,
    )
    expect(queue).toMatchObject({
      held_by_key: { keys: [{ key: 'acme', messages: 1, limit: 'max_in_flight_per_key' }] },
      blocked_jobs: {
        count: 1,
        oldest: [{ job_id: id, waits_for: { job_id: first.id }, open: 1 }],
      },
    })
  })

  it('shows the cache of another node, and which node has an entry', async () => {
    const askShop = async (where: string) => (await shop.json(MANAGEMENT_ROOT + where)).body
    await front.node.cache?.put('quotes:eurusd', 1.08)
    const caches = await waitUntil('the cache has answered', async () => {
      const listed = (await askShop('/catalog?type=caches')).caches
      return listed[0]?.entries === 1 && listed
    })
    expect(caches).toMatchObject([
      { name: 'front', node_id: front.node.url, used_bytes: expect.any(Number) },
    ])
    expect((await askShop('/routes/resolve?cache=quotes:eurusd')).resolution).toMatchObject({
      kind: 'cache',
      reason: expect.stringContaining(`${front.node.url} has it`),
      candidates: [{ chosen: true, nodes: [{ node_id: front.node.url }] }],
    })
    expect((await askShop('/routes/resolve?cache=quotes:none')).resolution).toMatchObject({
      verdict: 'never_stored',
      candidates: [],
    })
  })

  it('lists failed calls with the reason and the node, wherever they ran', async () => {
    await expect(front.node.call('broken')).rejects.toThrow()
    await expect(front.node.callWith({ versionConstraint: '>=3' }, 'price')).rejects.toThrow()
    const calls = await waitUntil('both are known', async () => {
      const found = (await ask('/calls')).calls as Record<string, string>[]
      return found.length >= 2 && found
    })
    expect(calls.find((call) => call.function === 'broken')).toMatchObject({
      outcome: 'failed',
      node_id: shop.node.url,
      reason: expect.stringContaining('no prices today'),
    })
    const refused = calls.find((call) => call.function === 'price')
    expect(refused).toMatchObject({ outcome: 'refused', node_id: null })
    expect((await ask(`/timelines/${refused?.id}`)).spans).toMatchObject([
      { name: 'price', node_name: 'front' },
    ])
    expect((await ask('/routes/resolve?function=price&version=%3E%3D3')).resolution).toMatchObject({
      verdict: 'no_candidate_qualifies',
      refusals: [{ code: 'version', count: 1 }],
      commands: expect.arrayContaining(["mpreg explain function price --version-constraint '>=3'"]),
    })
  })

  it('lists a cache whose node reports no metrics, as nodes of older releases do', async () => {
    const quiet = await createNode({
      ...{
        name: 'quiet',
        host: '127.0.0.1',
        connect: front.node.url,
        gossipInterval: 0.25,
        logLevel: 'CRITICAL',
      },
      ...{ enableDefaultCache: true, monitoringEnabled: false },
    })
    await quiet.start()
    const row = await waitUntil('its cache is listed', async () => {
      const { caches } = await ask('/catalog?type=caches')
      return caches.find((one: Record<string, unknown>) => one.node_id === quiet.url)
    })
    expect(row).toMatchObject({
      hit_percent: null,
      reads_per_second: null,
      entries: null,
      used_bytes: null,
    })
    expect(await ask('/catalog?type=caches')).toMatchObject({ asked: 2, answered: 1 })
    await quiet.stop()
  })

  it('suggests the closest match for an unknown node', async () => {
    const { error } = await ask(`/nodes/${shopPath()}x`)
    expect(error).toMatchObject({ code: 'not_found', details: { suggestions: [shop.node.url] } })
  })
})
