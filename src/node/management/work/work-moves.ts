/**
 * Finds the measures that differ clearly between two ranges of time. This answers "what moved at
 * 03:12?", also for moves that were too short or too small to become a problem.
 */

import { callerLabel, identityOf } from '../../../core/base/index.ts'
import type { WorkKind, WorkMeasure, WorkMove, WorkSummary } from '../../../core/wire/index.ts'
import { hasServices } from '../../../core/wire/index.ts'

const MOVES_MAX = 20
/** A measure has moved if it changed by this factor. */
const FACTOR = 2
/** Rates and quantiles of fewer operations are noise. */
const OPERATIONS_MIN = 20
const FAILURES_MIN = 3
const SLOWER_MS_MIN = 5

const NOUNS: Readonly<Record<WorkKind, string>> = {
  call: 'Function',
  message: 'Queue',
  publication: 'Topic',
  lock: 'Lock',
  cache: 'Cache namespace',
  connection: 'Connections of',
  storage: 'Storage operation',
  step: 'Workflow step',
  run: 'Workflow',
  dependency: 'Dependency',
  admission: 'Admission',
  database: 'Database',
  resource: 'Resource',
  route: 'Route',
}

interface Rule {
  readonly measure: WorkMeasure
  readonly words: (value: number) => string
  /** @param seconds The length of the range of `during`. */
  hasMoved(before: WorkSummary, during: WorkSummary, seconds: number): boolean
}

const rose = (before: number | null, during: number | null): boolean =>
  (during ?? 0) > FACTOR * (before ?? 0)

const slower = (measure: 'p95_ms' | 'wait_p95_ms', what: string): Rule => ({
  measure,
  words: (ms) => `${what} ${ms} ms (p95)`,
  hasMoved: (before, during) =>
    Math.min(before.count, during.count) >= OPERATIONS_MIN &&
    rose(before[measure], during[measure]) &&
    (during[measure] ?? 0) - (before[measure] ?? 0) >= SLOWER_MS_MIN,
})

/** The rules in the order of their harm. */
const RULES: readonly Rule[] = [
  {
    measure: 'failed_percent',
    words: (percent) => `${percent} % failed`,
    hasMoved: (before, during) =>
      during.failures >= FAILURES_MIN && rose(before.failed_percent, during.failed_percent),
  },
  {
    measure: 'lost_per_second',
    words: (rate) => `${rate} a second were lost`,
    hasMoved: (before, during, seconds) =>
      Math.round((during.lost_per_second ?? 0) * seconds) >= FAILURES_MIN &&
      rose(before.lost_per_second, during.lost_per_second),
  },
  slower('p95_ms', 'took'),
  slower('wait_p95_ms', 'waited'),
  {
    measure: 'per_second',
    words: (rate) => `${rate} a second`,
    hasMoved: ({ per_second: before }, { count, kind, per_second: during }, seconds) =>
      // The rate of a resource is only that of its samples.
      kind !== 'resource' &&
      ((count >= OPERATIONS_MIN && rose(before, during)) ||
        ((before ?? 0) * seconds >= OPERATIONS_MIN && rose(during, before))),
  },
]

/**
 * Returns the most harmful moves first.
 * @param isBeforePartial Whether `before` lacks some work, so that a higher rate proves nothing.
 */
export function movesBetween(
  before: readonly WorkSummary[],
  during: readonly WorkSummary[],
  seconds: number,
  { isBeforePartial = false } = {},
): WorkMove[] {
  const keyOf = (one: WorkSummary) => `${one.operation} ${callerLabel(one)}`
  const namesService = hasServices([...before, ...during])
  const earlier = new Map(before.map((one) => [keyOf(one), one]))
  const later = new Map(during.map((one) => [keyOf(one), one]))
  const pairs = [...new Map([...earlier, ...later])].map(
    ([key, one]) => [earlier.get(key) ?? idle(one), later.get(key) ?? idle(one)] as const,
  )
  return RULES.flatMap((rule) =>
    pairs
      .filter(([was, is]) => rule.hasMoved(was, is, seconds))
      .map(([was, is]) => moveOf(rule, was, is, { namesService }))
      .filter((move) => !(isBeforePartial && isSurge(move)))
      .sort((a, b) => Math.abs(b.during - b.before) - Math.abs(a.during - a.before)),
  ).slice(0, MOVES_MAX)
}

function isSurge({ before, during, measure }: WorkMove): boolean {
  return measure === 'per_second' && during > before
}

function moveOf(
  { measure, words }: Rule,
  was: WorkSummary,
  is: WorkSummary,
  { namesService }: { readonly namesService: boolean },
): WorkMove {
  const { kind, name, operation, service } = is
  const owner = namesService && service !== undefined ? ` of ${service}` : ''
  const [before, during] = [was[measure] ?? 0, is[measure] ?? 0]
  const subject = `${NOUNS[kind]} ${name}${owner}${operation === '' ? '' : ` (${operation})`}`
  const summary = `${subject}: ${words(during)}, against ${before} before.`
  return { ...identityOf(is), operation, measure, before, during, summary }
}

function idle(summary: WorkSummary): WorkSummary {
  return { ...summary, count: 0, failures: 0, per_second: 0, failed_percent: 0, lost_per_second: 0 }
}
