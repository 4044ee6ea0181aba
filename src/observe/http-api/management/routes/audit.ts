/** `/audit` serves the audit log, which records who changed what. */
import { AUDIT_OUTCOMES, managementAnswers } from '../../../../core/wire/index.ts'
import { queryText } from '../../route.ts'
import { latestFirst, PAGE_QUERY, pageOf } from '../pages.ts'
import { type ManagementContext, type ManagementRoute, queryWords } from '../route.ts'
import { RANGE_QUERY, rangeOf } from './range.ts'

const WEEK_SECONDS = 604_800

export function auditRoutes({ views }: ManagementContext, now: () => number): ManagementRoute[] {
  return [
    {
      method: 'GET',
      path: '/audit',
      description:
        'The audit log of this cluster, including failed attempts, newest first. The default range is the last week',
      permission: 'read_changes',
      query: {
        text: 'Only records that contain this in their text, or in the name or address of the actor',
        outcome: `${AUDIT_OUTCOMES.join(', ')}; default both`,
        ...RANGE_QUERY,
        ...PAGE_QUERY,
      },
      answer: managementAnswers['/audit'],
      async reply(request) {
        const { since, until } = rangeOf(request, WEEK_SECONDS, now)
        const [outcome] = queryWords(request, 'outcome', AUDIT_OUTCOMES)
        const wanted = queryText(request, 'text')?.toLowerCase() ?? ''
        const { answered, asked, rows: all } = await views.audit(since, until)
        const found = all.filter(
          (one) =>
            (outcome === undefined || one.outcome === outcome) &&
            [one.text, one.actor, one.address].some((text) => text.toLowerCase().includes(wanted)),
        )
        const { page, rows } = pageOf(request, found, ({ at, id }) => latestFirst(at, id))
        return { records: rows, asked, answered, page }
      },
    },
  ]
}
