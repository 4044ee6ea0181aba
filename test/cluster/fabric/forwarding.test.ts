/**
 * Tests calls between nodes in unusual situations, in virtual time: detours, loops, oversized
 * replies, callers that disconnect, and nodes that stop.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import type { FabricOptions } from '../../../src/tools/sim/index.ts'

async function fabricOf(nodes: number, options: Partial<FabricOptions> = {}): Promise<TestFabric> {
  const fabric = await createTestFabric({
    nodes,
    seed: 5,
    settings: { gossipInterval: 0.5 },
    ...options,
  })
  onTestFinished(() => fabric.close())
  return fabric
}

const reach = (fabric: TestFabric, index: number) => fabric.node(index).snapshot().reach?.rpc
const knows = (fabric: TestFabric, viewer: number, owner: number, name: string) =>
  fabric.view(viewer)?.catalog.get(fabric.url(owner))?.includes(`functions ${name}@1.0.0`) ?? false

describe('calls between nodes', () => {
  it('go through a neighbour if no direct link is possible, and return the same way with every digit intact', async () => {
    // Nodes 0 and 2 can never reach each other, so calls from 0 to 2 go through 1.
    const settings = (index: number) => ({
      gossipInterval: 0.5,
      peers: index === 1 ? [] : ['ws://n1:7000'],
    })
    const fabric = await fabricOf(3, { start: false, settings })
    fabric.cut(0, 2)
    fabric.cut(2, 0)
    for (const index of [1, 0, 2]) await fabric.start(index)
    fabric.register(2, 'far', (value: unknown) => value, { raw: true, params: { value: 'Any' } })
    expect(await fabric.until(() => knows(fabric, 0, 2, 'far'), 10_000)).toBe(true)
    expect(await fabric.settle(fabric.node(0).call('far', 18446744073709551615n))).toBe(
      18446744073709551615n,
    )
    expect(reach(fabric, 1)?.relayed).toBe(2)
    // The first call waited in vain for a direct link. Later calls do not wait, although the link
    // is retried.
    for (let second = 0; second < 10; second++) {
      await fabric.advance(1_000)
      const startedMs = fabric.nowMs
      await fabric.settle(fabric.node(0).call('far', second))
      expect(fabric.nowMs - startedMs).toBeLessThan(50)
    }
  })

  it('arrive when they use the routing topic that their caller chose', async () => {
    const fabric = await fabricOf(2)
    fabric.register(1, 'far', (n: number) => n + 1)
    expect(await fabric.until(() => knows(fabric, 0, 1, 'far'), 5_000)).toBe(true)
    const client = await fabric.client(0)
    const calls = ['orders.eu', undefined].map((routingTopic) =>
      client.callWith(routingTopic === undefined ? {} : { routingTopic }, 'far', 1),
    )
    expect(await fabric.settle(Promise.all(calls))).toEqual([2, 2])
  })

  it('reach a neighbour of a node with routing turned off, while messages do not leave that node', async () => {
    const fabric = await fabricOf(2, {
      settings: (index) => ({ gossipInterval: 0.5, fabricRoutingEnabled: index === 1 }),
    })
    fabric.register(1, 'far', () => 1)
    expect(await fabric.until(() => knows(fabric, 0, 1, 'far'), 5_000)).toBe(true)
    expect(await fabric.settle(fabric.node(0).call('far'))).toBe(1)
    fabric.node(1).subscribe(['t'], () => {})
    await fabric.advance(2_000)
    expect(
      fabric
        .node(0)
        .explainTopic('t')
        .nodes.map(({ reason }) => reason),
    ).not.toContain('direct')
  })

  it('fail as not found, with reasons, if no node has the function', async () => {
    const fabric = await fabricOf(2)
    fabric.register(1, 'here', () => 1, { resources: ['gpu'] })
    expect(await fabric.until(() => knows(fabric, 0, 1, 'here'), 5_000)).toBe(true)
    await expect(
      fabric.settle(fabric.node(0).callWith({ locs: ['tpu'] }, 'here')),
    ).rejects.toMatchObject({
      rpcCode: 1001,
      explanation: {
        candidates: [{ node_id: fabric.url(1), reasons: ["does not offer the resource 'tpu'"] }],
      },
    })
  })

  it('run a function only once even if it throws an error that looks like "not found"', async () => {
    const fabric = await fabricOf(3)
    let runs = 0
    for (const index of [1, 2]) {
      fabric.register(index, 'odd', () => {
        runs++
        throw new Error('fabric_route_not_found')
      })
    }
    expect(
      await fabric.until(() => knows(fabric, 0, 1, 'odd') && knows(fabric, 0, 2, 'odd'), 5_000),
    ).toBe(true)
    await expect(fabric.settle(fabric.node(0).call('odd'))).rejects.toMatchObject({
      details: { error: 'fabric_route_not_found', error_type: 'Error' },
    })
    expect(runs).toBe(1)
  })

  it('go to the next provider if the function has just been unregistered', async () => {
    const fabric = await fabricOf(3)
    for (const index of [1, 2]) fabric.register(index, 'twin', () => index)
    expect(
      await fabric.until(() => knows(fabric, 0, 1, 'twin') && knows(fabric, 0, 2, 'twin'), 5_000),
    ).toBe(true)
    // The change has not yet reached node 0 when it makes the calls.
    fabric.node(1).unregister('twin')
    const answers = [
      await fabric.settle(fabric.node(0).call('twin')),
      await fabric.settle(fabric.node(0).call('twin')),
    ]
    expect(answers).toEqual([2, 2])
  })

  it('fail at once, without waiting for the deadline, if the reply is too large for any link', async () => {
    const fabric = await fabricOf(2, {
      settings: { gossipInterval: 0.5, peerMessageBytesMax: 200_000 },
    })
    fabric.register(1, 'huge', () => 'x'.repeat(300_000))
    expect(await fabric.until(() => knows(fabric, 0, 1, 'huge'), 5_000)).toBe(true)
    const startedMs = fabric.nowMs
    await expect(fabric.settle(fabric.node(0).call('huge'))).rejects.toMatchObject({
      details: { error_type: 'MessageTooLargeError' },
    })
    expect(fabric.nowMs - startedMs).toBeLessThan(1_000)
  })

  it('are refused before they are sent if the arguments are too large for any link', async () => {
    const fabric = await fabricOf(2, {
      settings: { gossipInterval: 0.5, peerMessageBytesMax: 200_000 },
    })
    fabric.register(1, 'length', (text: string) => text.length)
    expect(await fabric.until(() => knows(fabric, 0, 1, 'length'), 5_000)).toBe(true)
    await expect(
      fabric.settle(fabric.node(0).call('length', 'x'.repeat(300_000))),
    ).rejects.toMatchObject({
      details: expect.stringContaining('more than the link'),
    })
  })

  it('are aborted on the remote node when the caller disconnects', async () => {
    const fabric = await fabricOf(2)
    const ended: unknown[] = []
    fabric.register(
      1,
      'long',
      (call: { readonly signal: AbortSignal }) =>
        new Promise((resolve) => {
          call.signal.addEventListener('abort', () => ended.push('aborted'))
          fabric.env(1).timers.after(20_000, () => resolve('late'))
        }),
      { withCall: true },
    )
    expect(await fabric.until(() => knows(fabric, 0, 1, 'long'), 5_000)).toBe(true)
    const client = await fabric.client(0)
    const call = client.call('long')
    call.catch(() => {})
    await fabric.advance(500)
    await fabric.settle(client.close())
    await fabric.advance(1_000)
    expect(ended).toEqual(['aborted'])
    expect(reach(fabric, 0)).toMatchObject({ calls_cancelled: 1, calls_pending: 0 })
  })

  it('get a reply from a stopping node that is still running them, while new calls go elsewhere', async () => {
    const fabric = await fabricOf(3)
    for (const index of [1, 2]) {
      fabric.register(
        index,
        'job',
        (ms: number) =>
          new Promise((resolve) => fabric.env(index).timers.after(ms, () => resolve(index))),
      )
    }
    expect(
      await fabric.until(() => knows(fabric, 0, 1, 'job') && knows(fabric, 0, 2, 'job'), 5_000),
    ).toBe(true)
    const running = Promise.allSettled(
      Array.from({ length: 4 }, () => fabric.node(0).call('job', 10_000)),
    )
    await fabric.advance(200)
    const stopping = fabric.stopping(1)
    await fabric.advance(100)
    const during = Promise.all(Array.from({ length: 4 }, () => fabric.node(0).call('job', 1)))
    expect(await fabric.settle(during)).toEqual([2, 2, 2, 2])
    const ends = await fabric.settle(running)
    await fabric.settle(stopping)
    // Two calls ran on each node.
    const values = ends.map((end) => (end.status === 'fulfilled' ? end.value : end.reason))
    expect(values.toSorted()).toEqual([1, 1, 2, 2])
  })

  it('a node explains what it knows about a peer', async () => {
    const fabric = await fabricOf(2)
    expect(await fabric.until(() => fabric.converged(), 5_000)).toBe(true)
    const peer = fabric.url(1)
    expect(fabric.node(0).explainPeer(peer)).toMatchObject({
      node_id: peer,
      link: { node_url: peer },
      membership: { state: 'alive' },
      hidden: undefined,
    })
    await fabric.stop(1)
    await fabric.advance(1_000)
    expect(fabric.node(0).explainPeer(peer)).toMatchObject({
      link: undefined,
      membership: { state: 'left' },
      hidden: { reason: 'departed' },
    })
  })
})
