/**
 * Lets the account of failures divide the refusals of a route. An application often turns the
 * trouble of a dependency into a status such as 404 or 429, which only seems to blame its client.
 */
import { REFUSED_REQUEST } from '../../../core/wire/index.ts'
import type { Line, Sums } from './entries.ts'
import { type Books, per, Sheet } from './sheet.ts'

/** A child with this many uses in one request is taken to be a part of every request. */
const USES_MIN = 0.9

/** Returns books in which the refused requests are the only ones that have failed. */
export function refusedAsFailed({ before, lately, now }: Books): Books {
  return {
    before: rewritten(before, before),
    now: rewritten(now, before),
    ...(lately && { lately: rewritten(lately, before) }),
  }
}

function rewritten(sheet: Sheet, usual: Sheet): Sheet {
  const refused = sheet.own(REFUSED_REQUEST).count
  const share = per(refused, refused + sheet.own(undefined).count)
  const lines = sheet.lines.map(({ line, sums }) => {
    if (line.isChild) {
      const room = isOfServedOnly(line, sheet, usual) ? 0 : Math.max(refused, share * sums.count)
      return { line, sums: ofChild(sums, room) }
    }
    if (line.operation === REFUSED_REQUEST) return { line: { ...line, operation: undefined }, sums }
    return { line, sums: { ...sums, failures: 0 } }
  })
  return new Sheet({ seconds: sheet.seconds, lines })
}

/** Whether the served requests account for all uses of a child, so that no other asks it. */
function isOfServedOnly(child: Line, sheet: Sheet, usual: Sheet): boolean {
  const uses = per(usual.sumsOf(child).count, usual.own(undefined).count)
  const others = sheet.sumsOf(child).count - uses * sheet.own(undefined).count
  return (
    sheet !== usual && uses >= USES_MIN && Math.abs(others) < sheet.own(REFUSED_REQUEST).count / 4
  )
}

/**
 * A refused request is recorded as having tolerated what its children did. Of those events, only
 * the ones for which the refused requests have no room were really tolerated.
 */
function ofChild(sums: Sums, room: number): Sums {
  const others = (count: number, tolerated = 0) => count - Math.min(tolerated, room)
  const ofKinds = (counts: Sums['answers'] = {}) =>
    Object.fromEntries(
      Object.entries(counts).map(([kind, { count, tolerated }]) => [
        kind,
        { count, tolerated: others(count, tolerated) },
      ]),
    )
  return {
    ...sums,
    tolerated: others(sums.failures, sums.tolerated),
    answers: ofKinds(sums.answers),
    shapes: ofKinds(sums.shapes),
  }
}
