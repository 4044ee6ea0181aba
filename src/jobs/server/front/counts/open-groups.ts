/**
 * The unfinished messages and jobs of a queue, grouped by their state, as both engines count them.
 */
import type { OpenRows, WaitCause } from '../../../storage/index.ts'

export interface OpenGroup {
  readonly state: OpenRows['state']
  readonly count: number
  /** The longest wait in this state, and whose it is. They are absent if no member was examined. */
  readonly oldestMs?: number | undefined
  readonly id?: string | undefined
  /** What suspended jobs wait for, if that is known. */
  readonly reason?: string | undefined
  readonly wait?: WaitCause | undefined
  /** The order key that holds back most of the messages. */
  readonly key?: string | undefined
}

/**
 * An engine examines only the first messages of a long queue. This adds the others to the largest
 * of the groups that it found.
 * @param otherwise The state of the others if no group was found.
 */
export function filledUpTo(
  total: number,
  groups: readonly OpenGroup[],
  otherwise: OpenGroup['state'],
): OpenGroup[] {
  const missing = total - countIn(groups)
  if (missing <= 0) return [...groups]
  const [largest = { state: otherwise, count: 0 }, ...others] = groups.toSorted(
    (a, b) => b.count - a.count,
  )
  return [{ ...largest, count: largest.count + missing }, ...others]
}

/** Adds the suspended jobs that were not examined. What they wait for is not guessed. */
export function withUnexamined(suspended: number, groups: readonly OpenGroup[]): OpenGroup[] {
  const count = suspended - countIn(groups)
  return count > 0 ? [...groups, { state: 'suspended', count }] : [...groups]
}

export function countIn(groups: readonly Pick<OpenGroup, 'count'>[]): number {
  return groups.reduce((sum, { count }) => sum + count, 0)
}
