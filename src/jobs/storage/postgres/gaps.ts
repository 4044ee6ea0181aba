/**
 * Works out which parts of a queue a statement can skip. Ready messages are indexed by rank and id.
 * A gap is a range of ids in which a rank has no live message, and the spans are what lies between
 * the gaps. See {@link Cursors} for why that matters.
 */

/** The ids from `fromId` up to, but not including, `toId`. */
export interface IdRange {
  readonly rank: number
  readonly fromId: number
  readonly toId: number
}

/** All ids of the ranks strictly between two ranks. A missing bound is open. */
interface RankRange {
  readonly rank?: undefined
  readonly below?: number
  readonly above?: number
}

export type Span = IdRange | RankRange

export const NO_END = Number.MAX_SAFE_INTEGER
/** Each span costs a fetch one descent of the index, so only the widest gaps are kept. */
const GAPS_MAX = 32
const RANKS_MAX = 16

export interface Survey {
  /** Ranges that contain every live message that the survey saw. They may overlap. */
  readonly occupied: readonly IdRange[]
  /** The survey stopped early in these ranges of ranks, so nothing is known about them. */
  readonly unread: readonly RankRange[]
  /** A message with this id or a higher one may not have been committed yet. */
  readonly unsettledId: number
}

/** @param earlier The previous gaps, whose ranks are likely to be used again. */
export function gapsOf(survey: Survey, earlier: readonly IdRange[], idsMin: number): IdRange[] {
  const { occupied, unread, unsettledId } = survey
  const byRank = Map.groupBy(occupied, ({ rank }) => rank)
  const ranks = [...new Set([0, ...byRank.keys(), ...earlier.map(({ rank }) => rank)])]
    .filter((rank) => !unread.some((range) => includes(range, rank)))
    .slice(0, RANKS_MAX)
  const gaps: IdRange[] = []
  for (const rank of ranks) {
    const ranges = (byRank.get(rank) ?? []).toSorted((a, b) => a.fromId - b.fromId)
    let freeId = 0
    for (const { fromId, toId } of [...ranges, { fromId: NO_END, toId: NO_END }]) {
      const endId = Math.min(fromId, unsettledId)
      if (endId - freeId >= idsMin) gaps.push({ rank, fromId: freeId, toId: endId })
      freeId = Math.max(freeId, toId)
    }
  }
  return gaps.sort((a, b) => b.toId - b.fromId - (a.toId - a.fromId)).slice(0, GAPS_MAX)
}

/** Returns everything outside the gaps, in the order of delivery. */
export function spansAround(gaps: readonly IdRange[]): Span[] {
  const sorted = gaps.toSorted((a, b) => b.rank - a.rank || a.fromId - b.fromId)
  const spans: Span[] = []
  let higher: { readonly below?: number } = {}
  for (const [rank, ofRank] of Map.groupBy(sorted, (gap) => gap.rank)) {
    if (higher.below === undefined || higher.below - rank > 1)
      spans.push({ ...higher, above: rank })
    let fromId = 0
    for (const gap of ofRank) {
      if (gap.fromId > fromId) spans.push({ rank, fromId, toId: gap.fromId })
      fromId = gap.toId
    }
    spans.push({ rank, fromId, toId: NO_END })
    higher = { below: rank }
  }
  return [...spans, higher]
}

function includes({ above, below }: RankRange, rank: number): boolean {
  return (above === undefined || rank > above) && (below === undefined || rank < below)
}
