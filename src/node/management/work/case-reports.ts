/** What a node tells another about the cases of one subject, and how such reports are combined. */
import { isAttributeValue } from '../../../core/base/index.ts'
import {
  type CaseSample,
  countOf,
  EXAMPLE_MS_MIN,
  factsOf,
  mergeDurations,
  quantileMs,
} from '../../../core/telemetry/index.ts'
import type { Durations, WorkCase, WorkSubject } from '../../../core/wire/index.ts'
import { compareCases } from '../../../observe/diagnosis/index.ts'

export interface CaseQuery extends WorkSubject {
  /** When the bad cases ended, in Unix seconds. */
  readonly since: number
  readonly until: number
  readonly symptom?: 'failed' | 'slow' | undefined
  /** The bad cases are the requests that were refused after this exception. */
  readonly refusedWith?: string | undefined
  /** The bad traces are those with this outcome. */
  readonly lost?: 'refused' | 'abandoned' | undefined
}

export interface CaseReport {
  /** The sender's clock, in Unix seconds. */
  readonly sentAt: number
  readonly samples: readonly CaseSample[]
  /** All durations of the hour before the range, and of the range. Failures do not need them. */
  readonly before?: Durations | undefined
  readonly during?: Durations | undefined
}

const BASELINE_COUNT_MIN = 10
/** Slow work takes at least this many times the median. */
const SLOW_FACTOR = 2

const { flag, listOf, number, optional, record, text, time } = factsOf
const value = (given: unknown) => (isAttributeValue(given) ? undefined : '')
const durations = optional(record({ sum_ms: number, buckets: listOf(listOf(number)) }))
const attributes = listOf(record({ source: text, name: text, value }))
const cases = listOf(
  record({ id: text, at: time, rank: time, ms: number, error: text, attributes }),
)
const report = record<CaseReport>({
  sentAt: time,
  samples: listOf(record({ isFailed: flag, isDetailed: flag, floor: time, cases })),
  before: durations,
  during: durations,
})

export function isCaseReport(given: unknown): given is CaseReport {
  return report(given) === undefined
}

/**
 * Converts a report that has just arrived to this node's clock. Otherwise the floors of a node
 * whose clock is ahead would hide the cases of all others.
 */
export function atOwnTime(given: CaseReport, now: number): CaseReport {
  const ahead = given.sentAt - now
  const samples = given.samples.map((sample) => ({
    ...sample,
    floor: Math.max(0, sample.floor - ahead),
    cases: sample.cases.map((one) => ({ ...one, at: one.at - ahead, rank: one.rank - ahead })),
  }))
  return { ...given, sentAt: now, samples }
}

export function compareReports(
  reports: readonly CaseReport[],
  { kind, name, refusedWith, ...query }: CaseQuery,
  reader: { readonly now: number; readonly mayReadPayloads: boolean },
) {
  const samples = reports
    .flatMap((one) => one.samples)
    .filter(({ isFailed, isRefused }) => refusedWith === undefined || !isFailed || isRefused)
  const subject = { kind, name }
  return compareCases(samples, { ...query, ...reader, subject, slowFromMs: slowFromMs(reports) })
}

/**
 * Returns the report with only what a comparison needs, in at most this many characters if it can.
 * A stratum stays a fair sample, because its floor rises to the highest rank that is left out.
 */
export function compacted(given: CaseReport, charactersMax: number): CaseReport {
  const bare = <T extends WorkCase>(one: T): T => ({
    ...one,
    error: '',
    attributes: one.attributes.filter(({ source }) => source !== 'code'),
  })
  let kept = Math.max(0, ...given.samples.map((sample) => sample.cases.length))
  for (; ; kept = Math.floor(0.75 * kept)) {
    const samples = given.samples.map((sample) => ({
      ...sample,
      floor: sample.cases[kept]?.rank ?? sample.floor,
      cases: sample.cases.slice(0, kept).map(bare),
    }))
    // An empty stratum with a high floor would only hide the cases of other nodes.
    if (kept === 0) return { ...given, samples: [] }
    if (JSON.stringify({ ...given, samples }).length <= charactersMax) return { ...given, samples }
  }
}

/** Returns the duration from which work is slow, judged by the hour before the range if it can. */
function slowFromMs(reports: readonly CaseReport[]): number {
  const before = mergeDurations(reports.flatMap((one) => one.before ?? []))
  const during = mergeDurations(reports.flatMap((one) => one.during ?? []))
  const at = (some: Durations, share: number) => quantileMs(some, share) ?? Number.POSITIVE_INFINITY
  const usualMs =
    countOf(before) >= BASELINE_COUNT_MIN
      ? Math.max(SLOW_FACTOR * at(before, 0.5), at(before, 0.95))
      : SLOW_FACTOR * at(during, 0.5)
  return Math.max(EXAMPLE_MS_MIN, usualMs)
}
