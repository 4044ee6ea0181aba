/**
 * An MPREG node from `createNode`, with one WebSocket listener, one TCP listener and one function.
 * Monitoring is enabled if the benchmark asks for it.
 */
import { createNode } from '../../src/node/app/index.ts'
import { memoryOperations } from '../memory.ts'
import { roleInput, serveRole } from '../role.ts'

export interface NodeServerInput {
  readonly monitored: boolean
}

const monitoringEnabled = roleInput<NodeServerInput | null>()?.monitored ?? false
const node = await createNode({
  host: '127.0.0.1',
  listen: ['tcp://127.0.0.1:0'],
  monitoringEnabled,
  logLevel: 'ERROR',
})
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
