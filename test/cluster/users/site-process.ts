/**
 * A web server with a node, in a process that a test can kill. Its arguments are the URL of another
 * node and the secret of the JWTs. It prints its port once the nodes are linked.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode, topic } from '../../../src/index.ts'

const [peer = '', secret = ''] = process.argv.slice(2)
const node = await createNode({
  port: 0,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
  peers: [peer],
  peerAuthToken: secret,
  peerAuthTokens: { nodes: secret },
})
const server = createServer()
node.attach(server, { jwt: { secret, grant: ({ id }) => ({ subscribe: [topic`user.${id}.#`] }) } })
await node.start()
await once(server.listen(0, '127.0.0.1'), 'listening')
while (node.listPeers().length === 0) await sleep(20)
console.log(String((server.address() as AddressInfo).port))
process.stdin.resume().on('end', () => process.exit())
