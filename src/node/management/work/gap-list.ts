/** Builds the list of an answer's gaps. */
import type { DataGap, Gaps } from '../../../core/wire/index.ts'

const GAPS_MAX = 100
/** Gaps that are this close become one, so that a node in a crash loop is named once. */
const JOINED_SECONDS = 60

/** Combines lists of gaps, the latest first. The result has no fields if there is no gap. */
export function joinGaps(...parts: readonly Gaps[]): Gaps {
  const sorted = parts.flatMap(({ gaps = [] }) => gaps).sort((a, b) => a.since - b.since)
  const groups = Map.groupBy(sorted, (gap) => JSON.stringify([gap.node_id, gap.node, gap.reason]))
  const rank = ({ reason }: DataGap): number => Number(reason === 'not_asked')
  const all = [...groups.values()]
    .flatMap(joinAdjacent)
    .sort((a, b) => rank(a) - rank(b) || b.until - a.until)
  const more = Math.max(all.length - GAPS_MAX, ...parts.map(({ more_gaps = 0 }) => more_gaps))
  return {
    ...(all.length > 0 && { gaps: all.slice(0, GAPS_MAX) }),
    ...(more > 0 && { more_gaps: more }),
  }
}

function joinAdjacent(sorted: readonly DataGap[]): DataGap[] {
  const joined: DataGap[] = []
  for (const gap of sorted) {
    const last = joined.at(-1)
    if (last === undefined || gap.since > last.until + JOINED_SECONDS) joined.push(gap)
    else joined[joined.length - 1] = { ...last, until: Math.max(last.until, gap.until) }
  }
  return joined
}
