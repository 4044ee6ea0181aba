/** Keeps one node in a process whose modules are loaded more than once. */
import type { Contract } from '../../../core/client/contract/contract.ts'
import type { ScopeMethods } from './node-scopes.ts'

interface Reusable {
  readonly state: string
  start(): Promise<void>
  scope(name: string): unknown
}

/** A node of another copy of this package may lack this member. */
interface Reloaded {
  takeContract?(contract: Contract | undefined): void
}

/** A bundler may load several copies of this package, and they have only `globalThis` in common. */
const NODES = Symbol.for('mpreg.hot-nodes')

/**
 * Returns the process's node of this name. The first call creates and starts it. Each later call,
 * such as one from a module that a development server has loaded again, returns the same node
 * without the functions, consumers and subscriptions that were registered through the previous
 * result. Connections, queues and the cache stay as they are.
 * @param create Creates the node. It runs again only if it failed, or the node has been stopped.
 * @param options.contract The contract that `create` gives the node. It replaces the previous one.
 * @example
 * export const node = await hotNode('shop', () => createNode({ port: 7400 }))
 * node.register('price', (item: string) => item.length * 25)
 */
export async function hotNode<N extends Reusable>(
  name: string,
  create: () => N | PromiseLike<N>,
  { contract }: { readonly contract?: Contract | undefined } = {},
): Promise<N & ScopeMethods> {
  const holder = globalThis as { [NODES]?: Map<string, Promise<Reusable>> }
  holder[NODES] ??= new Map()
  const nodes = holder[NODES]
  // Calls take turns, so that two modules that load at the same time cannot create two nodes.
  const previous = nodes.get(name)?.catch(() => undefined)
  const current = Promise.resolve(previous).then(async (kept) => {
    if (kept?.state === 'running') {
      ;(kept as Reloaded).takeContract?.(contract)
      return kept
    }
    const node = await create()
    if (node.state === 'created') await node.start()
    return node
  })
  nodes.set(name, current)
  return (await current).scope(name) as N & ScopeMethods
}
