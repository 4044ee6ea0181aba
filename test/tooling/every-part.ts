/**
 * `every-part.ts DIRECTORY` uses each part of the package once, and prints the results as JSON.
 * old-node.long.test.ts runs it against the package.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect, createNode } from '../../src/index.ts'
import { createChain, openLedger } from '../../src/ledger.ts'
import { createTestFabric } from '../../src/testing.ts'

const dataDir = process.argv[2] as string
const results: Record<string, unknown> = { version: process.version }

// Find a free port first, because the list of coordination members needs it before the node starts.
const probe = createServer().listen(0, '127.0.0.1')
await once(probe, 'listening')
const { port } = probe.address() as AddressInfo
await once(probe.close(), 'close')
const settings = {
  port,
  logLevel: 'CRITICAL',
  enableDefaultQueue: true,
  enableDefaultCache: true,
  coordinationMembers: [`ws://127.0.0.1:${port}`],
  persistenceConfig: { mode: 'sqlite', dataDir },
} as const

const node = await createNode({ ...settings, anonymousAccess: 'web' })
await node.start()
const other = await createNode({ port: 0, logLevel: 'CRITICAL', peers: [node.url] })
node.register('add', (a: number, b: number) => a + b)
node.register('count', function* () {
  yield* [1, 2]
})
node.register('where', {
  module: new URL('./every-part.worker.ts', import.meta.url),
  export: 'where',
})
await other.start()
while (other.listPeers().length === 0) await new Promise((resolve) => setTimeout(resolve, 10))
const [client, remote] = [await connect(node.url), await connect(other.url)]

results.call = await remote.call('add', 40, 2)
const parts: unknown[] = []
for await (const part of client.stream('count')) parts.push(part)
results.stream = parts
results.worker = await client.call('where')

const event = Promise.withResolvers<unknown>()
await remote.subscribe('module.7', ({ payload }) => event.resolve(payload), { presence: 'eva' })
await client.publish('module.7', 'hello')
results.event = await event.promise
results.presence = (await client.presence('module.7')).map(({ data }) => data)

await client.cache.put('price:fig', { amount: 3 })
results.cache = await client.cache.get('price:fig')
const lock = await client.coordination.lock('report')
results.lock = typeof lock.token
await lock.release()
await client.coordination.set('colour', 'blue')
results.setting = (await client.coordination.get('colour'))?.value

results.metrics = (await (await fetch(`${node.monitoringUrl}/metrics/prometheus`)).text()).includes(
  'mpreg_',
)
results.dashboard = (await fetch(`${node.monitoringUrl}/ui/`)).status
const headers = { 'accept-encoding': 'zstd' }
const answer = await fetch(`${node.monitoringUrl}/mgmt/v1/nodes/${encodeURIComponent(node.url)}`, {
  headers,
})
results.encoding = answer.headers.get('content-encoding')
await answer.body?.cancel()

const web = createServer()
node.attach(web, { gateway: { functions: ['add'] } })
await once(web.listen(0, '127.0.0.1'), 'listening')
const address = `127.0.0.1:${(web.address() as AddressInfo).port}`
const json = { 'content-type': 'application/json' }
const posted = await fetch(`http://${address}/api/add`, {
  method: 'POST',
  headers: json,
  body: '[1,2]',
})
results.gateway = await posted.json()
const page = await connect(`ws://${address}/mpreg`)
results.attached = await page.call('add', 40, 2)
await page.close()
web.close().closeAllConnections()

await client.call('queue_create', 'pages')
const printer = client.consume<string>('pages', ({ payload }) => payload.toUpperCase())
results.job = await (await client.submit('pages', 'page')).result()
await printer.stop()

await client.call('queue_create', 'orders')
await client.send('orders', { order: 7 })
await Promise.all([client.close(), remote.close()])
await other.stop()
await node.stop()
const restarted = await createNode(settings)
await restarted.start()
const job = Promise.withResolvers<unknown>()
const consumer = restarted.consume('orders', ({ payload }) => job.resolve(payload))
results.jobAfterRestart = await job.promise
await consumer.stop()
await restarted.stop()

const ledger = await openLedger(`${dataDir}/ledger.sqlite`, createChain())
await ledger.append('oak', [])
results.ledger = ledger.chain.height
await ledger.close()

const fabric = await createTestFabric({ nodes: 2, seed: 1 })
fabric.register(1, 'add', (a: number, b: number) => a + b)
await fabric.until(() => fabric.converged(), 10_000)
results.simulated = await fabric.call(0, 'add', 1, 2)
await fabric.advance(10_000)
fabric.close()

console.log(JSON.stringify(results))
