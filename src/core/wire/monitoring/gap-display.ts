/** How the command line and the dashboard show the gaps of an answer. */
import type { DataGap, Gaps } from './management-gaps.ts'

const SENTENCES_MAX = 5
const REASONS: ReadonlyMap<string, string> = new Map([
  ['down', 'is down or unreachable'],
  ['stopped', 'has stopped'],
  ['restarted', 'restarted without it'],
  ['no_answer', 'did not answer'],
  ['not_asked', 'was not asked in this large fabric'],
])

/** The sentences quote the names of nodes, so the caller must escape them. */
export function gapSentences(
  { gaps = [], more_gaps = 0 }: Gaps,
  timeText: (seconds: number) => string,
): string[] {
  const sentences = gaps.slice(0, SENTENCES_MAX).map(({ node, reason, since, until }) => {
    const when = since < until ? ` from ${timeText(since)} to ${timeText(until)}` : ''
    return `The data of ${node}${when} is missing, because the node ${REASONS.get(reason) ?? 'is unavailable'}.`
  })
  const more = gaps.length + more_gaps - sentences.length
  if (more === 0) return sentences
  return [...sentences, more === 1 ? 'There is 1 more gap.' : `There are ${more} more gaps.`]
}

/**
 * Whether a zero in this step of a chart is really unknown. A large fabric always has nodes that
 * were not asked, and its charts are a sample of the busiest ones.
 */
export function isInGap(gaps: readonly DataGap[] | undefined, start: number, end: number): boolean {
  return (gaps ?? []).some(
    ({ reason, since, until }) => reason !== 'not_asked' && since < end && until > start,
  )
}
