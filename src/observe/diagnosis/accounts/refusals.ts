/**
 * Lets the account of failures divide the refusals of a route. An application often turns the
 * trouble of a dependency into a status such as 404 or 429, which only seems to blame its client.
 */
import { REFUSED_REQUEST } from '../../../core/wire/index.ts'
import type { Sums } from './entries.ts'
import { type Books, per, Sheet } from './sheet.ts'

/** Returns books in which the refused requests are the only ones that have failed. */
export function refusedAsFailed({ before, lately, now }: Books): Books {
  return {
    before: rewritten(before),
    now: rewritten(now),
    ...(lately && { lately: rewritten(lately) }),
  }
}

function rewritten(sheet: Sheet): Sheet {
  const refused = sheet.own(REFUSED_REQUEST).count
  const share = per(refused, refused + sheet.own(undefined).count)
  const lines = sheet.lines.map(({ line, sums }) => {
    if (line.isChild) return { line, sums: ofChild(sums, Math.max(refused, share * sums.count)) }
    if (line.operation === REFUSED_REQUEST) return { line: { ...line, operation: undefined }, sums }
    return { line, sums: { ...sums, failures: 0 } }
  })
  return new Sheet({ seconds: sheet.seconds, lines })
}

/**
 * A refused request is recorded as having tolerated what its children did. Of those events, only
 * the ones for which the refused requests have no room were really tolerated.
 */
function ofChild(sums: Sums, room: number): Sums {
  const others = (count: number, tolerated = 0) => count - Math.min(tolerated, room)
  const answers = Object.entries(sums.answers ?? {}).map(([kind, { count, tolerated }]) => [
    kind,
    { count, tolerated: others(count, tolerated) },
  ])
  return {
    ...sums,
    tolerated: others(sums.failures, sums.tolerated),
    answers: Object.fromEntries(answers),
  }
}
