/**
 * A gateway in a process of its own, which reports what it keeps in memory. Started by flood.ts.
 */

import { createNode } from '../../src/index.ts'
import { reachableBytes } from '../support/reachable-bytes.ts'

const node = await createNode({ host: '127.0.0.1', dnsGatewayEnabled: true, logLevel: 'CRITICAL' })
await node.start()
node.services.register({ name: 'web', namespace: 'shop', port: 80, check: false })
process.on('message', () => {
  // What the first collection finalises, the second one frees.
  reachableBytes()
  process.send?.({ heapBytes: reachableBytes(), monitoringUrl: node.monitoringUrl })
})
process.on('disconnect', () => process.exit())
process.send?.({ heapBytes: 0, monitoringUrl: node.monitoringUrl })
