/** The answer for a name that nothing has: with the known names that come nearest. */
import { nearestName } from '../../../telemetry/index.ts'
import { RequestRefusal } from '../../errors.ts'

/** @param why a short sentence without its end */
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
