/** Finds the nodes on which a resource grows steadily towards its limit, as it does in a leak. */
import type { JudgedRow } from './measures.ts'
import type { IntervalRows } from './own-past.ts'

export interface Growth {
  readonly perSecond: number
  readonly secondsLeft: number
}

interface GrowingNode {
  readonly growth: Growth
  readonly reading: JudgedRow
  /** The time of the last reading before the growth, in Unix seconds. */
  readonly since: number
}

const READINGS_MIN = 6
/** Slower growth cannot be told from a cache that fills within the two minutes that are read. */
const HORIZON_SECONDS = 2 * 3_600
/** The rates of both halves must be this similar. Otherwise it is a warm-up or a single step. */
const EVENNESS_MIN = 0.5
/** Growth that began recently shows only in the latest readings, which must agree more closely. */
const RECENT_EVENNESS_MIN = 0.8
/** A line grows by the difference of two rates, which varies more than either of them. */
const LINE_EVENNESS_MIN = 0.2

/** Returns the node that will reach its limit soonest first. */
export function steadyGrowth(recent: readonly IntervalRows[]): GrowingNode[] {
  const all = recent.flatMap(({ at, rows }) => rows.map((row) => ({ at, row })))
  const presentSince = recent.at(-2)?.at ?? 0
  return [...Map.groupBy(all, ({ row }) => `${row.labels.node} ${row.labels.release}`).values()]
    .flatMap((readings): GrowingNode | [] => {
      const [first, last] = [readings[0], readings.at(-1)]
      if (!first || !last || last.at < presentSince || readings.length < READINGS_MIN) return []
      const levels = readings.map(({ row }) => row.cell.level ?? 0)
      const secondsEach = (last.at - first.at) / (levels.length - 1)
      const perSecond =
        (risePerReading(levels, EVENNESS_MIN) ||
          risePerReading(levels.slice(-READINGS_MIN), RECENT_EVENNESS_MIN)) / secondsEach
      const { level = 0, limit = 0 } = last.row.cell
      const secondsLeft = Math.max(0, limit - level) / perSecond
      if (!(limit > 0 && secondsLeft < HORIZON_SECONDS)) return []
      const floor = Math.min(...levels) + (perSecond * secondsEach) / 4
      const since = readings[levels.findLastIndex((one) => one <= floor)]?.at ?? first.at
      return { growth: { perSecond, secondsLeft }, reading: last.row, since }
    })
    .sort((a, b) => a.growth.secondsLeft - b.growth.secondsLeft)
}

/** Whether a line has grown throughout the last minute. That of a batch grows only at first. */
export function keepsGrowing(recent: readonly IntervalRows[]): boolean {
  const levels = recent.slice(-READINGS_MIN).map(({ rows }) => rows[0]?.cell.level ?? 0)
  return levels.length === READINGS_MIN && risePerReading(levels, LINE_EVENNESS_MIN) > 0
}

/**
 * Compares the lowest readings of three equal parts, because garbage raises single readings but not
 * the floor. Returns 0 unless the floor rises evenly.
 */
function risePerReading(levels: readonly number[], evennessMin: number): number {
  const size = Math.floor(levels.length / 3)
  const floorFrom = (part: number): number => Math.min(...levels.slice(-part * size))
  const rises = [floorFrom(2) - floorFrom(3), floorFrom(1) - floorFrom(2)]
  const isEven = Math.min(...rises) >= evennessMin * Math.max(...rises)
  return isEven ? (floorFrom(1) - floorFrom(3)) / (2 * size) : 0
}
