/** A range of time in a query: the last seconds, or from one time to another. */
import { RequestRefusal } from '../../errors.ts'
import { type ManagementRequest, queryNumber } from '../route.ts'

export const RANGE_QUERY = {
  last: 'Seconds until now',
  from: 'Or from this time, Unix seconds',
  to: 'Until this time; without it until now',
} as const

/**
 * @param otherwise seconds until now.
 * @throws RequestRefusal 400
 */
export function rangeOf(
  request: ManagementRequest,
  otherwise: number,
  now: () => number,
): { readonly since: number; readonly until: number } {
  const until = queryNumber(request, 'to') ?? now()
  const since = queryNumber(request, 'from') ?? until - (queryNumber(request, 'last') ?? otherwise)
  if (since >= until)
    throw new RequestRefusal(
      400,
      `the range begins at ${since} and ends at ${until}: from must be less than to`,
    )
  return { since, until }
}
