/** Says how the answers of a dependency or function have changed, and what to do about that. */
import { ANSWERS, FIRST_LOOK, isShape, remedyForError } from '../../../core/telemetry/index.ts'
import { rounded } from '../../../core/wire/index.ts'
import type { AnswerShift, AnswerTerm } from '../accounts/answers.ts'
import { shapeChangeText } from './shape-wording.ts'

const REMEDIES: ReadonlyMap<string, string> = new Map([
  [
    ANSWERS.nil,
    'Find out why that cache has lost its entries. Check its memory and evicted_keys with INFO, whether it was restarted or flushed, and whether the keys or their time to live have changed.',
  ],
  [
    ANSWERS.noRow,
    'If that server is a replica, check its replication lag, and read new rows from the primary. Otherwise check that the rows are committed before this work begins, that nothing deletes them, and that no row-level policy hides them.',
  ],
])

/** @param whose The words that say whose requests these are. */
export function shiftText(
  host: string,
  { frequency, kind, replaced }: AnswerShift & Pick<AnswerTerm, 'replaced'>,
  whose = 'its',
): string {
  const [before, now] = [frequency.before, frequency.now].map((share) => rounded(100 * share))
  if (isShape(kind)) {
    // A name that comes with its service is already worded.
    const quoted = host.startsWith("'") || host.includes(' at ') ? host : `'${host}'`
    return `the answers of ${quoted} have changed: ${now} % of them now ${shapeChangeText(kind, replaced)}, up from ${before} %`
  }
  if (kind === ANSWERS.noRow)
    return `${now} % of ${whose} queries to ${host} now find no row, up from ${before} %`
  const requests = kind === ANSWERS.nil ? 'reads' : 'requests'
  return `${host} now answers ${kind} for ${now} % of ${whose} ${requests}, up from ${before} %`
}

export function remedyForAnswer(kind: string): string {
  if (isShape(kind))
    return 'Find out what has changed those answers, such as a release of their service or its data. Restore them, or make the caller accept them.'
  if (kind === 'HTTP 404' || kind === 'HTTP 410')
    return 'Check that the path, and whatever these requests name, still exist at that service.'
  return (
    REMEDIES.get(kind) ??
    remedyForError(kind) ??
    `The doctor does not know why that server answers ${kind}. ${FIRST_LOOK}`
  )
}
