/**
 * An application with one of each kind of component that `stopOnSignals` stops. It prints each
 * step. Its argument selects a variant.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect } from '../../../../src/client-node.ts'
import { createNode } from '../../../../src/node/app/index.ts'

const variant = process.argv[2]
const node = await createNode({
  port: 0,
  anonymousAccess: 'web',
  monitoringEnabled: false,
  enableDefaultQueue: true,
  logLevel: 'ERROR',
})
await node.start()
await node.declareQueue('invoices')
await node.declareQueue('reminders')
const client = await connect(node.url)

/** The test writes a line to standard input each time a piece of work may finish. */
const mayGoOn = () => once(process.stdin, 'data')

async function order(): Promise<string> {
  console.log('request began')
  await mayGoOn()
  await client.send('invoices', 1)
  await invoiceBegan.promise
  console.log('request ended')
  return 'ordered'
}

const invoiceBegan = Promise.withResolvers<void>()
// This consumer is not passed to `stopOnSignals`, but it still needs the client.
node.consume('invoices', async () => {
  invoiceBegan.resolve()
  await mayGoOn()
  console.log(`invoice ended with ${await client.call('echo', 'a call')}`)
})

async function listen(): Promise<number> {
  if (variant === 'fastify') {
    const [{ fastify }, { fastifyMpreg }] = await Promise.all([
      import('fastify'),
      import('../../../../src/fastify.ts'),
    ])
    const app = fastify().get('/', order)
    await app.register(async (database) =>
      database.addHook('onClose', async () => console.log('plugin closed')),
    )
    await app.register(fastifyMpreg, { node })
    return Number(new URL(await app.listen({ port: 0, host: '127.0.0.1' })).port)
  }
  const server = createServer(async (_request, response) => response.end(await order()))
  node.attach(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

const port = await listen()
if (variant === 'handled') process.on('SIGTERM', () => console.log('own handler'))
if (variant === 'bare') node.stopOnSignals()
else {
  node.stopOnSignals({
    servers: [() => console.log('servers')],
    workers: [client.consume('reminders', () => {}), () => console.log('workers')],
    clients: [client, () => console.log('clients')],
    cleanup: [() => console.log(`cleanup with ${node.endpoints.length} listeners`)],
    timeoutMs: variant === 'short' ? 1_000 : 600_000,
  })
}
if (variant === 'short') node.stopOnSignals({ cleanup: [() => new Promise(() => {})] })
if (variant === 'calling') {
  node.register('transfer', async () => {
    await mayGoOn()
    console.log(`transfer ended with ${await client.call('echo', 'a call')}`)
  })
  node.stopOnSignals({ workers: [() => void node.call('transfer')] })
}
if (variant === 'failing')
  node.stopOnSignals({ workers: [() => Promise.reject(new Error('jammed'))] })
console.log(port)
