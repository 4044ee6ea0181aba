/** Starts nodes from an installed package, in the way that an application importing it would. */
import { logSink, NODE_SETTINGS } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'

export interface InstalledNodeInput {
  /** URL of the package's main module. */
  readonly module: string
  readonly peers: readonly string[]
  /** The number of additional nodes, each with the first node as its seed. The default is 0. */
  readonly more?: number
}

const { module, more = 0, peers } = roleInput<InstalledNodeInput>()
const { createNode } = (await import(module)) as typeof import('../../src/index.ts')

async function start(seeds: readonly string[]): Promise<string> {
  const node = await createNode({ ...NODE_SETTINGS, peers: [...seeds] }, { logSink })
  node.register('bench.local', (value: unknown) => value)
  await node.start()
  return node.url
}

const url = await start(peers)
for (let i = 0; i < more; i++) await start([url])

const operations = { url: () => url }
export type InstalledNodes = typeof operations
serveRole(operations)
