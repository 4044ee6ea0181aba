import type { MonitorContext } from '../context.ts'
import { type MonitorRoute, pathParameter } from '../route.ts'
import { answer, get } from './answer.ts'
import { unknownCluster } from './health.ts'

export function performanceRoutes(context: MonitorContext): MonitorRoute[] {
  const { views } = context
  return [
    get('/performance', 'Performance in one summary', () =>
      answer(context, { performance_summary: views.performance() }),
    ),
    get('/performance/bottlenecks', 'Bottlenecks of the node, and all current alerts', () => {
      const { cpu_bottlenecks, memory_bottlenecks, network_bottlenecks } = views.bottlenecks()
      const federation_bottlenecks = views.alerts?.active() ?? []
      return answer(context, {
        bottlenecks: {
          cpu_bottlenecks,
          memory_bottlenecks,
          network_bottlenecks,
          federation_bottlenecks,
        },
      })
    }),
    get(
      '/performance/trends',
      'Trends of latency, throughput, errors and load over the last hour',
      () => answer(context, { trends: views.performanceTrends() }),
    ),
    get('/performance/clusters/{cluster_id}', 'Performance of one cluster', (request) => {
      const cluster_id = pathParameter(request, 'cluster_id')
      const performance = views.clusterPerformance(cluster_id)
      if (performance === undefined) throw unknownCluster(context, cluster_id)
      return answer(context, { cluster_id, performance })
    }),
  ]
}
