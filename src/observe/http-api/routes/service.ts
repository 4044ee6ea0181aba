import type { MonitorContext } from '../context.ts'
import { behindPrefix } from '../openapi.ts'
import { JSON_TYPE, type MonitorRoute, TextAnswer } from '../route.ts'
import { answer, get } from './answer.ts'

/** The version of this API, as numbered by the Python implementation. */
const API_VERSION = '1.0.0'

export function indexRoutes(context: MonitorContext): MonitorRoute[] {
  return [
    get('/endpoints', 'All paths of this service', () => {
      const endpoints = context.index()
      return answer(context, { endpoints, total_endpoints: endpoints.length })
    }),
    get('/', 'Name and all paths of this service', () => {
      const { cluster_id, federation_mode } = context.views.identity()
      return {
        service: 'MPREG Federation Monitoring',
        version: API_VERSION,
        federation_mode,
        cluster_id,
        monitoring_port: context.port(),
        endpoints: context.index(),
        timestamp: context.clock.wall(),
      }
    }),
  ]
}

export function probeRoutes(context: MonitorContext): MonitorRoute[] {
  const live = (path: '/health/live' | '/livez'): MonitorRoute => ({
    ...get(path, '200 while the process answers', () => ({
      live: true,
      timestamp: context.clock.wall(),
    })),
    takesAnyQuery: true,
  })
  const ready = (path: '/health/ready' | '/readyz'): MonitorRoute => ({
    ...get(path, '200 if the node can take work, else 503', () => {
      const { checks, ready } = context.views.readiness()
      return new TextAnswer(
        ready ? 200 : 503,
        JSON_TYPE,
        JSON.stringify({ ready, checks, timestamp: context.clock.wall() }),
      )
    }),
    takesAnyQuery: true,
  })
  return [live('/health/live'), ready('/health/ready'), live('/livez'), ready('/readyz')]
}

export function contractRoutes(context: MonitorContext): MonitorRoute[] {
  return [
    {
      method: 'GET',
      path: '/openapi.json',
      description: 'This service as an OpenAPI document',
      reply: async ({ proxyPrefix }) =>
        new TextAnswer(200, JSON_TYPE, behindPrefix(await context.openapi(), proxyPrefix)),
    },
  ]
}
