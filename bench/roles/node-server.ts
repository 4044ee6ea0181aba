/** An MPREG node with one WebSocket listener, one TCP listener and one function. */

import { memoryOperations } from '../memory.ts'
import { createBenchNode, type NodeVariant } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'

export type NodeServerInput = NodeVariant

const node = await createBenchNode(
  { listen: ['tcp://127.0.0.1:0'] },
  roleInput<NodeServerInput | null>() ?? {},
)
node.register('bench.echo', (text: string) => text)
await node.start()

const operations = {
  endpoints: () => ({ ws: endpoint('ws:'), tcp: endpoint('tcp:') }),
  monitoringUrl: () => node.monitoringUrl,
  /** Returns the processor time that this process has used so far. */
  cpuMs() {
    const { system, user } = process.cpuUsage()
    return (system + user) / 1000
  },
  ...memoryOperations,
}
export type NodeServer = typeof operations
serveRole(operations)

function endpoint(scheme: string): string {
  return node.endpoints.find((url) => url.startsWith(scheme)) as string
}
