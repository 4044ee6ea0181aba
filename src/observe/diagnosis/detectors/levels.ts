/**
 * Prepares levels for the detectors, and explains their deviations. A level is read once in each
 * interval, like the number of open runs or the size of the heap. The detectors treat its readings
 * like the durations of work, so it has the same baselines, slices and tests.
 */
import { WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import {
  OPEN_WORK,
  WAIT_FOR_CONNECTION,
  WAIT_FOR_LOOKUP,
  WAIT_FOR_RESUME,
  WAIT_FOR_SLOT,
  WAIT_FOR_SOCKET,
  WAIT_FOR_TIMER,
  type WorkRow,
} from '../../../core/wire/index.ts'
import { sparedIn } from './attribution.ts'
import type { Degradation, Symptom } from './degradation.ts'
import { steadyGrowth } from './growth.ts'
import type { JudgedCell, JudgedRow } from './measures.ts'
import type { IntervalRows } from './own-past.ts'
import type { Series } from './slices.ts'

/** The reading of a subject that has no open work. */
export const NOTHING_OPEN: JudgedRow = {
  labels: {},
  cell: { count: 0, amount: 0, age_ms: 0, turnover_ms: 0 },
}

const INTENDED_WAITS: ReadonlySet<unknown> = new Set([
  WAIT_FOR_TIMER,
  WAIT_FOR_RESUME,
  WAIT_FOR_SLOT,
])
const LEVEL_SYMPTOMS: ReadonlySet<Symptom> = new Set([
  'amount',
  'memory',
  'age',
  'turnover',
  'full',
])
/** The levels of the database that are counted by table. Smaller amounts slow nothing down. */
export const TABLE_AMOUNTS_MIN: ReadonlyMap<string | undefined, number> = new Map([
  ['dead_rows', 10_000],
  ['scanned_rows', 100_000],
  ['contention', 0],
])
/** A reading before the growth speaks for a release as much as this many good operations. */
const FLAT_READING_WEIGHT = 2
/** A caller with less of the open work may have it by chance. */
const CALLER_SHARE_MIN = 0.1
/** A wait is noticed at most this long after it began. */
const NOTICED_SECONDS = 60

/** Returns what the messages or runs of a row wait for, unless they are meant to wait. */
export function waitOf({ kind, labels: { reason } }: WorkRow): string | undefined {
  return (kind === 'message' || kind === 'run') && !INTENDED_WAITS.has(reason) ? reason : undefined
}

/**
 * @param rows All rows of one series in one interval.
 * @param subject How much of the subject's work begins in one interval, and all its open work.
 */
export function judgedLevels(
  { kind, name, operation }: Series,
  rows: readonly WorkRow[],
  subject: { readonly arrivals: number | undefined; readonly allWaits: readonly WorkRow[] },
): JudgedRow[] {
  if (kind === 'resource') {
    return rows.map(({ cell, labels }) => {
      const { level = 0 } = cell
      const judged = isMemory(name) ? { megabytes: level / 1e6 } : { amount: level }
      return { labels, cell: { ...cell, ...judged } }
    })
  }
  if (operation === OPEN_WORK) {
    const waits = rows.filter(({ labels }) => !INTENDED_WAITS.has(labels.reason))
    // Requests that get no answer or no connection are the reason why others find no socket.
    const [ofHolders] = [undefined, WAIT_FOR_CONNECTION, WAIT_FOR_LOOKUP]
      .filter((reason) => waits.some(({ labels }) => labels.reason === reason))
      .map((reason) => (reason === undefined ? {} : { reason }))
    const merged = waits.map(
      (row): JudgedRow =>
        ofHolders && row.labels.reason === WAIT_FOR_SOCKET ? { ...row, labels: ofHolders } : row,
    )
    const groups = [...Map.groupBy(merged, ({ labels }) => labels.reason).values()]
    const [largest] = groups.map((group) => added(group, 'level')).sort(descending('level'))
    if (largest === undefined) return [NOTHING_OPEN]
    const { level: amount = 0, oldest_ms: age_ms = 0 } = largest.cell
    const { allWaits, arrivals } = subject
    // Little's law gives the mean wait, which one forgotten run cannot distort as it does the age.
    const turnover_ms =
      arrivals && Math.min(age_ms, (1000 * WORK_INTERVAL_SECONDS * amount) / arrivals)
    const earlier_level = allWaits
      .filter(({ cell }) => (cell.oldest_ms ?? 0) > age_ms + 1000 * NOTICED_SECONDS)
      .reduce((sum, { cell }) => sum + (cell.level ?? 0), 0)
    const judged = withCell(largest, { amount, age_ms, turnover_ms, earlier_level })
    const callers = [...Map.groupBy(waits, ({ labels }) => labels.caller)].flatMap(
      ([caller, own]) =>
        caller && (added(own, 'level').cell.level ?? 0) >= CALLER_SHARE_MIN * amount ? caller : [],
    )
    return [callers.length === 0 ? judged : { ...judged, callers }]
  }
  const all = added(rows, rows.some(({ cell }) => cell.oldest_ms) ? 'oldest_ms' : 'level')
  const { level = 0, limit, oldest_ms } = all.cell
  if (operation === 'connections') return [withCell(all, { fullness: limit ? level / limit : 0 })]
  const amountMin = TABLE_AMOUNTS_MIN.get(operation)
  if (amountMin !== undefined) return [withCell(all, { amount: Math.max(level, amountMin / 3) })]
  return [withCell(all, { age_ms: oldest_ms })]
}

export function isMemory(resource: string): boolean {
  return resource === 'heap' || resource === 'memory'
}

export function isOfLevel({ symptom }: Degradation): boolean {
  return LEVEL_SYMPTOMS.has(symptom)
}

/**
 * Returns the one degradation that the deviations of a level amount to, if any. A resource must
 * still be growing, and open work must be both more and older than usual.
 */
export function explainLevel(
  found: readonly Degradation[],
  recent: readonly IntervalRows[],
): Degradation | undefined {
  const having = (wanted: Symptom) => found.find(({ symptom }) => symptom === wanted)
  const older = having('age') ?? having('turnover')
  const one = older ? { ...older, symptom: 'age' as const } : found[0]
  const latest = recent.at(-1)
  const reading = latest?.rows[0]
  if (one === undefined || latest === undefined || reading === undefined) return undefined
  const common = { ...one, scope: undefined, affected: 0, operations: 0, spared: [] }
  if (one.series.kind === 'resource') {
    const growing = steadyGrowth(recent)
    const [fastest] = growing
    if (fastest === undefined) return undefined
    const weight = 1 / growing.length
    const contributions = growing.map(({ reading: { labels } }) => ({ labels, weight }))
    const since = Math.min(one.since, ...growing.map((node) => node.since))
    const spared = sparedIn(recent, since, () => FLAT_READING_WEIGHT)
    return { ...common, ...fastest, contributions, since, spared }
  }
  const { age_ms: ageMs } = reading.cell
  const isOver =
    ageMs === undefined ? reading.cell.level === 0 : ageMs < WORK_INTERVAL_SECONDS * 1000
  if (isOver || (one.series.operation === OPEN_WORK && !(older && having('amount'))))
    return undefined
  const oldestAt = latest.at + WORK_INTERVAL_SECONDS - (ageMs ?? 0) / 1000
  const since = Math.min(one.since, Math.max(oldestAt, one.since - NOTICED_SECONDS))
  return { ...common, reading, since }
}

/** Adds rows up. The sum has the reason and the key or program of the row that leads in a field. */
function added(rows: readonly JudgedRow[], by: 'level' | 'oldest_ms'): JudgedRow {
  const [{ cell, labels }] = rows.toSorted(descending(by)) as [JudgedRow]
  const key = labels.key ?? labels.program
  const values = (field: 'level' | 'limit' | 'oldest_ms') => rows.map((row) => row.cell[field] ?? 0)
  return {
    labels: { ...(labels.reason && { reason: labels.reason }), ...(key && { key }) },
    cell: {
      count: 0,
      level: values('level').reduce((sum, level) => sum + level),
      limit: Math.max(...values('limit')),
      oldest_ms: Math.max(...values('oldest_ms')),
      key_level: cell.level,
    },
  }
}

function descending(field: 'level' | 'oldest_ms') {
  return (a: JudgedRow, b: JudgedRow): number => (b.cell[field] ?? 0) - (a.cell[field] ?? 0)
}

function withCell({ cell, labels }: JudgedRow, more: Partial<JudgedCell>): JudgedRow {
  return { labels, cell: { ...cell, ...more } }
}
