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
import './core/platform/node-version.ts'
import type { FastifyInstance, FastifyPluginAsync, RegisterOptions } from 'fastify'
import { consoleLogWith, createLiteEnv, withTimeLimit } from './core/base/index.ts'
import { errorLine } from './core/wire/index.ts'
import {
  attachOptionsOf,
  type HostedNodeOptions,
  hostedNode,
  lifecycleOf,
  type Node,
  serveInFastify,
  startUnlessRunning,
} from './node/app/index.ts'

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

/** The plugin's own time limit ends this much earlier than that of Fastify. */
const TIMEOUT_MARGIN_MS = 50

/** The node's log level for each of Fastify's. */
const LOG_LEVELS = {
  trace: 'DEBUG',
  debug: 'DEBUG',
  info: 'INFO',
  warn: 'WARNING',
  error: 'ERROR',
  fatal: 'CRITICAL',
  silent: 'CRITICAL',
} as const

/**
 * Applies the options that every Fastify plugin takes. Fastify cannot do that itself, because the
 * node's paths are not among its routes.
 */
function withRegisterOptions(given: FastifyMpregOptions & RegisterOptions): FastifyMpregOptions {
  const { logLevel, logSerializers: _, prefix = '', ...options } = given
  const { dashboard, gateway, node, path = '/mpreg', settings } = options
  const root = prefix.replace(/^\/?/, '/').replace(/\/$/, '')
  // An invalid path stays as it is, so that `attach` refuses it.
  const below = <T>(own: T) => (typeof own === 'string' && own.startsWith('/') ? root + own : own)
  const level = LOG_LEVELS[logLevel as keyof typeof LOG_LEVELS]
  return {
    ...options,
    ...(root !== '' && {
      path: below(path),
      dashboard: below(dashboard),
      gateway: gateway && { ...gateway, path: below(gateway.path ?? '/api') },
    }),
    ...(level !== undefined &&
      node === undefined && {
        settings: { ...settings, logLevel: settings?.logLevel ?? level },
      }),
  }
}

async function plugin(app: FastifyInstance, given: FastifyMpregOptions): Promise<void> {
  const beganMs = performance.now()
  const options = withRegisterOptions(given)
  const node = await hostedNode(options)
  const attachOptions = { ...attachOptionsOf(options), closeServer: () => app.close() }
  serveInFastify(app, node.attach(app.server, attachOptions))
  app.decorate<unknown>('mpreg', node)
  // The node stops after Fastify has closed its server, and before it closes the plugins that were
  // registered earlier.
  app.addHook('onClose', () => node.stop())
  const { pluginTimeout = 0 } = app.initialConfig
  if (pluginTimeout > 0) await startWithin(node, pluginTimeout, beganMs)
  else await startUnlessRunning(node)
}

/**
 * A plugin cannot extend its time limit, and Fastify's error blames a promise that never resolves.
 * This fails first, with the cause and the remedy. The wait for the database gets only half of the
 * time, because a parent plugin may have used an unknown part of it.
 */
async function startWithin(node: Node, limitMs: number, beganMs: number): Promise<void> {
  const advice = `the node has not started within Fastify's pluginTimeout of ${limitMs} ms. To let it wait for its storage, create the application with fastify({ pluginTimeout: 0 })`
  const { timers } = createLiteEnv({ log: consoleLogWith() })
  const msUntil = (afterMs: number): number => Math.max(0, beganMs + afterMs - performance.now())
  let isWaitOver = false
  const cancel = timers.after(msUntil(limitMs / 2), () => {
    isWaitOver = true
    lifecycleOf(node).skipDatabaseWait()
  })
  const late = () => Object.assign(new Error(advice), { code: 'FST_ERR_PLUGIN_TIMEOUT' })
  const leftMs = msUntil(limitMs - TIMEOUT_MARGIN_MS)
  try {
    await withTimeLimit(timers, leftMs, () => startUnlessRunning(node), late)
  } catch (cause) {
    if (!isWaitOver || Object(cause).code !== 'storage_unavailable') throw cause
    throw Object.assign(new Error(`${advice}. ${errorLine(cause)}`, { cause }), {
      code: 'storage_unavailable',
    })
  } finally {
    cancel()
  }
}

export const fastifyMpreg: FastifyPluginAsync<FastifyMpregOptions> = Object.assign(plugin, {
  // These are the symbols that the fastify-plugin package sets. They make the decoration visible on
  // the parent instance, and let other plugins depend on this one by name.
  [Symbol.for('skip-override')]: true,
  [Symbol.for('plugin-meta')]: { name: 'mpreg', fastify: '5.x' },
})
