/** Chooses the rows of an interval that their owners need, so that an idle node sends nothing. */
import type { WorkTable } from '../../../core/telemetry/index.ts'
import { FIRST_BYTE, OPEN_WORK, OTHER_WORK, type WorkRow } from '../../../core/wire/index.ts'
import { isJudgedLocally } from './handovers.ts'

/** A node without work reports its resources only if one of them has grown by this factor. */
const GROWN_FACTOR = 1.02
/** It also reports them if its event loop is delayed by this much on average. */
const DELAYED_MS = 10
/** A delay of this much on average can add up to severe harm in work that waits ten times. */
const BUSY_MS = 20

export class SharedRows {
  readonly #table: Pick<WorkTable, 'failedSecondsOf'>
  /** The levels of the resources in the previous interval. */
  #levels = new Map<string, number | undefined>()

  constructor(table: Pick<WorkTable, 'failedSecondsOf'>) {
    this.#table = table
  }

  among(rows: readonly WorkRow[]): WorkRow[] {
    const judged = rows.filter(isJudged)
    const resources = judged.filter(({ kind }) => kind === 'resource')
    const isBusy = resources.length < judged.length || resources.some((row) => this.#hasMoved(row))
    this.#levels = new Map(resources.map(({ cell, name }) => [name, cell.level]))
    return (isBusy ? judged : []).map((row) => {
      const failed_seconds = this.#table.failedSecondsOf(row)
      return failed_seconds === undefined ? row : { ...row, cell: { ...row.cell, failed_seconds } }
    })
  }

  #hasMoved({ cell: { count, level = 0, total }, name }: WorkRow): boolean {
    const before = this.#levels.get(name) ?? level
    return level > GROWN_FACTOR * before || (total?.sum_ms ?? 0) > DELAYED_MS * count
  }
}

export function showsBusyLoop({ cell: { count, total }, kind, name }: WorkRow): boolean {
  return kind === 'resource' && name === 'event_loop' && (total?.sum_ms ?? 0) > BUSY_MS * count
}

function isJudged(row: WorkRow): boolean {
  const { cell, kind, labels, name } = row
  if (cell.level !== undefined && name === OTHER_WORK) return false
  if (labels.operation === OPEN_WORK) return cell.level !== 0
  if (labels.operation === FIRST_BYTE) return false
  // A busy processor does harm only by delaying the event loop, which has a row of its own.
  if (kind === 'resource') return name !== 'cpu'
  // Forwarded calls would seem to stop whenever the node that runs them is upgraded.
  return !isJudgedLocally(row) && labels.operation !== 'forward'
}
