/** Turns the steps that nodes report into the lines of a chart, with their usual range. */
import { threeDigits } from '../../../core/base/index.ts'
import { mergeCells } from '../../../core/telemetry/index.ts'
import {
  type Gaps,
  type OperationSeries,
  type UsualWork,
  WORK_MEASURES,
  type WorkExample,
  type WorkLine,
  type WorkMeasure,
  type WorkRow,
} from '../../../core/wire/index.ts'
import type { TimeRange } from '../../../observe/http-api/index.ts'
import { numbersOf } from './work-numbers.ts'
import type { Step } from './work-query.ts'

/** The steps of a range. */
export interface SteppedWork extends Gaps {
  readonly since: number
  readonly until: number
  readonly step: number
  /** Before this time, a step without rows is unknown instead of idle. */
  readonly knownSince: number
  readonly steps: readonly Step[]
  /** When the work had a problem. What it did then is not usual. */
  readonly troubled: readonly TimeRange[]
}

/** A range from fewer steps with work would say little. */
const USUAL_STEPS_MIN = 3
/** The order in which the steps of some work happen. */
const FIRST_OPERATIONS: ReadonlySet<string> = new Set([
  'send',
  'publish',
  'acquire',
  'read',
  'start',
  '',
])
const OPTIONAL_MEASURES = ['mean_bytes', 'level', 'limit', 'oldest_ms'] as const

export function timesOf({ since, step, until }: SteppedWork): number[] {
  const length = Math.ceil((until - since) / step)
  return Array.from({ length }, (_, index) => Math.min(until, since + (index + 1) * step))
}

/** @param before The time just before `work`, which shows what is usual. */
export function operationsOf(work: SteppedWork, before: SteppedWork): OperationSeries[] {
  const rows = work.steps.flatMap(([, rows]) => rows)
  // Work that has stopped still gets its chart.
  const earlier = before.steps
    .flatMap(([, rows]) => rows)
    .filter(({ cell }) => cell.level === undefined)
  const operations = new Set([...rows, ...earlier].map(operationOf))
  return [...operations]
    .sort((a, b) => Number(FIRST_OPERATIONS.has(b)) - Number(FIRST_OPERATIONS.has(a)))
    .map((operation) => {
      const isIn = (row: WorkRow): boolean => operationOf(row) === operation
      const all = lineOf(work, null, isIn)
      const names = [
        ...new Set(rows.filter((row) => isIn(row) && row.cell.level !== 0).map(({ name }) => name)),
      ].sort()
      const isSplit = names.some((name) => name !== '')
      return {
        operation,
        all,
        parts: (isSplit ? names : []).map((name) =>
          lineOf(work, name || null, (row) => isIn(row) && row.name === name),
        ),
        // If the work began within the range, its first third is all the past that there is.
        usual: usualOf(before, lineOf(before, null, isIn), 1) ?? usualOf(work, all, 1 / 3),
        examples: examplesOf(work, isIn),
      }
    })
}

function examplesOf(
  { step, steps, until }: SteppedWork,
  isIn: (row: WorkRow) => boolean,
): WorkExample[] {
  return steps
    .toSorted(([a], [b]) => a - b)
    .flatMap(([start, rows]) => {
      const { failed_id, slowest } = mergeCells(rows.filter(isIn).map(({ cell }) => cell))
      const at = Math.min(until, start + step)
      return [
        ...(slowest ? [{ id: slowest.id, at, ms: threeDigits(slowest.ms) }] : []),
        ...(failed_id ? [{ id: failed_id, at, ms: null }] : []),
      ]
    })
}

function operationOf({ labels }: WorkRow): string {
  return labels.operation ?? ''
}

function lineOf(
  work: SteppedWork,
  label: string | null,
  isIn: (row: WorkRow) => boolean,
): WorkLine {
  const { knownSince, since, step, steps, until } = work
  const cells = new Map(
    steps.map(([start, rows]) => [start, mergeCells(rows.filter(isIn).map(({ cell }) => cell))]),
  )
  const points = timesOf(work).map((end, index) => {
    const start = since + index * step
    const cell = cells.get(start)
    if (end <= knownSince && cell === undefined) return undefined
    return numbersOf(cell ?? { count: 0 }, knownSeconds(start, end, knownSince))
  })
  const numbers = numbersOf(mergeCells([...cells.values()]), knownSeconds(since, until, knownSince))
  const valuesOf = (measure: WorkMeasure | (typeof OPTIONAL_MEASURES)[number]) =>
    points.map((point) => point?.[measure] ?? null)
  const present = OPTIONAL_MEASURES.filter((measure) => numbers[measure] !== undefined)
  return {
    label,
    numbers,
    values: {
      ...perMeasure(valuesOf),
      ...Object.fromEntries(present.map((measure) => [measure, valuesOf(measure)])),
    },
  }
}

/** Returns how much of a range the history covers, which is what its rates are divided by. */
export function knownSeconds(since: number, until: number, knownSince: number): number {
  return until - (knownSince < until ? Math.max(since, knownSince) : since)
}

/** @param share How much of the line to use, counted from its first step with work. */
function usualOf(work: SteppedWork, { values }: WorkLine, share: number): UsualWork | null {
  const times = timesOf(work)
  const isBusy = (index: number): boolean => (values.per_second[index] ?? 0) > 0
  // The first step with work is left out, because it is incomplete and may be a cold start.
  const first = times.findIndex((_, index) => isBusy(index)) + 1
  const length = Math.max(USUAL_STEPS_MIN, Math.ceil((times.length - first) * share))
  const usable = [...times.keys()].slice(first, first + length).filter((index) => {
    const end = times[index] as number
    return !work.troubled.some(({ since, until }) => since < end && until > end - work.step)
  })
  if (usable.filter(isBusy).length < USUAL_STEPS_MIN) return null
  return {
    since: (times[usable[0] as number] as number) - work.step,
    until: times[usable.at(-1) as number] as number,
    ranges: perMeasure((measure) => {
      const known = usable.flatMap((index) => values[measure][index] ?? [])
      known.sort((a, b) => a - b)
      const outliers = Math.floor(known.length / 10)
      const [low, high] = [known[outliers], known.at(-1 - outliers)]
      return low === undefined || high === undefined ? null : { low, high }
    }),
  }
}

function perMeasure<T>(of: (measure: WorkMeasure) => T): Record<WorkMeasure, T> {
  const entries = WORK_MEASURES.map((measure) => [measure, of(measure)])
  return Object.fromEntries(entries) as Record<WorkMeasure, T>
}
