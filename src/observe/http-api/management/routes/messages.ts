/**
 * `/queues/…/messages` and `/queues/…/dead-letters` show the contents of a queue. They require
 * permission to change the queue.
 */
import { managementAnswers } from '../../../../core/wire/index.ts'
import { pathParameter, queryText } from '../../route.ts'
import { askedPage, PAGE_QUERY, pageAfter } from '../pages.ts'
import type { ManagementContext, ManagementRequest, ManagementRoute } from '../route.ts'
import { notFound } from './not-found.ts'
import { askedTags, TAGS_QUERY } from './tags-query.ts'

/** The page size limit is low because the rows include message payloads. */
const LIMIT_MAX = 200

export function messageRoutes({ views }: ManagementContext): ManagementRoute[] {
  const placeOf = (request: ManagementRequest) =>
    [pathParameter(request, 'cluster'), pathParameter(request, 'name')] as const
  const missing = ([cluster, name]: readonly [string, string]) =>
    notFound('queue', `${cluster}/${name}`, [], 'If it exists, its node is unreachable')

  return [
    {
      method: 'GET',
      path: '/queues/{cluster}/{name}/messages',
      description: 'The first messages that wait in a queue, in the order of delivery',
      permission: 'operate',
      query: { limit: PAGE_QUERY.limit, ...TAGS_QUERY },
      answer: managementAnswers['/queues/{cluster}/{name}/messages'],
      async reply(request) {
        const place = placeOf(request)
        const { limit } = askedPage(request, LIMIT_MAX)
        const found = await views.messages(...place, limit, askedTags(request))
        if (found === undefined) throw missing(place)
        return { messages: found.rows, page: { limit, next_cursor: null, total: found.total } }
      },
    },
    {
      method: 'GET',
      path: '/queues/{cluster}/{name}/dead-letters',
      description: 'The dead letters of a queue with their errors, oldest first',
      permission: 'operate',
      query: { error: 'Only dead letters with this error', ...TAGS_QUERY, ...PAGE_QUERY },
      answer: managementAnswers['/queues/{cluster}/{name}/dead-letters'],
      async reply(request) {
        const place = placeOf(request)
        const asked = askedPage(request, LIMIT_MAX)
        const error = queryText(request, 'error') ?? null
        const found = await views.deadLetters(...place, {
          ...asked,
          error,
          tags: askedTags(request),
        })
        if (found === undefined) throw missing(place)
        const { errors, next, rows, total } = found
        return { dead_letters: rows, errors, page: pageAfter(asked.limit, total, next) }
      },
    },
  ]
}
