/** `/problems…` lists current and past problems, and lets operators acknowledge them. */
import {
  managementAnswers,
  PROBLEM_SEVERITIES,
  type Problem,
  rankOf,
} from '../../../../core/wire/index.ts'
import { RequestRefusal } from '../../errors.ts'
import { pathParameter } from '../../route.ts'
import type { Actor } from '../actor.ts'
import { latestFirst, PAGE_QUERY, pageOf } from '../pages.ts'
import {
  type ManagementContext,
  type ManagementRequest,
  type ManagementRoute,
  queryWords,
} from '../route.ts'
import { RANGE_QUERY, rangeOf } from './range.ts'

const DAY_SECONDS = 86_400
const NOTE_MAX = 500
const STATES = ['now', 'over', 'acknowledged'] as const

export function problemRoutes(
  { views: { problems, silences } }: ManagementContext,
  now: () => number,
): ManagementRoute[] {
  async function changed(
    request: ManagementRequest,
    change: typeof problems.acknowledge,
  ): Promise<{ readonly problem: Problem }> {
    const id = pathParameter(request, 'id')
    const note = noteIn(request.body)
    const problem = await change(id, {
      actor: (request.actor as Actor).name,
      address: request.credentials.address,
      ...(note !== undefined && { note }),
    })
    if (problem !== undefined) return { problem }
    if (problems.find(id) === undefined) throw unknown(id)
    throw new RequestRefusal(409, `problem ${JSON.stringify(id)} is over`)
  }

  return [
    {
      method: 'GET',
      path: '/problems',
      description:
        'The status of the fabric and its problems, each with its consequences, worst first',
      permission: 'read',
      query: {
        state: `${STATES.join(', ')}; by default, the ongoing problems. The state over selects those that ended in the last 24 hours or lasted into the given range, newest first`,
        severity: `${PROBLEM_SEVERITIES.join(', ')}; repeatable`,
        ...RANGE_QUERY,
        ...PAGE_QUERY,
      },
      answer: managementAnswers['/problems'],
      reply(request) {
        const [state = 'now'] = queryWords(request, 'state', STATES)
        const severities = queryWords(request, 'severity', PROBLEM_SEVERITIES)
        const isWanted = ({ acknowledged, severity }: Problem): boolean =>
          (severities.length === 0 || severities.includes(severity)) &&
          (state !== 'acknowledged' || acknowledged !== null)
        problems.refresh()
        const found = (
          state === 'over'
            ? within(problems.past(), rangeOf(request, DAY_SECONDS, now))
            : problems.present()
        ).filter(isWanted)
        const { page, rows } = pageOf(
          request,
          found,
          state === 'over' ? ({ id, until }) => latestFirst(until ?? 0, id) : worstFirst,
        )
        return { health: problems.health(), problems: rows, page }
      },
    },
    {
      method: 'GET',
      path: '/problems/{id}',
      description: 'One problem, even if it has ended',
      permission: 'read',
      answer: managementAnswers['/problems/{id}'],
      reply(request) {
        const id = pathParameter(request, 'id')
        const problem = problems.find(id)
        if (problem === undefined) throw unknown(id)
        return { problem }
      },
    },
    {
      method: 'POST',
      path: '/problems/{id}/acknowledge',
      description:
        'Acknowledge a problem. It is marked as known, and stays listed until its cause is fixed',
      permission: 'acknowledge',
      body: { type: 'object', properties: { note: { type: 'string', maxLength: NOTE_MAX } } },
      answer: managementAnswers['/problems/{id}/acknowledge'],
      reply: (request) => changed(request, problems.acknowledge),
    },
    {
      method: 'DELETE',
      path: '/problems/{id}/acknowledge',
      description: 'Undo an acknowledgement. The problem and its alerts count as new again',
      permission: 'acknowledge',
      answer: managementAnswers['/problems/{id}/acknowledge'],
      reply: (request) => changed(request, problems.withdraw),
    },
    {
      method: 'GET',
      path: '/silences',
      description:
        'The silenced nodes, clusters and kinds of problems, and when each silence expires',
      permission: 'read',
      answer: managementAnswers['/silences'],
      reply: () => ({ silences: silences() }),
    },
  ]
}

function within(past: readonly Problem[], { since, until }: ReturnType<typeof rangeOf>): Problem[] {
  return past.filter((one) => one.since <= until && (one.until ?? until) >= since)
}

function unknown(id: string): RequestRefusal {
  const text = `there is no problem ${JSON.stringify(id)}, and there was none in the last 30 days`
  return new RequestRefusal(404, text)
}

/**
 * Reads the optional note from a request body.
 * @throws {RequestRefusal} With status 400 if the body contains anything that would not be stored,
 *   such as other fields or an overlong note.
 */
function noteIn(body: unknown): string | undefined {
  const { note, ...others } = (body ?? {}) as Readonly<Record<string, unknown>>
  if (note === undefined && Object.keys(others).length === 0) return undefined
  if (typeof note === 'string' && note.length <= NOTE_MAX && Object.keys(others).length === 0)
    return note.trim() || undefined
  throw new RequestRefusal(
    400,
    `the body must be empty or {"note": "…"}, with a note of at most ${NOTE_MAX} characters`,
  )
}

/** Returns a sort key that matches the order of {@link ProblemViews.present}. */
function worstFirst(problem: Problem): string {
  const { id, since } = problem
  return `${String(rankOf(problem)).padStart(2, '0')} ${since.toFixed(3).padStart(16, '0')} ${id}`
}
