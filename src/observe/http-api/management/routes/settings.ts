/**
 * `/nodes/{id}/settings` and `/settings/differences` show how the nodes of this cluster are
 * configured.
 */
import { managementAnswers } from '../../../../core/wire/index.ts'
import { pathParameter } from '../../route.ts'
import type { ManagementContext, ManagementRoute } from '../route.ts'
import { notFound } from './not-found.ts'

export function settingsRoutes({ views }: ManagementContext): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/nodes/{id}/settings',
      description:
        'The current settings of a node of this cluster, and where each comes from. Secrets are masked',
      permission: 'read_changes',
      answer: managementAnswers['/nodes/{id}/settings'],
      async reply(request) {
        const id = pathParameter(request, 'id')
        const settings = await views.settings.of(id)
        if (settings !== undefined) return { settings }
        const known = views.nodes().flatMap(({ name, node_id }) => [node_id, name])
        throw notFound('node', id, known, 'It may have left')
      },
    },
    {
      method: 'GET',
      path: '/settings/differences',
      description:
        'Settings that differ between the nodes of this cluster. Those that are expected to differ, such as ports, come last',
      permission: 'read_changes',
      answer: managementAnswers['/settings/differences'],
      reply: () => views.settings.differences(),
    },
  ]
}
