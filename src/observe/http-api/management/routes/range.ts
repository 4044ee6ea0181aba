/**
 * Parses a time range from a query. The range is either the last N seconds, or a start and an end
 * time.
 */
import { RequestRefusal } from '../../errors.ts'
import { type ManagementRequest, queryNumber } from '../route.ts'

export const RANGE_QUERY = {
  last: 'Length of a range that ends now, in seconds',
  from: 'Start of the range, in Unix seconds; an alternative to last',
  to: 'End of the range, in Unix seconds; default now',
} as const

/**
 * Returns the requested time range in Unix seconds.
 * @param otherwise The default length of the range in seconds.
 * @throws {RequestRefusal} With status 400 if a value is invalid or the range is empty.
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
