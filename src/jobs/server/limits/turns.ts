/**
 * Orders the waiters of a limit by round robin among their lanes. A ticket begins with its lane, so
 * the stored line is sorted by lane, and within each lane by the start of the wait.
 */
import { LANE_CHARACTERS, type LimitWaiter } from '../../wire/index.ts'

/** A page has at most this many waiters. A shorter one reaches the end of the line. */
export const WAITERS_READ = 100
/** It sorts after each character of a ticket. */
const END = '\x7f'

/** The first stored waiters whose tickets are greater than `after`. */
export interface LinePage {
  readonly after: string
  readonly waiters: readonly LimitWaiter[]
}

/**
 * Yields tickets in the order of their turns. It ends early if the next turn may belong to a waiter
 * that none of the pages has.
 */
export function* inTurns(
  tickets: Iterable<string>,
  pages: readonly LinePage[],
  start: string,
): Generator<string> {
  const line = [...tickets].sort()
  let cursor = start
  while (line.length > 0) {
    const at = line.findIndex((ticket) => ticket > cursor)
    const next = line[at] ?? END
    const isKnown = ({ after, waiters }: LinePage) =>
      after <= cursor && next <= (waiters[WAITERS_READ - 1]?.ticket ?? END)
    if (!pages.some(isKnown)) return
    if (at >= 0) yield* line.splice(at, 1)
    cursor = at >= 0 ? endOfLane(next) : ''
  }
}

export function endOfLane(ticket: string): string {
  return ticket.slice(0, LANE_CHARACTERS) + END
}
