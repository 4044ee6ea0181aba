/** `/tokens` lists the signed tokens with their holder, expiry and last use. */
import { managementAnswers } from '../../../../core/wire/index.ts'
import { latestFirst, PAGE_QUERY, pageOf } from '../pages.ts'
import type { ManagementContext, ManagementRoute } from '../route.ts'

export function tokenRoutes({ views }: ManagementContext): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/tokens',
      description:
        'The signed tokens that the nodes of this cluster know, with their last use. Those that expire last come first',
      permission: 'administer',
      query: PAGE_QUERY,
      answer: managementAnswers['/tokens'],
      async reply(request) {
        const { answered, asked, rows: all } = await views.tokens()
        const { page, rows } = pageOf(request, all, ({ expires_at, token_id }) =>
          latestFirst(expires_at, token_id),
        )
        return { tokens: rows, asked, answered, page }
      },
    },
  ]
}
