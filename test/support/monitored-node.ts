/** A node that runs in this process, with helpers for querying its monitoring service over HTTP. */
import {
  createNode,
  type Node,
  type NodeDeps,
  type SettingsInput,
} from '../../src/node/app/index.ts'
import { stopNow } from './stop-now.ts'

export interface MonitoredNode {
  readonly node: Node
  /** The URL of the monitoring service. */
  readonly url: string
  get(path: string, init?: RequestInit): Promise<Response>
  json(path: string, init?: RequestInit): Promise<MonitoringReply>
  stop(): Promise<void>
}

export interface MonitoringReply {
  readonly status: number
  // biome-ignore lint/suspicious/noExplicitAny: tests look into bodies of every shape
  readonly body: any
}

/**
 * With these settings, nodes find each other quickly, log almost nothing, and let tests acknowledge
 * alerts without a token.
 */
const SETTINGS: SettingsInput = {
  host: '127.0.0.1',
  gossipInterval: 0.25,
  logLevel: 'CRITICAL',
  monitoringRequireToken: false,
}

/** Creates and starts a node. `prepare` can register functions before the node starts. */
export async function startMonitored(
  settings: SettingsInput = {},
  prepare: (node: Node) => void = () => {},
  deps: Pick<NodeDeps, 'env' | 'logSink' | 'systems'> = {},
): Promise<MonitoredNode> {
  const node = await createNode({ ...SETTINGS, ...settings }, deps)
  prepare(node)
  await node.start()
  const url = node.monitoringUrl
  if (url === null) throw new Error('the node is not monitored')
  return {
    node,
    url,
    get: (path, init) => fetch(`${url}${path}`, init),
    async json(path, init) {
      const response = await fetch(`${url}${path}`, init)
      return { status: response.status, body: await response.json() }
    },
    stop: () => stopNow(node),
  }
}
