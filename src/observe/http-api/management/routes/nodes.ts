/** `/nodes` lists all nodes, and `/nodes/{id}` returns the details of one. */
import { MANAGED_STATUSES, managementAnswers } from '../../../../core/wire/index.ts'
import { pathParameter } from '../../route.ts'
import { LargeMembers } from '../answers.ts'
import { createNodeColumns } from '../node-columns.ts'
import { LIMIT_MAX, PAGE_QUERY, pageOf } from '../pages.ts'
import { type ManagementContext, type ManagementRoute, queryTexts, queryWords } from '../route.ts'
import { notFound } from './not-found.ts'

/**
 * The page size limit for the columnar format. It is higher because each row takes only a few
 * bytes.
 */
const COLUMN_ROWS_MAX = 10_000

export function nodeRoutes({ views }: ManagementContext): ManagementRoute[] {
  const columnsOfAll = createNodeColumns()

  return [
    {
      method: 'GET',
      path: '/nodes',
      description: 'All nodes with their status, version and latest numbers, sorted by id',
      permission: 'read',
      query: {
        as: `rows or columns. The columns format has one array per field, and allows a limit of up to ${COLUMN_ROWS_MAX}`,
        cluster_id: 'Only in this cluster; repeatable',
        region: 'Only in this region; repeatable',
        status: `${MANAGED_STATUSES.join(', ')}; repeatable`,
        ...PAGE_QUERY,
      },
      answer: managementAnswers['/nodes'],
      reply(request) {
        const [as = 'rows'] = queryWords(request, 'as', ['rows', 'columns'])
        const clusters = queryTexts(request, 'cluster_id')
        const regions = queryTexts(request, 'region')
        const statuses = queryWords(request, 'status', MANAGED_STATUSES)
        const all = views.nodes()
        const found =
          clusters.length + regions.length + statuses.length === 0
            ? all
            : all.filter(
                ({ cluster_id, region, status }) =>
                  (clusters.length === 0 || clusters.includes(cluster_id)) &&
                  (regions.length === 0 || (region !== null && regions.includes(region))) &&
                  (statuses.length === 0 || statuses.includes(status)),
              )
        const { page, rows } = pageOf(
          request,
          found,
          ({ node_id }) => node_id,
          as === 'columns' ? COLUMN_ROWS_MAX : LIMIT_MAX,
        )
        if (as === 'rows') return { nodes: rows, page }
        // Use a throwaway serializer for a partial list, so that it does not evict the cached full
        // list.
        const columnsOf = rows === all ? columnsOfAll : createNodeColumns()
        return new LargeMembers(['"columns":', columnsOf(rows), `,"page":${JSON.stringify(page)}`])
      },
    },
    {
      method: 'GET',
      path: '/nodes/{id}',
      description:
        'One node, with its links, its work and what other nodes observed of it. The node itself is asked if it is reachable',
      permission: 'read',
      query: { detail: 'Set to debug to include the data that diagnostic tools read' },
      answer: managementAnswers['/nodes/{id}'],
      async reply(request) {
        const id = pathParameter(request, 'id')
        const [detail] = queryWords(request, 'detail', ['debug'])
        const node = await views.node(id)
        if (node !== undefined)
          return detail === undefined
            ? { node }
            : { node, debug: (await views.debug(node.node_id)) ?? null }
        throw notFound(
          'node',
          id,
          views.nodes().flatMap(({ name, node_id }) => [node_id, name]),
          'It may have left',
        )
      },
    },
  ]
}
