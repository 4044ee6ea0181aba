/**
 * Levels are amounts that are read and not counted, such as the open runs of a workflow or the size
 * of the heap. They are read at the end of each interval, and become rows like any other.
 */
import {
  OPEN_WORK,
  OTHER_WORK,
  type WorkKind,
  type WorkLabels,
  type WorkRow,
  type WorkSubject,
} from '../../wire/index.ts'
import { groupRows } from './cells.ts'
import { NAME_CHARACTERS_MAX } from './names.ts'

export interface LevelReading extends WorkSubject {
  /** The table adds `node`. */
  readonly labels: WorkLabels
  /** Report 0 too, because a subject without a reading is unknown rather than idle. */
  readonly level: number
  /** The most that the level can reach, if there is such a limit. */
  readonly limit?: number | undefined
  /** For how long the oldest of the counted things has been waiting or running. */
  readonly oldestMs?: number | undefined
}

/** One operation that has not ended. */
export interface OpenWork {
  readonly name: string
  readonly labels: Pick<WorkLabels, 'caller' | 'reason' | 'release' | 'via'>
  /** When it began, in monotonic milliseconds. */
  readonly sinceMs: number
}

/** Younger work is left out, because a busy node always has some. */
export const OPEN_MS_MIN = 1_000
/** An interval has this many rows for each kind. The lowest levels are added up as "other". */
const ROWS_PER_KIND_MAX = 200

export function levelRows(readings: readonly LevelReading[], node: string): WorkRow[] {
  return [...Map.groupBy(readings, ({ kind }) => kind).values()].flatMap((ofKind) => {
    const rows = ofKind.toSorted((a, b) => b.level - a.level).map((one) => rowOf(one, node))
    const others = rows.slice(ROWS_PER_KIND_MAX).map((row) => ({ ...row, name: OTHER_WORK }))
    return [...rows.slice(0, ROWS_PER_KIND_MAX), ...groupRows(others, ['node'])]
  })
}

/** Counts unfinished operations by their name and labels. */
export function openLevels(
  kind: WorkKind,
  open: readonly OpenWork[],
  nowMs: number,
): LevelReading[] {
  const lasting = open
    .filter(({ sinceMs }) => nowMs - sinceMs > OPEN_MS_MIN)
    .sort((a, b) => a.sinceMs - b.sinceMs)
  const groups = Map.groupBy(lasting, ({ labels, name }) => JSON.stringify([name, labels]))
  return [...groups.values()].map((group) => {
    const { labels, name, sinceMs } = group[0] as OpenWork
    return {
      kind,
      name,
      labels: { ...labels, operation: OPEN_WORK },
      level: group.length,
      oldestMs: nowMs - sinceMs,
    }
  })
}

function rowOf(
  { kind, labels, level, limit, name, oldestMs }: LevelReading,
  node: string,
): WorkRow {
  const present = Object.entries({ ...labels, node }).filter(([, value]) => value !== undefined)
  return {
    kind,
    name: name.slice(0, NAME_CHARACTERS_MAX),
    labels: Object.fromEntries(
      present.map(([label, value]) => [label, value.slice(0, NAME_CHARACTERS_MAX)]),
    ),
    cell: {
      count: 0,
      level,
      ...(limit !== undefined && { limit }),
      ...(oldestMs !== undefined && { oldest_ms: Math.max(0, Math.round(oldestMs)) }),
    },
  }
}
