/** Adds up cells and rows of the table of measurements, over time, labels or nodes. */
import {
  type Durations,
  type ErrorCount,
  LOSS_REASONS,
  type WorkCell,
  type WorkLabels,
} from '../../wire/index.ts'
import { addedAnswers, addedShapes } from './answers.ts'
import { mergeDurations } from './durations.ts'
import type { TableKind, TableRow } from './kinds.ts'

/** A cell keeps this many kinds of error. Its `failures` still counts all of them. */
export const ERRORS_MAX = 5

export function mergeCells(cells: readonly WorkCell[]): WorkCell {
  const sum = (of: (cell: WorkCell) => number | undefined): number =>
    cells.reduce((total, cell) => total + (of(cell) ?? 0), 0)
  const merged = (of: (cell: WorkCell) => Durations | undefined): Durations | undefined => {
    const present = cells.flatMap((cell) => of(cell) ?? [])
    return present.length === 0 ? undefined : mergeDurations(present)
  }
  const has = (field: keyof WorkCell): boolean => cells.some((cell) => cell[field] !== undefined)
  const losses = LOSS_REASONS.map((reason) => [
    reason,
    sum((cell) => cell.losses?.[reason]),
  ]).filter(([, count]) => count !== 0)
  const failures = sum((cell) => cell.failures)
  const tolerated = sum((cell) => cell.tolerated)
  const repeats = sum((cell) => cell.repeats)
  const answers = cells.reduce<WorkCell['answers']>(
    (all, cell) => addedAnswers(all, cell.answers),
    undefined,
  )
  const shapes = cells.reduce<WorkCell['shapes']>(
    (all, cell) => addedShapes(all, cell.shapes),
    undefined,
  )
  const bytes = sum((cell) => cell.bytes)
  const wait = merged((cell) => cell.wait)
  const total = merged((cell) => cell.total)
  const [slowest] = cells.flatMap((cell) => cell.slowest ?? []).sort((a, b) => b.ms - a.ms)
  const failed_id = cells.findLast((cell) => cell.failed_id !== undefined)?.failed_id
  // Where there were no nested calls, all of the time was own time.
  const own = cells.some((cell) => cell.own) && merged((cell) => cell.own ?? cell.total)
  return {
    count: sum((cell) => cell.count),
    ...(failures > 0 && { failures }),
    ...(tolerated > 0 && { tolerated }),
    ...(repeats > 0 && { repeats }),
    ...(cells.some((cell) => cell.errors) && { errors: mergeErrors(cells, 'errors') }),
    ...(has('exceptions') && { exceptions: mergeErrors(cells, 'exceptions') }),
    ...(answers && { answers }),
    ...(shapes && { shapes }),
    ...(wait && { wait }),
    ...(has('in_threads') && { in_threads: sum((cell) => cell.in_threads) }),
    ...(total && { total }),
    ...(own && { own }),
    ...(bytes > 0 && { bytes }),
    ...(slowest && { slowest }),
    ...(failed_id !== undefined && { failed_id }),
    ...(losses.length > 0 && { losses: Object.fromEntries(losses) }),
    ...(has('level') && { level: sum((cell) => cell.level) }),
    ...(has('limit') && { limit: sum((cell) => cell.limit) }),
    ...(has('readings') && { readings: sum((cell) => cell.readings) }),
    ...unseenOf(sum((cell) => cell.unseen)),
    ...(has('oldest_ms') && {
      oldest_ms: cells.reduce((oldest, cell) => Math.max(oldest, cell.oldest_ms ?? 0), 0),
    }),
  }
}

/**
 * Merges the rows that agree in subject, operation and the labels to keep, and drops the other
 * labels. A route keeps its service, which is a part of its subject.
 */
export function groupRows<Kind extends TableKind>(
  rows: Iterable<TableRow<Kind>>,
  keep: readonly (keyof WorkLabels)[],
): TableRow<Kind>[] {
  const kept = [...new Set(['operation' as const, ...keep])]
  const ofRoutes = [...new Set([...kept, 'service' as const])]
  const keptOf = (kind: Kind) => (kind === 'route' ? ofRoutes : kept)
  const groups = Map.groupBy(rows, ({ kind, labels, name }) =>
    JSON.stringify([kind, name, ...keptOf(kind).map((label) => labels[label])]),
  )
  return [...groups.values()].map((group) => {
    const { kind, labels, name } = group[0] as TableRow<Kind>
    const present = keptOf(kind).filter((label) => labels[label] !== undefined)
    return {
      kind,
      name,
      labels: Object.fromEntries(present.map((label) => [label, labels[label]])),
      cell: mergeCells(group.map(({ cell }) => cell)),
    }
  })
}

function unseenOf(unseen: number): Pick<WorkCell, 'unseen'> {
  return unseen > 0 ? { unseen } : {}
}

function mergeErrors(
  cells: readonly WorkCell[],
  field: 'errors' | 'exceptions',
): Record<string, ErrorCount> {
  const errors = new Map<string, ErrorCount>()
  for (const cell of cells) {
    for (const [fingerprint, one] of Object.entries(cell[field] ?? {}))
      errors.set(fingerprint, { ...one, count: one.count + (errors.get(fingerprint)?.count ?? 0) })
  }
  return Object.fromEntries(
    [...errors].sort(([, a], [, b]) => b.count - a.count).slice(0, ERRORS_MAX),
  )
}
