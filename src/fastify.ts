/**
 * The Fastify plugin. It runs a node that starts and stops with the Fastify instance, and serves
 * clients on that instance's port.
 *
 * @example
 * const app = fastify()
 * await app.register(fastifyMpreg, { settings: { databaseUrl: process.env.DATABASE_URL } })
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
 * Augment this interface to give `app.mpreg` the type of your node, including its systems and its
 * API.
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
  // The node stops after Fastify has closed its server, and before it closes the plugins that were
  // registered earlier.
  app.addHook('onClose', () => node.stop())
  await startUnlessRunning(node)
}

export const fastifyMpreg: FastifyPluginAsync<FastifyMpregOptions> = Object.assign(plugin, {
  // These are the symbols that the fastify-plugin package sets. They make the decoration visible on
  // the parent instance, and let other plugins depend on this one by name.
  [Symbol.for('skip-override')]: true,
  [Symbol.for('plugin-meta')]: { name: 'mpreg', fastify: '5.x' },
})
