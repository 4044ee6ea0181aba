/**
 * `/clients` lists the connected clients, with the calls and queue messages that each has in
 * flight.
 */
import { managementAnswers } from '../../../../core/wire/index.ts'
import { queryText } from '../../route.ts'
import { latestFirst, PAGE_QUERY, pageOf } from '../pages.ts'
import type { ManagementContext, ManagementRoute } from '../route.ts'

export function clientRoutes({ views }: ManagementContext): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/clients',
      description:
        'Connected clients, with their calls and the queue messages that they hold, newest first',
      permission: 'read',
      query: {
        node: 'Only clients of this node, by its name or URL',
        text: 'Only clients whose address, application name, token name or key name contains this text',
        ...PAGE_QUERY,
      },
      answer: managementAnswers['/clients'],
      async reply(request) {
        const {
          answered,
          asked,
          connected,
          rows: all,
        } = await views.clients({
          node: queryText(request, 'node'),
          text: queryText(request, 'text') ?? '',
        })
        const { page, rows } = pageOf(request, all, ({ client_id, connected_at }) =>
          latestFirst(connected_at, client_id),
        )
        return { clients: rows, connected, asked, answered, page }
      },
    },
  ]
}
