/** The one question that nodes ask each other about their history, and how a node answers it. */

import { setImmediate } from 'node:timers/promises'
import { labelWithin } from '../../../core/base/index.ts'
import { groupRows } from '../../../core/telemetry/index.ts'
import { isBasicWork, OTHER_WORK, type WorkRow, type WorkSplit } from '../../../core/wire/index.ts'
import type { WorkFilter } from '../../../observe/http-api/index.ts'
import { unpackRows } from './packed-rows.ts'
import { isOfCaller, isOfStatement, topKeys, topRows } from './top-rows.ts'
import { floorTo, type Period } from './work-history.ts'

export interface RowFilter extends WorkFilter {
  /** Includes the caller's end of calls, which counts the same calls again. */
  readonly callerEnds?: boolean | undefined
}

export interface WorkQuery extends RowFilter {
  readonly since: number
  readonly until: number
  /** The labels to keep. */
  readonly labels: readonly (Exclude<WorkSplit, 'name'> | 'callee' | 'program_service' | 'via')[]
  /** Also asks which services have served the node's requests, at any time. */
  readonly withServed?: boolean
}

export interface SeriesQuery extends WorkFilter {
  readonly since: number
  readonly until: number
  readonly step: number
  readonly by?: WorkSplit | undefined
}

/** The work of one step. The `name` of each row is the value of the label that was asked for. */
export type Step = readonly [start: number, rows: readonly WorkRow[]]

const PERIODS_PER_BATCH = 20
const TOTAL_ROWS_MAX = 1_000
/** A chart with more lines cannot be read. */
const PARTS_MAX = 7

/** Adds up the periods into one row for each subject, operation and combination of labels. */
export async function totalsOf(
  periods: readonly Period[],
  query: WorkQuery,
): Promise<readonly WorkRow[]> {
  const rows = await inBatches(periods, (batch) =>
    groupRows(
      batch.flatMap((period) => rowsOf(period, query, query.labels.includes('statement'))),
      query.labels,
    ),
  )
  return topRows(groupRows(rows, query.labels), TOTAL_ROWS_MAX)
}

/** Adds up the periods step by step, into one row for each operation and value of a label. */
export async function stepsOf(periods: readonly Period[], query: SeriesQuery): Promise<Step[]> {
  const labelled = (period: Period): WorkRow[] =>
    rowsOf(period, query, query.by === 'statement').map((row) => ({
      ...row,
      name: labelOf(row, query.by) ?? '',
      // A step has one row for each operation and name, also if it is about several services.
      labels: { operation: row.labels.operation },
    }))
  const steps = await inBatches(periods, (batch) =>
    [...Map.groupBy(batch, ({ start }) => floorTo(start, query.step))].map(
      ([start, same]): Step => [start, groupRows(same.flatMap(labelled), [])],
    ),
  )
  return mergeSteps(steps)
}

/** A day has 1,440 periods to decompress. The node's own work goes on between the batches. */
export async function inBatches<T>(
  periods: readonly Period[],
  read: (batch: readonly Period[]) => T[],
): Promise<T[]> {
  const results: T[][] = []
  for (let first = 0; first < periods.length; first += PERIODS_PER_BATCH) {
    if (first > 0) await setImmediate()
    results.push(read(periods.slice(first, first + PERIODS_PER_BATCH)))
  }
  return results.flat()
}

/** Merges steps with the same start, and folds all but the top parts of each operation. */
export function mergeSteps(steps: readonly Step[]): Step[] {
  const all = steps.flatMap(([, rows]) => rows)
  const tops = new Map(
    [...Map.groupBy(all, ({ labels }) => labels.operation)].map(([operation, rows]) => [
      operation,
      topKeys(
        Map.groupBy(rows, ({ name }) => name),
        PARTS_MAX,
      ),
    ]),
  )
  const folded = (row: WorkRow): WorkRow =>
    tops.get(row.labels.operation)?.has(row.name) ? row : { ...row, name: OTHER_WORK }
  return [...Map.groupBy(steps, ([start]) => start)].map(([start, same]) => [
    start,
    groupRows(same.flatMap(([, rows]) => rows).map(folded), []),
  ])
}

export function labelOf(
  { cell, labels, name }: WorkRow,
  by: WorkSplit | undefined,
): string | undefined {
  if (by === undefined) return undefined
  if (by === 'name') return name
  const caller = labels.caller && labelWithin(labels.service, labels.caller)
  const label = by === 'caller' ? (caller ?? labels.program) : labels[by]
  // A level that lacks the label is split by what it has, so that one view shows all the evidence.
  return cell.level === undefined ? label : (label ?? labels.reason ?? labels.key ?? labels.program)
}

export function rowsOf({ packed }: Period, filter: RowFilter, isByStatement = false): WorkRow[] {
  const { all, callerEnds, kind, name, node, program, routes, service } = filter
  const rows = unpackRows(packed, kind, name)
  return (isByStatement ? withStatements(rows) : rows.filter((row) => !isOfStatement(row)))
    .filter((row) =>
      row.kind === 'route'
        ? routes === true
        : all === true || isBasicWork(row.kind, row.labels.operation),
    )
    .filter((row) => callerEnds === true || !isOfCaller(row))
    .filter((row) => name === undefined || row.name === name)
    .filter(({ labels }) => node === undefined || labels.node === node)
    .filter(({ labels }) => service === undefined || labels.service === service)
    .filter((row) => program === undefined || programOf(row) === program)
    .map(withRequestsAsLosses)
}

/** Puts the statements of a server in the place of its requests, where a node has both. */
function withStatements(rows: readonly WorkRow[]): WorkRow[] {
  const serverOf = ({ labels, name }: WorkRow): string => JSON.stringify([name, labels.node])
  const isRequest = ({ kind, labels, name }: WorkRow): boolean =>
    kind === 'dependency' && labels.operation === undefined && name !== OTHER_WORK
  const statements = Map.groupBy(rows.filter(isOfStatement), serverOf)
  const split = [...Map.groupBy(rows.filter(isRequest), serverOf)].flatMap(([server, requests]) => {
    const parts = statements.get(server) ?? []
    // Some of the requests lack a statement if the node had other settings for a part of the time.
    if (parts.length === 0 || countOf(parts) !== countOf(requests)) return requests
    return parts.map(({ labels: { operation: _, ...labels }, ...row }) => ({ ...row, labels }))
  })
  return [...rows.filter((row) => !isRequest(row) && !isOfStatement(row)), ...split]
}

function countOf(rows: readonly WorkRow[]): number {
  return rows.reduce((sum, { cell }) => sum + cell.count, 0)
}

function programOf({ kind, labels, name }: WorkRow): string | undefined {
  return kind === 'connection' ? name : labels.program
}

/** Calls that never ran are shown as the losses of their function, not as a step of their own. */
function withRequestsAsLosses(row: WorkRow): WorkRow {
  const { operation, ...labels } = row.labels
  if (row.kind !== 'call' || operation !== 'request') return row
  const { errors, losses } = row.cell
  return {
    ...row,
    labels,
    cell: { count: 0, ...(errors && { errors }), ...(losses && { losses }) },
  }
}
