/** `/nodes/{id}/log` returns the latest log lines of any node in the cluster. */
import { LOG_LINES_MAX } from '../../../../core/telemetry/index.ts'
import { managementAnswers } from '../../../../core/wire/index.ts'
import { LOCAL_ACTOR } from '../../access.ts'
import { pathParameter, queryCount, queryText } from '../../route.ts'
import { knownLevel, LINES_QUERY, LINES_SHOWN } from '../../routes/log.ts'
import type { Actor } from '../actor.ts'
import type { ManagementContext, ManagementRoute } from '../route.ts'
import type { LogAsker } from '../views.ts'
import { notFound } from './not-found.ts'

export function nodeLogRoute({ views }: ManagementContext): ManagementRoute {
  return {
    method: 'GET',
    path: '/nodes/{id}/log',
    description:
      'The latest log lines of a node of this cluster, oldest first. The caller needs permission to read them on that node',
    permission: 'read',
    query: LINES_QUERY,
    answer: managementAnswers['/nodes/{id}/log'],
    async reply(request) {
      const id = pathParameter(request, 'id')
      const level = queryText(request, 'level')
      const log = await views.log(id, {
        level: level === undefined ? null : knownLevel(level),
        scope: queryText(request, 'scope') ?? null,
        limit: queryCount(request, 'limit', LINES_SHOWN, LOG_LINES_MAX),
        asker: askerOf(request.actor),
      })
      if (log !== undefined) return { log }
      throw notFound('log of', id, [], 'The node is unreachable')
    },
  }
}

export function askerOf(actor: Actor | undefined): LogAsker {
  if (actor?.isValid !== undefined) return 'holder'
  return actor?.name === LOCAL_ACTOR ? 'machine' : 'anybody'
}
