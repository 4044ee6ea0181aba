/** How the command line and the dashboard show the gaps of an answer. */
import type { Gaps } from './management-gaps.ts'
import type { OperationSeries, WorkLine, WorkOverTime } from './management-work.ts'

type ChartSteps = Gaps & Pick<WorkOverTime, 'step_seconds' | 'times'>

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
export function isInGap({ gaps = [], step_seconds, times }: ChartSteps, index: number): boolean {
  const end = times[index] ?? 0
  const start = times[index - 1] ?? end - step_seconds
  return gaps.some(
    ({ reason, since, until }) => reason !== 'not_asked' && since < end && until > start,
  )
}

/** Replaces each zero in a gap by null. Other values show what the remaining nodes measured. */
export function knownValues(
  steps: ChartSteps,
  values: readonly (number | null)[] = [],
): (number | null)[] {
  return values.map((value, index) => (value === 0 && isInGap(steps, index) ? null : value))
}

/** Applies {@link knownValues} to every line. The line of one node has only that node's gaps. */
export function knownOperations(
  answer: ChartSteps & Pick<WorkOverTime, 'operations'>,
  by: string | undefined,
): readonly OperationSeries[] {
  const { gaps, operations } = answer
  if (gaps === undefined) return operations
  const known = (line: WorkLine): WorkLine => {
    const isOfNode = by === 'node' && line.label !== null
    const steps = { ...answer, gaps: gaps.filter(({ node }) => !isOfNode || node === line.label) }
    const values = { ...line.values }
    for (const measure of Object.keys(values) as (keyof typeof values)[])
      values[measure] = knownValues(steps, values[measure])
    return { ...line, values }
  }
  return operations.map((one) => ({ ...one, all: known(one.all), parts: one.parts.map(known) }))
}
