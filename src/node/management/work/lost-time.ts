/**
 * Keeps rates right where history was lost. A process that has replaced one without getting its
 * history knows only a part of a range, so its work must not be spread over the whole range.
 */
import type { DataGap, Gaps, WorkRow } from '../../../core/wire/index.ts'
import type { TimeRange } from '../../../observe/http-api/index.ts'

interface NodeTotals {
  readonly node: string
  readonly service?: string | undefined
  readonly knownSince: number
  readonly rows: readonly WorkRow[]
}

/** A shorter history is mostly that of the start, and says little about the usual rate. */
const KNOWN_SECONDS_MIN = 30

/**
 * Returns the rows of all nodes, each with an estimate of its predecessors' work, which is assumed
 * to have had the same rate. A node that was only added has none, so its work is not extrapolated.
 */
export function withUnseenWork(
  nodes: readonly NodeTotals[],
  { since, until }: TimeRange,
  { gaps = [] }: Gaps,
): WorkRow[] {
  const inherited = predecessorsOf(nodes, gaps.filter(isLoss))
  return nodes.flatMap((one) => {
    const { knownSince, rows } = one
    const lostSeconds = coveredSeconds(inherited.get(one) ?? [], { since, until: knownSince })
    if (lostSeconds === 0 || until - knownSince < KNOWN_SECONDS_MIN) return rows
    const factor = lostSeconds / (until - since - lostSeconds)
    return rows.map(({ cell, ...row }) => ({
      ...row,
      cell: { ...cell, unseen: factor * cell.count },
    }))
  })
}

/**
 * Gives each gap to one successor: the node of that name, or else the first later one of that
 * service which does not yet stand for another node at that time.
 */
function predecessorsOf(
  nodes: readonly NodeTotals[],
  gaps: readonly DataGap[],
): Map<NodeTotals, DataGap[]> {
  const oldestFirst = nodes.toSorted((a, b) => a.knownSince - b.knownSince)
  const namesake = (gap: DataGap) => nodes.find(({ node }) => node === gap.node)
  const inherited = new Map<NodeTotals, DataGap[]>()
  for (const gap of gaps.toSorted((a, b) => Number(!namesake(a)) - Number(!namesake(b)))) {
    const halfSeconds = (gap.until - gap.since) / 2
    const isFree = (one: NodeTotals) =>
      gap.service !== undefined &&
      one.service === gap.service &&
      one.knownSince > gap.since + halfSeconds &&
      coveredSeconds(inherited.get(one) ?? [], gap) < halfSeconds
    const successor = namesake(gap) ?? oldestFirst.find(isFree)
    if (successor !== undefined) inherited.getOrInsert(successor, []).push(gap)
  }
  return inherited
}

/** Whether data is missing from this time on, so that no successor may have made up for it. */
export function lacksDataFrom(time: number, { gaps = [] }: Gaps): boolean {
  return gaps.some((gap) => isLoss(gap) && gap.until >= time)
}

/** A large fabric always has nodes that were not asked. */
function isLoss({ reason }: DataGap): boolean {
  return reason !== 'not_asked'
}

/** Returns how much of a range lies in at least one of the gaps. */
function coveredSeconds(gaps: readonly DataGap[], { since, until }: TimeRange): number {
  let seconds = 0
  let reached = since
  for (const gap of gaps.toSorted((a, b) => a.since - b.since)) {
    const end = Math.min(until, gap.until)
    seconds += Math.max(0, end - Math.max(reached, gap.since))
    reached = Math.max(reached, end)
  }
  return seconds
}
