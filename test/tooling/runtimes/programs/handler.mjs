/** Asks for a run through `Bun.serve` or `Deno.serve`, and for a heap snapshot. Then it stops. */
import { createHandler, createNode } from 'mpreg'

const { Bun, Deno } = globalThis
const monitoringToken = 'the-token-of-the-test'
const node = await createNode({ host: '127.0.0.1', logLevel: 'CRITICAL', monitoringToken })
node.workflow('order', () => 75)
await node.start()
const run = await node.workflows.start('order', null, { user: 'ada' })
await run.result()

const handler = createHandler(node, {
  authenticate: () => ({ id: 'ada', submit: ['workflow.order'] }),
})
const options = { hostname: '127.0.0.1', port: 0, fetch: handler, onListen() {} }
const server = Bun ? Bun.serve(options) : Deno.serve(options, handler)
node.stopOnSignals(Bun ? {} : { servers: [() => server.shutdown()] })

const headers = { authorization: `Bearer ${monitoringToken}` }
const read = async (url) => (await fetch(url, { headers })).json()
const { port } = server.addr ?? server
const { state } = await read(`http://127.0.0.1:${port}/mpreg/status/workflow.order/${run.id}`)
console.log(state, Object.keys(await read(`${node.monitoringUrl}/debug/heap`))[0])
process.kill(process.pid, 'SIGTERM')
