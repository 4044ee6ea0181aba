/**
 * A node that registers the service `web` on request, and hands it over to other nodes by draining.
 * moving-service.long.test.ts starts it.
 */
import { createNode } from '../../../src/index.ts'

const [host = '', peer] = process.argv.slice(2)
const node = await createNode({
  host,
  port: 7400,
  gossipInterval: 0.5,
  logLevel: 'ERROR',
  mgmtEnabled: true,
  monitoringToken: 'a-token',
  ...(peer === undefined
    ? { dnsGatewayEnabled: true, dnsUdpPort: 5300, dnsTcpPort: 5300, dnsMaxTtlSeconds: 1 }
    : { peers: [peer] }),
})
await node.start()
process.on('message', (order) => {
  if (order === 'serve')
    node.services.register({ name: 'web', namespace: 'shop', port: 80, check: false })
  else void drain()
})
process.send?.('ready')

async function drain(): Promise<void> {
  const url = `${node.monitoringUrl}/mgmt/v1/node/${encodeURIComponent(node.url)}/drain`
  const headers = { authorization: 'Bearer a-token', 'content-type': 'application/json' }
  const { status } = await fetch(url, { method: 'POST', headers, body: '{}' })
  if (status >= 300) throw new Error(`the drain was refused: ${status}`)
}
