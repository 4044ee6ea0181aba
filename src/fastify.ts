/**
 * The plugin for Fastify: a node that starts and closes with the instance, and serves clients on
 * its port.
 *
 * @example
 * const app = fastify()
 * await app.register(fastifyMpreg, { settings: { enableDefaultQueue: true } })
 * app.mpreg.register('add', (a: number, b: number) => a + b)
 * app.mpreg.stopOnSignals()
 * await app.listen({ port: 3000 })
 */
import './platform/node-version.ts'
import type { FastifyInstance, FastifyPluginAsync } from 'fastify'
import {
  attachOptionsOf,
  type HostedNodeOptions,
  hostedNode,
  type Node,
  serveInFastify,
  startUnlessRunning,
} from './node/index.ts'

export type FastifyMpregOptions = HostedNodeOptions

/**
 * Gives `app.mpreg` the type of your node, with its systems and its interface.
 *
 * @example
 * declare module 'mpreg/fastify' {
 *   interface FastifyMpregTypes {
 *     node: typeof node
 *   }
 * }
 */
export interface FastifyMpregTypes extends Record<never, never> {}

declare module 'fastify' {
  interface FastifyInstance {
    readonly mpreg: FastifyMpregTypes extends { readonly node: infer N } ? N : Node
  }
}

async function plugin(app: FastifyInstance, options: FastifyMpregOptions): Promise<void> {
  const node = await hostedNode(options)
  const attachOptions = { ...attachOptionsOf(options), closeServer: () => app.close() }
  serveInFastify(app, node.attach(app.server, attachOptions))
  app.decorate<unknown>('mpreg', node)
  // Fastify closes its server first, and the plugins that were registered before this one last.
  app.addHook('onClose', () => node.stop())
  await startUnlessRunning(node)
}

export const fastifyMpreg: FastifyPluginAsync<FastifyMpregOptions> = Object.assign(plugin, {
  // What the package fastify-plugin sets: the decoration belongs to the parent, and other plugins
  // can depend on the name.
  [Symbol.for('skip-override')]: true,
  [Symbol.for('plugin-meta')]: { name: 'mpreg', fastify: '5.x' },
})
