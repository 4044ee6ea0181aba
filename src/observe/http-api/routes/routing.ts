/** `/routing…` explains how messages are routed. */
import { monitoringAnswers } from '../../../core/wire/index.ts'
import type { MonitorContext } from '../context.ts'
import { RequestRefusal } from '../errors.ts'
import { type MonitorRoute, namesIn, queryText, requiredQuery } from '../route.ts'
import { answer, get } from './answer.ts'

export function routingRoutes(context: MonitorContext): MonitorRoute[] {
  const { views } = context
  return [
    {
      method: 'GET',
      path: '/routing/trace',
      description: 'The routes to a cluster, the selected one, and why the others are not used',
      query: {
        destination: 'The cluster',
        avoid: 'Clusters not to pass through, separated by commas',
      },
      answer: monitoringAnswers['/routing/trace'],
      reply(request) {
        const destination = requiredQuery(request, 'destination')
        if (views.routeTrace === undefined)
          throw new RequestRefusal(503, 'route tracing not available')
        const avoid = namesIn(queryText(request, 'avoid') ?? '')
        return answer(context, {
          destination,
          avoid_clusters: avoid,
          trace: views.routeTrace(destination, avoid),
        })
      },
    },
    get(
      '/routing/metrics',
      'Active routes, withdrawals, suppressions and convergence times',
      () => {
        const metrics = views.routeMetrics?.()
        if (metrics === undefined) throw new RequestRefusal(503, 'route metrics not available')
        return answer(context, { route_metrics: metrics })
      },
    ),
    get('/routing/link-state', 'The link-state map: areas, entries and rejected updates', () => {
      const state = views.linkState?.()
      if (state === undefined) throw new RequestRefusal(503, 'link-state status not available')
      return answer(context, { link_state: state })
    }),
  ]
}
