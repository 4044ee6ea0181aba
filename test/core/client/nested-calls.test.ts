/** An error of a nested call is never taken for an error of the call that made it. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { isTransientError } from '../../../src/core/base/index.ts'
import { connect, connectCluster, createNode, RpcError } from '../../../src/index.ts'
import { waitUntil } from '../../../src/tools/testing/wait-until.ts'

const QUIET = { port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' } as const
const STOPPING = 'OverloadedError: the node is stopping; retry after 1 s'
/** What inner functions answer, by their name. No node offers `missing`. */
const INNER = {
  busy: { code: 503, message: 'busy' },
  late: { code: 1004, message: 'RPC execution timed out after 1.0 seconds' },
  denied: { code: 403, message: 'forbidden', details: 'ForbiddenError: no right' },
  misfit: { code: 422, message: 'invalid arguments', details: { schema_issues: [] } },
  unrouted: {
    code: 1003,
    message: 'RPC execution failed',
    details: { error: 'fabric_forward_failed', command: 'unrouted' },
  },
}
const OWN = { code: 404, message: 'no such customer', details: { id: 7 } }
const RAN = { code: 'execution_failed', message: expect.stringContaining('NestedCallError') }

const cleanUps: (() => unknown)[] = []
let charges = 0
let world: Awaited<ReturnType<typeof startWorld>>

async function startWorld() {
  const urls: string[] = []
  const server = createServer()
  for (let n = 0; n < 3; n++) {
    const node = await createNode({ ...QUIET, anonymousAccess: 'web', peers: [...urls] })
    cleanUps.push(() => node.stop())
    for (const [name, error] of Object.entries({ ...INNER, own: OWN }))
      node.register(name, () => Promise.reject(new RpcError(error)))
    node.register('order', (inner: string) => {
      charges++
      return node.call(inner)
    })
    node.register('orderByClient', async (inner: string) => {
      charges++
      await using client = await connect(node.url)
      return await client.call(inner)
    })
    node.register('copy', (error: object) => {
      charges++
      return Promise.reject(error)
    })
    if (n === 0) node.attach(server, { gateway: { functions: ['order'] } })
    await node.start()
    urls.push(node.url)
  }
  const front = await createNode({ ...QUIET, peers: urls })
  cleanUps.push(() => front.stop())
  await front.start()
  await waitUntil('the functions are known', () =>
    front.call('own').catch((e) => e.rpcCode === 404),
  )
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  cleanUps.push(() => server.close().closeAllConnections())
  const hop = await connect(front.url)
  const cluster = await connectCluster({ seeds: urls })
  cleanUps.push(() => Promise.all([hop.close(), cluster.close()]))
  return { hop, cluster, gateway: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

beforeAll(async () => {
  world = await startWorld()
})
afterAll(async () => {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp()
})

describe.each(['missing', ...Object.keys(INNER)])('a function whose call of %s fails', (inner) => {
  it('runs once, and every kind of call reports that it ran', async () => {
    const { cluster, hop } = world
    const calls = [
      () => cluster.call('order', inner),
      () => cluster.call('orderByClient', inner),
      () => cluster.callRaw({}, 'order', inner),
      () => cluster.callWith({ idempotent: true }, 'order', inner),
      () => cluster.request([{ name: 'one', fun: 'order', args: [inner] }]),
      () => cluster.stream('order', inner)[Symbol.asyncIterator]().next(),
      () => hop.call('order', inner),
    ]
    for (const call of calls) {
      charges = 0
      const error = await call().catch((thrown: unknown) => thrown)
      expect(error).toMatchObject(RAN)
      expect([charges, isTransientError(error, true)]).toEqual([1, false])
    }
  })

  it('is a 500 at the gateway, which invites no retry', async () => {
    const response = await fetch(`${world.gateway}/api/order`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify([inner]),
    })
    expect([response.status, response.headers.get('retry-after')]).toEqual([500, null])
  })
})

it.each([
  { code: 1001, message: 'Command not found', details: 'Command not found: copy' },
  { code: 503, message: 'overloaded', details: STOPPING },
])('a function that throws a copy of refusal $code runs once', async (error) => {
  charges = 0
  await expect(world.cluster.call('copy', error)).rejects.toMatchObject(RAN)
  expect(charges).toBe(1)
})

it('an error that the inner function chose reaches the caller unchanged', async () => {
  for (const client of [world.cluster, world.hop])
    await expect(client.call('order', 'own')).rejects.toMatchObject({
      rpcCode: 404,
      details: OWN.details,
    })
})

it('a request is not reported as overloaded once another of its commands has run', async () => {
  const request = world.hop.request([
    { name: 'first', fun: 'echo', args: [1] },
    { name: 'second', fun: 'busy' },
  ])
  await expect(request).rejects.toMatchObject(RAN)
})
