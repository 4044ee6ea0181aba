/** Reduces rows of the table of measurements to a given number, without changing their sums. */
import { groupRows, OPEN_LABELS, ROW_LABELS } from '../../../core/telemetry/index.ts'
import {
  isCallerEnd,
  OTHER_WORK,
  STATEMENT,
  type WorkCell,
  type WorkLabels,
  type WorkRow,
} from '../../../core/wire/index.ts'

export function isOfStatement({ labels }: WorkRow): boolean {
  return labels.operation === STATEMENT
}

export function isOfCaller({ kind, labels }: WorkRow): boolean {
  return isCallerEnd(kind, labels.operation)
}

export function lostOf({ losses = {} }: WorkCell): number {
  return Object.values(losses).reduce((sum, count) => sum + count, 0)
}

/** A row can earn its place by its failures and losses, its time, its count or its level. */
const MEASURES: readonly ((cell: WorkCell) => number)[] = [
  (cell) => (cell.failures ?? 0) + lostOf(cell),
  ({ total, wait }) => (total?.sum_ms ?? 0) + (wait?.sum_ms ?? 0),
  ({ count }) => count,
  ({ level = 0, readings }) => (readings === undefined ? level : Number.MAX_SAFE_INTEGER),
]

/**
 * Returns the keys of at most `max` groups, taking the best remaining one by each measure in turn.
 */
export function topKeys<K>(groups: ReadonlyMap<K, readonly WorkRow[]>, max: number): Set<K> {
  if (groups.size <= max) return new Set(groups.keys())
  const rankings = MEASURES.map((measure) =>
    [...groups]
      .map(([key, rows]) => ({ key, score: rows.reduce((sum, row) => sum + measure(row.cell), 0) }))
      .filter(({ score }) => score > 0)
      .sort((a, b) => b.score - a.score),
  )
  const chosen = new Set<K>()
  for (let rank = 0; rank < max; rank++) {
    for (const ranking of rankings) {
      const entry = ranking[rank]
      if (entry !== undefined && chosen.size < max) chosen.add(entry.key)
    }
  }
  return chosen
}

/**
 * Returns at most `max` rows, plus one "other" row for each kind, operation and node. It first
 * folds the lesser statements, callers' ends and storage operations. If that is not enough, the
 * lesser rows lose the labels that applications choose, then their node if there are several, and
 * last their names.
 */
export function topRows(rows: readonly WorkRow[], max: number): readonly WorkRow[] {
  if (rows.length <= max) return rows
  const work = rows.filter((row) => !isOfStatement(row) && !isOfCaller(row))
  const roomBeside = (taken: number) => Math.max(Math.floor(max / 8), max - taken)
  const statements = topStatements(rows.filter(isOfStatement), roomBeside(work.length))
  const ends = topEdges(rows.filter(isOfCaller), roomBeside(work.length + statements.length))
  return [...topWork(work, max - statements.length - ends.length), ...statements, ...ends]
}

/** An edge that has no room is left out. Its callee's end then stands in for it. */
function topEdges(rows: readonly WorkRow[], max: number): readonly WorkRow[] {
  if (rows.length <= max) return rows
  const merged = foldBeyond(rows, Math.floor(max / 4), (row) => without(['callee'], row))
  if (merged.length <= max) return merged
  const edges = Map.groupBy(merged, ({ labels, name }) => JSON.stringify([name, labels.caller]))
  const kept: WorkRow[] = []
  for (const key of topKeys(edges, Math.min(max, edges.size - 1))) {
    const edge = edges.get(key) ?? []
    if (kept.length + edge.length <= max) kept.push(...edge)
  }
  return kept
}

/** The statements of a server must add up to its requests, so it keeps all of them or none. */
function topStatements(rows: readonly WorkRow[], max: number): readonly WorkRow[] {
  if (rows.length <= max) return rows
  const servers = Map.groupBy(rows, ({ labels, name }) => JSON.stringify([name, labels.node]))
  const kept = [...topKeys(servers, Math.floor(max / 2))].map((key) => servers.get(key) ?? [])
  return foldBeyond(kept.flat(), max - kept.length, (row) => without(['statement'], row))
}

function topWork(rows: readonly WorkRow[], max: number): readonly WorkRow[] {
  if (rows.length <= max) return rows
  const storage = rows.filter(({ kind }) => kind === 'storage')
  const work = rows.filter(({ kind }) => kind !== 'storage')
  const storageMax = Math.max(Math.floor(max / 8), max - work.length)
  let kept = [...work, ...foldBeyond(storage, storageMax, withoutName)]
  const hasNodes = rows.some(({ labels }) => labels.node !== rows[0]?.labels.node)
  for (const dropped of hasNodes ? [OPEN_LABELS, ['node'] as const] : [OPEN_LABELS]) {
    if (kept.length > max)
      kept = foldBeyond(kept, Math.floor(max / 4), (row) => without(dropped, row))
  }
  return foldBeyond(kept, max, withoutName)
}

function withoutName({ cell, kind, labels: { node, operation, service } }: WorkRow): WorkRow {
  const labels = {
    ...(service !== undefined && { service }),
    ...(node !== undefined && { node }),
    ...(operation !== undefined && { operation }),
  }
  return { kind, name: OTHER_WORK, labels, cell }
}

function foldBeyond(rows: readonly WorkRow[], max: number, fold: (row: WorkRow) => WorkRow) {
  const kept = topKeys(new Map(rows.map((row) => [row, [row]])), max)
  return groupRows(
    rows.map((row) => (kept.has(row) ? row : fold(row))),
    ROW_LABELS,
  )
}

function without(dropped: readonly (keyof WorkLabels)[], row: WorkRow): WorkRow {
  const present = dropped.filter((label) => row.labels[label] !== undefined)
  const others = Object.fromEntries(present.map((label) => [label, OTHER_WORK]))
  return { ...row, labels: { ...row.labels, ...others } }
}
