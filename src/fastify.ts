/**
 * The plugin for Fastify: a node that starts and closes with the instance, and serves clients on its port.
 *
 * @example
 * const app = fastify()
 * await app.register(fastifyMpreg, { settings: { enableDefaultQueue: true } })
 * app.mpreg.register('add', (a: number, b: number) => a + b)
 * app.mpreg.stopOnSignals()
 * await app.listen({ port: 3000 })
 */
import './node-version.ts'
import type { FastifyInstance, FastifyPluginAsync } from 'fastify'
import { type AttachOptions, createNode, type Node, type SettingsInput } from './node/index.ts'
import { InvalidOptionError } from './wire/index.ts'

export interface FastifyMpregOptions extends Pick<AttachOptions, 'dashboard' | 'gateway' | 'path'> {
  /** Of the node that the plugin creates. */
  readonly settings?: SettingsInput | undefined
  /** A node of your own, in place of `settings`. The plugin starts it unless it runs, and stops it. */
  readonly node?: Node | undefined
}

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
  const { node: given, settings, ...attachOptions } = options
  if (given !== undefined && settings !== undefined)
    throw new InvalidOptionError(
      "the plugin takes 'node' or 'settings', not both: a node has its settings already",
    )
  const node = given ?? (await createNode(settings))
  const attachment = node.attach(app.server, { ...attachOptions, closeServer: () => app.close() })
  app.decorate<unknown>('mpreg', node)
  // For `app.inject`, and for `localhost`, where Fastify listens on the second address with a server of its own.
  app.addHook('onRequest', (request, reply, done) => {
    if (attachment.handle(request.raw, reply.raw)) reply.hijack()
    done()
  })
  // Fastify closes its server first, and the plugins that were registered before this one last.
  app.addHook('onClose', () => node.stop())
  if (node.endpoints.length === 0) await node.start()
}

export const fastifyMpreg: FastifyPluginAsync<FastifyMpregOptions> = Object.assign(plugin, {
  // What the package fastify-plugin sets: the decoration belongs to the parent, and other plugins can depend on the name.
  [Symbol.for('skip-override')]: true,
  [Symbol.for('plugin-meta')]: { name: 'mpreg', fastify: '5.x' },
})
