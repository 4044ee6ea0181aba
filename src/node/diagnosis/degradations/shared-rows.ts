/** Chooses the rows of an interval that their owners need, so that an idle node sends nothing. */
import { FIRST_BYTE, OPEN_WORK, OTHER_WORK, type WorkRow } from '../../../core/wire/index.ts'
import { isJudgedLocally } from './handovers.ts'

/** A node without work reports its resources only if one of them has grown by this factor. */
const GROWN_FACTOR = 1.02
/** It also reports them if its event loop is delayed by this much on average. */
const DELAYED_MS = 10

export class SharedRows {
  /** The levels of the resources in the previous interval. */
  #levels = new Map<string, number | undefined>()

  among(rows: readonly WorkRow[]): WorkRow[] {
    const judged = rows.filter(isJudged)
    const resources = judged.filter(({ kind }) => kind === 'resource')
    const isBusy = resources.length < judged.length || resources.some((row) => this.#hasMoved(row))
    this.#levels = new Map(resources.map(({ cell, name }) => [name, cell.level]))
    return isBusy ? judged : []
  }

  #hasMoved({ cell: { count, level = 0, total }, name }: WorkRow): boolean {
    const before = this.#levels.get(name) ?? level
    return level > GROWN_FACTOR * before || (total?.sum_ms ?? 0) > DELAYED_MS * count
  }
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
