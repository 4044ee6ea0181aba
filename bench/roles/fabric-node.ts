/**
 * Runs nodes of a fabric in this process. There is one by default, and several for the benchmarks
 * of discovery and of an idle fabric.
 */

import { Socket } from 'node:net'
import type { Node } from '../../src/node/app/index.ts'
import { createBenchNode, type NodeVariant } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'

export interface FabricNodeInput extends NodeVariant {
  readonly peers: readonly string[]
  /**
   * The nodes that the first node may dial. By default, it may dial any node. Forbidding the
   * shortcuts is how the benchmark builds a chain of nodes.
   */
  readonly mayDial?: readonly string[]
  /** The functions that the first node offers. */
  readonly functions: readonly string[]
}

const { functions, mayDial, peers, ...variant } = roleInput<FabricNodeInput>()
if (mayDial !== undefined) allowOnlyPorts(mayDial.map((url) => Number(new URL(url).port)))

/** Acts as a firewall around this process, so that the node itself runs as it always does. */
function allowOnlyPorts(ports: readonly number[]): void {
  const { connect } = Socket.prototype
  Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
    // `net.connect` passes its arguments as one array, which begins with the options.
    const [{ port }] = args.flat() as [{ readonly port?: number | string }]
    if (ports.includes(Number(port))) return Reflect.apply(connect, this, args)
    return this.destroy(new Error(`port ${port} is out of reach in this benchmark`))
  }
}

const nodes: Node[] = []

async function startNode(seeds: readonly string[]): Promise<Node> {
  const node = await createBenchNode({ peers: [...seeds] }, variant)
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
