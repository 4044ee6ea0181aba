/** Finds the functions whose requests failed most in the last five minutes, and why they failed. */
import {
  endingOf,
  type FailureSource,
  mergeCells,
  type RecentRows,
} from '../../../core/telemetry/index.ts'
import { OTHER_WORK } from '../../../core/wire/index.ts'

export interface MostFailures {
  readonly function: string
  /** Its most frequent error, or the latest if no two are alike. */
  readonly reason: string
  /** What its latest failed request was missing. */
  readonly source?: FailureSource | undefined
  /** Set if most of its requests have failed with an error of their own. */
  readonly isOwnError?: true
  readonly failed: number
  /** The number of failures of all functions. */
  readonly total: number
  /** The few functions with the most failures, in descending order. */
  readonly functions: readonly (readonly [fun: string, failed: number])[]
  /** When the function last failed, in Unix seconds. */
  readonly last_at: number
  /** When any function last failed, in Unix seconds. */
  readonly any_last_at: number
}

/** Further names have too few failures to matter. */
const NAMES_MAX = 20

export function mostFailedRequests(requests: RecentRows): MostFailures | undefined {
  const intervals = requests.intervals()
  const rows = intervals.flatMap(({ rows }) => rows)
  const functions = failuresByName(intervals)
  const [most] = functions
  if (most === undefined) return undefined
  const noted = intervals
    .flatMap(({ failed }) => failed.map(({ last, name }) => ({ name, ...last })))
    .sort((a, b) => b.atMs - a.atMs)
  const last = noted.find(({ name }) => name === most.name)
  const [frequent] = Object.values(most.errors ?? {})
  const own = Object.values(most.errors ?? {})
    .filter(({ example }) => endingOf(example) === 'error')
    .reduce((sum, { count }) => sum + count, 0)
  // If the latest request has lacked something, errors that read like its error may have too.
  const isDoubtful = last?.source !== undefined && endingOf(last.error) === 'error'
  return {
    ...(own > most.failures / 2 && !isDoubtful && { isOwnError: true }),
    function: most.name,
    reason: (frequent?.count === 1 ? last?.error : frequent?.example) ?? '',
    source: last?.source,
    failed: most.failures,
    total: rows.reduce((sum, { cell }) => sum + (cell.failures ?? 0), 0),
    functions: functions.map(({ failures, name }) => [name, failures]),
    last_at: last?.at ?? 0,
    any_last_at: noted[0]?.at ?? 0,
  }
}

/** Adds up the failed rows of each name, and returns those with the most failures first. */
export function failuresByName(intervals: ReturnType<RecentRows['intervals']>) {
  const rows = intervals.flatMap(({ rows }) => rows).filter(({ cell }) => cell.failures)
  return [...Map.groupBy(rows, ({ name }) => name)]
    .filter(([name]) => name !== OTHER_WORK)
    .map(([name, group]) => ({ name, failures: 0, ...mergeCells(group.map(({ cell }) => cell)) }))
    .sort((a, b) => b.failures - a.failures)
    .slice(0, NAMES_MAX)
}
