/**
 * The rows of one kind of work, with bounded cardinality.
 *
 * There are two bounds. During an interval, a limited number of rows is tracked; further work goes
 * to an "other" row, unless it fails or is slow, for which some room is reserved. At the end of the
 * interval, only the top rows are reported and the rest is added to "other" rows, so sums stay
 * exact. Reported rows keep their places for the next interval, and all others give them up.
 */

import { type Clock, copiedText, type ErrorForms } from '../../base/index.ts'
import { OTHER_WORK, type WorkCell, type WorkLabels } from '../../wire/index.ts'
import type { ErasedErrors } from '../errors/erased-errors.ts'
import { REDACTED } from '../errors/error-forms.ts'
import { groupRows } from './cells.ts'
import type { TableKind, TableRow } from './kinds.ts'
import { NAME_CHARACTERS_MAX } from './names.ts'
import { type IntervalNotes, type NotedFailure, NotedFailures } from './noted-failures.ts'
import { Tally } from './tally.ts'
import { WORK_INTERVAL_SECONDS } from './work-feed.ts'

const TRACKED_ROWS_MAX = 2_000
const TRACKED_ROWS_PER_NAME_MAX = 100
/** Work that fails or is slow may exceed both limits by this factor. */
const RESERVE_FACTOR = 1.5
const REPORTED_NAMES_MAX = 200
const REPORTED_ROWS_MAX = 500
const REPORTED_ROWS_PER_NAME_MAX = 32
/** A reported row keeps its place through this many intervals without being reported again. */
const KEPT_INTERVALS = 6
/**
 * A row that was reported recently ranks as if it were this many times larger. Otherwise rows of
 * similar size would take turns, and each would seem to stop and start.
 */
const INCUMBENT_FACTOR = 3

/** The labels whose values are chosen by applications, so that there can be any number of them. */
export const OPEN_LABELS = [
  'program',
  'program_service',
  'caller',
  'via',
  'callee',
  'entry',
  'entry_cluster',
  'key',
  'statement',
] as const
export const ROW_LABELS = [
  'service',
  'node',
  'version',
  'release',
  'reason',
  ...OPEN_LABELS,
] as const

interface Candidate {
  readonly name: string
  readonly tally: Tally
  readonly cell: WorkCell
}

/** MPREG words the errors of these kinds itself, without any text of the application. */
const OWN_WORDS: readonly TableKind[] = [
  'connection',
  'database',
  'dependency',
  'link_call',
  'lock',
  'queue_outcome',
  'storage',
]

export class KindRows<Kind extends TableKind = TableKind> {
  /** The number of rows that have ever given up their place. */
  retired = 0
  readonly #kind: Kind
  readonly #errors: ErrorForms | undefined
  /** The tracked rows by name, and then by the key of their labels. */
  readonly #names = new Map<string, Map<string, Tally>>()
  readonly #noted = new NotedFailures()
  readonly #clock: Pick<Clock, 'wall'> | undefined
  /** It is kept beside the cells, because only the detectors need it, and only at once. */
  readonly #failedSeconds = new WeakMap<WorkCell, number>()
  #size = 0

  /** @param clock Without it, the seconds with failures are not noted. */
  constructor(kind: Kind, errors: ErrorForms = REDACTED, clock?: Pick<Clock, 'wall'>) {
    this.#clock = clock
    this.#kind = kind
    this.#errors = errors.isStrict && !OWN_WORDS.includes(kind) ? errors : undefined
  }

  /** Applies `withholdErrorMessages`. Each row applies the default form by itself. */
  withheld(error: string): string {
    return this.#errors?.text(error) ?? error
  }

  /**
   * Returns the row with this name and these labels, or undefined if there is no room for it.
   * @param isNotable Whether the work failed or was slow, and may use the reserved room.
   */
  find(name: string, labels: WorkLabels, isNotable: boolean): Tally | undefined {
    const factor = isNotable ? RESERVE_FACTOR : 1
    const rows = this.#names.get(name)
    const isFull = this.#size >= TRACKED_ROWS_MAX * factor
    if (rows === undefined && isFull) return undefined
    const hasRoom = !isFull && (rows?.size ?? 0) < TRACKED_ROWS_PER_NAME_MAX * factor
    return hasRoom ? this.#row(name, labels) : rows?.get(keyOf(labels))
  }

  /** Returns the row for work that {@link find} has no room for. It keeps the name if it can. */
  other(name: string, labels: WorkLabels): Tally {
    const rows = this.#names.get(name)
    return rows !== undefined && rows.size < 2 * TRACKED_ROWS_PER_NAME_MAX
      ? this.#row(name, withoutCallee(labels) ?? withoutOpenLabels(labels))
      : this.#row(OTHER_WORK, onlyOperation(labels))
  }

  /** Returns all rows of the open interval, as they are now. */
  peek(): TableRow<Kind>[] {
    const found: TableRow<Kind>[] = []
    for (const [name, rows] of this.#names) {
      for (const tally of rows.values()) {
        const cell = tally.peek()
        if (cell !== undefined) found.push({ kind: this.#kind, name, labels: tally.labels, cell })
      }
    }
    return found
  }

  /** Notes a failure of a row. Nothing is noted for a name that has no room. */
  note(name: string, tally: Tally, failure: NotedFailure): void {
    const rows = this.#names.get(name)
    if (rows !== undefined) this.#noted.note(name, tally, rows.values(), failure)
  }

  /** Notes that an operation of a row has failed in this second. */
  dateFailure(tally: Tally): void {
    if (this.#clock !== undefined)
      tally.failedSeconds |= 1 << Math.floor(this.#clock.wall() % WORK_INTERVAL_SECONDS)
  }

  /** Returns one bit for each second in which an operation of a cell that was taken has failed. */
  failedSecondsOf(cell: WorkCell): number | undefined {
    return this.#failedSeconds.get(cell)
  }

  eraseErrors(erased: ErasedErrors): void {
    for (const rows of this.#names.values())
      for (const tally of rows.values()) tally.eraseErrors(erased)
    this.#noted.eraseErrors(erased)
  }

  /** Returns the notes of the open interval. */
  notes(): IntervalNotes {
    return this.#noted.read((name) => this.#names.get(name)?.values() ?? [])
  }

  /** Ends the interval, and returns the rows to report. */
  take(node: string): TableRow<Kind>[] {
    this.#noted.endInterval()
    const active: Candidate[] = []
    for (const [name, rows] of this.#names) {
      for (const tally of rows.values()) {
        const { failedSeconds } = tally
        const cell = tally.take()
        if (cell === undefined) continue
        active.push({ name, tally, cell })
        if (failedSeconds > 0) this.#failedSeconds.set(cell, failedSeconds)
      }
    }
    const names = top([...Map.groupBy(active, ({ name }) => name).values()], REPORTED_NAMES_MAX)
    const eligible = names.flatMap((rows) => topRows(rows, REPORTED_ROWS_PER_NAME_MAX))
    const whole = new Set(topRows(eligible, REPORTED_ROWS_MAX))
    const named = new Set(names.flat())
    for (const { tally } of whole) tally.unreportedIntervals = -1
    this.#retireUnreported()

    const edges = new Set<string>()
    const rows = active.map((candidate): TableRow<Kind> => {
      const { cell, name, tally } = candidate
      const kind = this.#kind
      if (!named.has(candidate))
        return { kind, name: OTHER_WORK, labels: { ...onlyOperation(tally.labels), node }, cell }
      const labels = whole.has(candidate) ? tally.labels : lesser(name, tally.labels, edges)
      return { kind, name, labels: { ...labels, node }, cell }
    })
    return whole.size === active.length ? rows : groupRows(rows, ROW_LABELS)
  }

  #row(name: string, labels: WorkLabels): Tally {
    let rows = this.#names.get(name)
    if (rows === undefined) {
      rows = new Map()
      this.#names.set(name, rows)
    }
    const key = keyOf(labels)
    let tally = rows.get(key)
    if (tally === undefined) {
      tally = new Tally(copied(labels))
      rows.set(key, tally)
      this.#size++
    }
    return tally
  }

  #retireUnreported(): void {
    for (const [name, rows] of this.#names) {
      for (const [key, tally] of rows) {
        if (++tally.unreportedIntervals <= KEPT_INTERVALS) continue
        tally.isRetired = true
        rows.delete(key)
        this.#size--
        this.retired++
      }
      if (rows.size === 0) this.#names.delete(name)
    }
  }
}

/** A row can earn its place by its failures and losses, by its time, or by its count. */
const MEASURES: readonly ((cell: WorkCell) => number)[] = [
  ({ failures = 0, losses = {} }) => Object.values(losses).reduce((a, b) => a + b, failures),
  ({ total, wait }) => (total?.sum_ms ?? 0) + (wait?.sum_ms ?? 0),
  ({ count }) => count,
]

/** Returns at most `max` groups, taking the best remaining one by each measure in turn. */
function top(groups: readonly Candidate[][], max: number): readonly Candidate[][] {
  if (groups.length <= max) return groups
  const rankings = MEASURES.map((measure) =>
    groups
      .map((group) => ({ group, score: group.reduce((sum, row) => sum + weigh(row, measure), 0) }))
      .filter(({ score }) => score > 0)
      .sort((a, b) => b.score - a.score),
  )
  const chosen = new Set<Candidate[]>()
  for (let rank = 0; rank < max; rank++) {
    for (const ranking of rankings) {
      const group = ranking[rank]?.group
      if (group !== undefined && chosen.size < max) chosen.add(group)
    }
  }
  return [...chosen]
}

function topRows(rows: readonly Candidate[], max: number): readonly Candidate[] {
  if (rows.length <= max) return rows
  return top(
    rows.map((row) => [row]),
    max,
  ).flat()
}

function weigh({ cell, tally }: Candidate, measure: (cell: WorkCell) => number): number {
  return measure(cell) * (tally.unreportedIntervals <= KEPT_INTERVALS ? INCUMBENT_FACTOR : 1)
}

function keyOf(labels: WorkLabels): string {
  return JSON.stringify([labels.operation, ...ROW_LABELS.map((label) => labels[label])])
}

/** Copies the values, which may be views into a frame, and leaves out those that are undefined. */
function copied(labels: WorkLabels): WorkLabels {
  return Object.fromEntries(
    Object.entries(labels)
      .filter(([, value]) => value !== undefined)
      .map(([label, value]) => [label, copiedText(value, NAME_CHARACTERS_MAX)]),
  )
}

/**
 * Returns the labels of a row that is not reported in full.
 * @param edges The edges that have kept their caller so far.
 */
function lesser(name: string, labels: WorkLabels, edges: Set<string>): WorkLabels {
  const edge = `${labels.caller}\n${name}`
  const kept = edges.size < REPORTED_ROWS_MAX || edges.has(edge) ? withoutCallee(labels) : undefined
  if (kept !== undefined) edges.add(edge)
  return kept ?? withoutOpenLabels(labels)
}

/** A callee may have any number of nodes, which must not cost its caller the whole edge. */
function withoutCallee(labels: WorkLabels): WorkLabels | undefined {
  return labels.callee === undefined ? undefined : { ...labels, callee: OTHER_WORK }
}

function withoutOpenLabels(labels: WorkLabels): WorkLabels {
  const present = OPEN_LABELS.filter((label) => labels[label] !== undefined)
  return { ...labels, ...Object.fromEntries(present.map((label) => [label, OTHER_WORK])) }
}

function onlyOperation({ operation }: WorkLabels): WorkLabels {
  return operation === undefined ? {} : { operation }
}
