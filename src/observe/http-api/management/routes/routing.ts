/**
 * `/routes` lists the routes to all clusters, and `/link-state` lists the links that nodes report.
 */
import { type LinkStateEntry, managementAnswers } from '../../../../core/wire/index.ts'
import { PAGE_QUERY, pageOf } from '../pages.ts'
import { type ManagementContext, type ManagementRoute, queryTexts } from '../route.ts'

export function routingRoutes({ identity, views }: ManagementContext): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/link-state',
      description: 'The link-state map: the links that each node reports for its own cluster',
      permission: 'read',
      query: { area: 'Only in this area; repeatable', ...PAGE_QUERY },
      answer: managementAnswers['/link-state'],
      reply(request) {
        const areas = queryTexts(request, 'area')
        const { entries = [], status = null } = views.linkState() ?? {}
        const wanted = entries
          .filter(({ area }) => areas.length === 0 || (area !== null && areas.includes(area)))
          .sort((a, b) => (linkStateKey(a) < linkStateKey(b) ? -1 : 1))
        const { page, rows } = pageOf(request, wanted, linkStateKey)
        return { link_state: status, entries: rows, page }
      },
    },
    {
      method: 'GET',
      path: '/routes',
      description: 'The route from this node to each other cluster, the routes not taken, and why',
      permission: 'read',
      query: { destination: 'Only to this cluster; repeatable', ...PAGE_QUERY },
      answer: managementAnswers['/routes'],
      async reply(request) {
        const destinations = queryTexts(request, 'destination')
        const own = identity().cluster_id
        const others = views
          .clusters()
          .map(({ cluster_id }) => cluster_id)
          .filter((id) => id !== own && (destinations.length === 0 || destinations.includes(id)))
        const { page, rows } = pageOf(request, others, (id) => id)
        const routes = await Promise.all(rows.map((id) => views.route(undefined, id)))
        return { routes: routes.filter((route) => route !== undefined), page }
      },
    },
  ]
}

/** Returns the sort key of a link-state entry. */
function linkStateKey({ area, creator, origin }: LinkStateEntry): string {
  return `${origin}\n${area ?? ''}\n${creator}`
}
