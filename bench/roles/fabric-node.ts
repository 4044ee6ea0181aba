/**
 * Runs nodes of a fabric in this process. There is one by default, and several for the benchmarks
 * of discovery and of an idle fabric.
 */

import { existsSync } from 'node:fs'
import { root } from '../../scripts/bootstrap.mjs'
import type { Network } from '../../src/core/transport/index.ts'
import type { Node } from '../../src/node/app/index.ts'
import { roleInput, serveRole } from '../role.ts'

export interface FabricNodeInput {
  /** The folder of the checkout whose sources are run. By default, it is this one. */
  readonly checkout?: string
  readonly monitored?: boolean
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

const {
  checkout = root,
  functions,
  gossipInterval,
  mayDial,
  monitored = false,
  peers,
} = roleInput<FabricNodeInput>()
/** Up to release 0.5.0, the modules of the core were directly under src/. */
const core = existsSync(`${checkout}/src/core`) ? `${checkout}/src/core` : `${checkout}/src`
const load = (module: string) => import(`${core}/${module}/index.ts`)
const { createRealEnv, silentLog }: typeof import('../../src/core/base/index.ts') =
  await load('base')
const { createNode }: typeof import('../../src/index.ts') = await import(`${checkout}/src/index.ts`)
const { createSocketNetwork }: typeof import('../../src/core/transport/index.ts') =
  await load('transport')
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
    { gossipInterval, peers: [...seeds], monitoringEnabled: monitored, logLevel: 'CRITICAL' },
    // A node that is given a network takes itself for simulated, and measures nothing.
    monitored ? { env } : { env, network },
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
