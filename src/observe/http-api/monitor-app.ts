/**
 * The routes of the monitoring port. They are loaded together with the
 * web framework, at the time that web-server.ts chooses.
 */
import type { FastifyInstance } from 'fastify'
import type { Histogram } from '../../core/base/index.ts'
import { TrustedProxies } from '../../core/transport/index.ts'
import type { Access } from './access.ts'
import { graphOf, type MonitorContext } from './context.ts'
import { RequestHolders } from './holders.ts'
import { refuseEarly, serveRoutes } from './http.ts'
import { serveManagement } from './management/service.ts'
import { openapiText } from './openapi.ts'
import { OVERFLOW_LABEL, SERIES_MAX } from './prometheus/render.ts'
import { createSeriesBook } from './prometheus/series-book.ts'
import { withPermissions } from './route.ts'
import { allRoutes } from './routes/all.ts'
import type { MonitorServiceOptions } from './service-options.ts'
import type { MonitorViews } from './views.ts'
import { createWebApp } from './web-app.ts'

export async function createMonitorApp(
  views: MonitorViews,
  options: MonitorServiceOptions,
  { access, port }: { readonly access: Access; readonly port: () => number },
): Promise<FastifyInstance> {
  const { cors, env, management, proxies = new TrustedProxies() } = options
  const { clock } = env
  const log = env.log.scope('fabric.monitoring')
  const holders = new RequestHolders(options)
  const requests = new Map<string, Histogram>()
  let openapi: Promise<string> | undefined

  const context: MonitorContext = {
    views,
    clock,
    requests,
    port,
    index: () => index,
    graph: graphOf(views, clock),
    series: createSeriesBook(SERIES_MAX, OVERFLOW_LABEL),
    openapi: () => (openapi ??= openapiText(withPermissions(routes), views.identity().version)),
  }
  const routes = allRoutes(context)
  const index = routes.map(({ description, method, path }) => ({ path, method, description }))

  const app = await createWebApp(refuseEarly({ access, cors }))
  // The monitoring and management routes are registered in separate scopes, so that each has its
  // own hooks.
  app.register((scope, _options, done) => {
    serveRoutes(scope, { clock, log, access, holders, proxies, routes, requests, cors })
    done()
  })
  if (management !== undefined) {
    const managementViews =
      typeof management.views === 'function' ? await management.views() : management.views
    app.register((scope, _options, done) => {
      serveManagement(scope, {
        ...options,
        ...management,
        views: managementViews,
        proxies,
        readToken: options.readToken ?? null,
        holders,
        requests,
        identity: views.identity,
        port,
      })
      done()
    })
  }
  await app.ready()
  return app
}
