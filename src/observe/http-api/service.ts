/**
 * The monitoring HTTP service of a node.
 *
 *     const monitor = createMonitorService(views, { env, host: '127.0.0.1', port: 50_000,
 *       cors: true, token: null, tokenRequired: true })
 *     await monitor.start()
 *     console.log(monitor.port)
 *
 * The port is bound on start, but the framework and the routes are loaded later; see web-server.ts.
 */
import type { FastifyInstance } from 'fastify'
import { hostForUrl } from '../../core/base/index.ts'
import { createAccess, opennessWarning } from './access.ts'
import { isTaken, MonitorListenError } from './errors.ts'
import type { createMountedDashboard } from './management/mounted.ts'
import type { Lazy, MonitorServiceOptions } from './service-options.ts'
import type { MonitorViews } from './views.ts'
import { WebServer } from './web-server.ts'

export type MonitorService = ReturnType<typeof createMonitorService>

export function createMonitorService(views: Lazy<MonitorViews>, options: MonitorServiceOptions) {
  const { env, host, tls } = options
  const log = env.log.scope('fabric.monitoring')
  const accessOptions = { ...options, hasHolders: options.findHolder !== undefined }
  const access = createAccess(accessOptions)
  const server = new WebServer({
    log,
    timers: env.timers,
    background: env.background,
    tls,
    createApp,
  })
  let port = 0

  async function createApp(): Promise<FastifyInstance> {
    // The loads begin at once, so that a node which stops meanwhile waits for them.
    const [{ createMonitorApp }, loaded] = await Promise.all([
      import('./monitor-app.ts'),
      typeof views === 'function' ? views() : views,
      // The first request to a mounted dashboard may find no file descriptor left either.
      import('./management/mounted.ts'),
    ])
    return createMonitorApp(loaded, options, { access, port: () => port })
  }

  return {
    /** The port that was actually bound, or 0 before the service has started. */
    get port(): number {
      return port
    },
    /**
     * Starts listening.
     * @throws {MonitorListenError} If the address cannot be bound.
     */
    async start() {
      try {
        port = await server.listen(host, options.port)
      } catch (error) {
        if (!isTaken(error) || options.isPortFree !== true)
          throw new MonitorListenError(host, { cause: error, port: options.port })
        port = await server.listen(host, 0).catch((cause: unknown) => {
          throw new MonitorListenError(host, { cause })
        })
      }
      log.info(
        `monitoring on ${tls === undefined ? 'http' : 'https'}://${hostForUrl(host)}:${port}`,
      )
      const warning = opennessWarning(accessOptions, port)
      if (warning !== undefined) log.warn(warning)
    },
    /** Stops the service and closes open connections. It is safe to call more than once. */
    stop: () => server.close(),
  }
}

export const mountDashboard: typeof createMountedDashboard = async (place, options) =>
  (await import('./management/mounted.ts')).createMountedDashboard(place, options)
