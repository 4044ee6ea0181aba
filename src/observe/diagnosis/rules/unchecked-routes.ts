/** Reports a route for which the absence of failures proves nothing. */
import {
  commands,
  type Examination,
  rule,
  uncheckedRouteText,
} from '../../../core/telemetry/index.ts'

export const uncheckedRoutes = rule({
  code: 'route_unchecked',
  find: ({ nodes }: Examination) =>
    nodes.flatMap(({ node_id: node, unchecked_routes: routes = [] }) =>
      routes.map((route) => ({ ...route, ...uncheckedRouteText(route), node })),
    ),
  severity: 'info',
  subject: ({ name }) => name,
  summary: ({ summary }) => summary,
  evidence: ({ node }) => [
    `${node}: the outcome of a request was unknown in the last five minutes`,
  ],
  remedy: ({ remedy }) => remedy,
  command: ({ name }) => commands.workShow({ kind: 'route', name }),
})
