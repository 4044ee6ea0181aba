/** A stream or a wait lasts as long as its caller allows. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connectCluster, createNode, WaitForTimeoutError } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { collect } from '../../support/collect.ts'

const MINUTE_MS = 60_000

async function twoNodes() {
  const fabric = await createTestFabric({ nodes: 2, seed: 1 })
  const pause = () => new Promise<void>((resolve) => fabric.env(1).timers.after(20_000, resolve))
  fabric.register(1, 'ticks', async function* () {
    for (let tick = 0; tick < 6; tick++) yield await pause().then(() => tick)
  })
  fabric.register(1, 'slow', () => pause().then(pause))
  await fabric.until(() => fabric.converged(), 10_000)
  return fabric
}

describe.each([
  ['at the same node', 1],
  ['over a hop', 0],
])('%s', (_, entry) => {
  it.each([3 * MINUTE_MS, Number.POSITIVE_INFINITY])(
    'a stream lasts for a timeout of %d ms',
    async (timeoutMs) => {
      using fabric = await twoNodes()
      const client = await fabric.client(entry)
      const parts = collect(client.streamWith({ timeoutMs }, 'ticks'))
      await fabric.advance(3 * MINUTE_MS)
      expect(await parts).toEqual([0, 1, 2, 3, 4, 5])
    },
  )

  it('a call waits for an event for as long as its timeout', async () => {
    using fabric = await twoNodes()
    const client = await fabric.client(entry)
    const wait = (topic: string) =>
      client.callWith({ timeoutMs: 3 * MINUTE_MS, waitFor: { event: { topic } } }, 'echo', 'event')
    const outcomes = Promise.allSettled([wait('approved'), wait('never')])
    await fabric.advance(2 * MINUTE_MS)
    fabric.node(1).publish('approved', 'yes')
    await fabric.advance(2 * MINUTE_MS)
    expect(await outcomes).toMatchObject([
      { value: 'yes' },
      { reason: expect.any(WaitForTimeoutError) },
    ])
  })

  it("an ordinary call, and a stream without a timeout, end at the node's limit", async () => {
    using fabric = await twoNodes()
    const client = await fabric.client(entry)
    const outcomes = Promise.allSettled([
      client.callWith({ timeoutMs: MINUTE_MS, id: 'one' }, 'slow'),
      collect(client.stream('ticks')),
    ])
    await fabric.advance(32_000)
    const timedOut = { reason: { code: 'timed_out' } }
    expect(await outcomes).toMatchObject([timedOut, timedOut])
  })
})

it("a cluster client replaces the node's limit only with a timeout that the caller chose", async () => {
  const node = await createNode({
    port: 0,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
    rpcRequestTimeoutSeconds: 20,
  })
  node.register(
    'left',
    function* (call) {
      yield call.remainingMs()
    },
    { withCall: true },
  )
  await node.start()
  onTestFinished(() => node.stop())
  await using cluster = await connectCluster({ seeds: [node.url] })
  const [usual] = await collect(cluster.stream('left'))
  const [long] = await collect(cluster.streamWith({ timeoutMs: 60 * MINUTE_MS }, 'left'))
  expect(usual).toBeLessThanOrEqual(20_000)
  expect(long).toBeGreaterThan(30 * MINUTE_MS)
})
