/** How the command line and the dashboard show the gaps of an answer. */
import type { DataGap, Gaps } from './management-gaps.ts'
import type { OperationSeries, WorkLine, WorkOverTime } from './management-work.ts'

type ChartSteps = Gaps & Pick<WorkOverTime, 'step_seconds' | 'times'>

const NAMES_MAX = 5
const REASONS: ReadonlyMap<string, readonly [ofOne: string, ofSeveral: string]> = new Map([
  ['down', ['is down or unreachable', 'are down or unreachable']],
  ['stopped', ['has stopped', 'have stopped']],
  ['restarted', ['restarted without it', 'restarted without it']],
  ['no_answer', ['did not answer', 'did not answer']],
  ['not_asked', ['was not asked in this large fabric', 'were not asked in this large fabric']],
])

type TimeText = (seconds: number) => string

/** Returns one sentence for each reason. They quote names, so the caller must escape them. */
export function gapSentences(
  { gaps = [], more_gaps: more = 0 }: Gaps,
  timeText: TimeText,
): string[] {
  const sentences = [...Map.groupBy(gaps, ({ reason }) => reason)].map(([reason, same]) =>
    sentenceOf(reason, same, timeText),
  )
  if (more === 0) return sentences
  return [...sentences, more === 1 ? 'There is 1 more gap.' : `There are ${more} more gaps.`]
}

function sentenceOf(reason: string, gaps: readonly DataGap[], timeText: TimeText): string {
  const [ofOne, ofSeveral] = REASONS.get(reason) ?? ['is unavailable', 'are unavailable']
  const nodes = [...new Set(gaps.map(({ node }) => node))].sort()
  const why = nodes.length === 1 ? `the node ${ofOne}` : `the nodes ${ofSeveral}`
  const more = nodes.length > NAMES_MAX ? [`${nodes.length - NAMES_MAX} more`] : []
  const names = [...nodes.slice(0, NAMES_MAX), ...more]
  const who = [names.slice(0, -1).join(', '), names.at(-1)].filter(Boolean).join(' and ')
  const since = Math.min(...gaps.map((gap) => gap.since))
  const until = Math.max(...gaps.map((gap) => gap.until))
  if (since >= until) return `The data of ${who} is missing, because ${why}.`
  const [first, last] = [timeText(since), timeText(until)]
  // Each of several gaps may cover only a part of the time.
  const what =
    gaps.length === 1
      ? `The data of ${who} from ${first} to ${last}`
      : `Data of ${who} between ${first} and ${last}`
  return `${what} is missing, because ${why}.`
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
