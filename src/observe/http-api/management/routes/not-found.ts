/** The 404 response for an unknown name, which suggests the closest known name. */
import { nearestName } from '../../../../core/telemetry/index.ts'
import { RequestRefusal } from '../../errors.ts'

/**
 * Builds a 404 refusal for an unknown resource.
 * @param why A possible reason, as a short sentence without the final full stop.
 */
export function notFound(
  kind: string,
  name: string,
  known: readonly string[],
  why?: string,
): RequestRefusal {
  const nearest = nearestName(name, known)
  const guess = nearest === undefined ? '' : `. Did you mean ${nearest}?`
  const reason = why === undefined ? '' : `. ${why}`
  return new RequestRefusal(
    404,
    `there is no ${kind} ${name}${reason}${guess}`,
    nearest === undefined ? [] : [nearest],
  )
}
