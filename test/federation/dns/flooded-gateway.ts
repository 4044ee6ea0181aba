/** Runs a DNS gateway in its own process and reports its memory usage. flood.ts starts it. */

import { createNode } from '../../../src/index.ts'
import { reachableBytes } from '../../support/reachable-bytes.ts'

const node = await createNode({ host: '127.0.0.1', dnsGatewayEnabled: true, logLevel: 'CRITICAL' })
await node.start()
node.services.register({ name: 'web', namespace: 'shop', port: 80, check: false })
process.on('message', () => {
  // Collect twice, because the second collection frees the objects that the first one finalises.
  reachableBytes()
  process.send?.({ heapBytes: reachableBytes(), monitoringUrl: node.monitoringUrl })
})
process.on('disconnect', () => process.exit())
process.send?.({ heapBytes: 0, monitoringUrl: node.monitoringUrl })
