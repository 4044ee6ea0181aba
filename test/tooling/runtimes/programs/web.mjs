/** A node beside a web server that it is not told of. It prints the port and its pid. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createNode } from 'mpreg'

const server = createServer((_request, response) => response.end(`${process.pid}`))
const node = await createNode({ host: '127.0.0.1', port: 0, logLevel: 'WARNING' })
node.register('pid', () => process.pid)
await node.start()
await once(server.listen(0, '127.0.0.1'), 'listening')
node.stopOnSignals()
console.log(`web ${server.address().port} ${process.pid}`)
