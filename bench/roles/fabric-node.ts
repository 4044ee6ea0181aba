/**
 * Runs nodes of a fabric in this process. There is one by default, and several for the benchmarks
 * of discovery and of an idle fabric.
 */

import { createRealEnv, silentLog } from '../../src/base/index.ts'
import { createNode, type Node } from '../../src/node/index.ts'
import { createSocketNetwork, type Network } from '../../src/transport/index.ts'
import { roleInput, serveRole } from '../role.ts'

export interface FabricNodeInput {
  readonly gossipInterval: number
  readonly peers: readonly string[]
  /**
   * The nodes that the first node may dial. By default, it may dial any node. Forbidding the
   * shortcuts is how the benchmark builds a chain of nodes.
   */
  readonly mayDial?: readonly string[]
  /** The functions that the first node offers. */
  readonly functions: readonly string[]
}

const { functions, gossipInterval, mayDial, peers } = roleInput<FabricNodeInput>()
const env = createRealEnv({ log: silentLog })
const sockets = createSocketNetwork({ env })
const network: Network = {
  listen: (options, accept) => sockets.listen(options, accept),
  async dial(url, options) {
    if (mayDial !== undefined && !mayDial.includes(url))
      throw new Error(`${url} is out of reach in this benchmark`)
    return sockets.dial(url, options)
  },
}
const nodes: Node[] = []

async function startNode(seeds: readonly string[]): Promise<Node> {
  const node = await createNode(
    { gossipInterval, peers: [...seeds], monitoringEnabled: false, logLevel: 'CRITICAL' },
    { env, network },
  )
  nodes.push(node)
  return node
}

const node = await startNode(peers)
for (const name of functions) node.register(name, (value: unknown) => value)
await node.start()

const operations = {
  url: () => node.url,
  /** Starts more nodes, each with the first node as its seed. */
  async more({ count }: { readonly count: number }): Promise<null> {
    for (let i = 0; i < count; i++) await (await startNode([node.url])).start()
    return null
  },
  /** Returns the seconds until every node in this process lists all others. */
  async discovered({ limitSeconds }: { readonly limitSeconds: number }): Promise<number> {
    const started = performance.now()
    while (!nodes.every((one) => one.debugView(() => false)?.peers.length === nodes.length - 1)) {
      if (performance.now() - started > limitSeconds * 1000) return Number.POSITIVE_INFINITY
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
    return (performance.now() - started) / 1000
  },
}
export type FabricNodes = typeof operations
serveRole(operations)
