import type { MonitorContext } from '../context.ts'
import type { MonitorRoute } from '../route.ts'
import { routingPathsBody, topologyAnalysisBody, topologyBody } from '../topology.ts'
import { answer, get } from './answer.ts'

export function topologyRoutes(context: MonitorContext): MonitorRoute[] {
  return [
    get('/topology', 'Nodes, links and clusters, with measures of their graph', () =>
      answer(context, { topology: topologyBody(context.graph()) }),
    ),
    get('/topology/graph', 'Nodes and links for drawing', () => {
      const { graph, measuredAt } = context.graph()
      const graph_data = {
        nodes: graph.nodes,
        edges: graph.edges.length,
        edge_list: graph.edges,
        timestamp: measuredAt,
      }
      return { status: 'ok', graph_data, visualization_ready: true }
    }),
    get('/topology/paths', 'Lengths of paths, and the number of redundant links', () => {
      const measured = context.graph()
      return {
        status: 'ok',
        routing_paths: routingPathsBody(measured),
        timestamp: measured.measuredAt,
      }
    }),
    get('/topology/analysis', 'Weak points of the topology, and suggestions', () => {
      const measured = context.graph()
      return {
        status: 'ok',
        analysis: topologyAnalysisBody(measured),
        timestamp: measured.measuredAt,
      }
    }),
  ]
}
