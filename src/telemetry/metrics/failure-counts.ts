/**
 * Counts the failures of the last five minutes by function and reason. Successful calls cost
 * nothing.
 */
import { type Clock, copiedText } from '../../base/index.ts'
import { RECENT_MS } from './constants.ts'

export type FailureCounts = ReturnType<typeof createFailureCounts>

export interface LargestPart {
  readonly function: string
  readonly reason: string
  readonly failed: number
  /** The number of failures of all functions. */
  readonly total: number
  /** The few functions with the most failures, in descending order. */
  readonly functions: readonly (readonly [fun: string, failed: number])[]
  /** When the function last failed, in Unix seconds. */
  readonly last_at: number
  /** When any function last failed, in Unix seconds. */
  readonly any_last_at: number
}

interface Count {
  readonly fun: string
  readonly reason: string
  failed: number
  lastAt: number
}

interface Slot {
  readonly atMs: number
  total: number
  readonly counts: Map<string, Count>
}

const SLOTS = 10
const SLOT_MS = RECENT_MS / SLOTS
/** Maximum number of distinct failures per slot. Further ones count only towards the total. */
const COUNTS_MAX = 200
const TEXT_MAX = 300
/** Maximum number of functions listed. The rest have too few failures to matter. */
const FUNCTIONS_MAX = 20

export function createFailureCounts(clock: Pick<Clock, 'monotonic' | 'wall'>) {
  let slots: Slot[] = []

  function current(): Slot {
    const nowMs = clock.monotonic()
    const last = slots.at(-1)
    if (last !== undefined && nowMs - last.atMs < SLOT_MS) return last
    const slot = { atMs: nowMs, total: 0, counts: new Map() }
    slots = [...slots.filter(({ atMs }) => nowMs - atMs < RECENT_MS), slot]
    return slot
  }

  return {
    record(fun: string, reason: string) {
      const slot = current()
      slot.total++
      // Ignore digits, so that errors that differ only in an order number, for example, count as
      // one reason.
      const key = copiedText(`${fun}\n${reason.replace(/\d+/g, '0')}`, TEXT_MAX)
      const known = slot.counts.get(key)
      if (known !== undefined) {
        known.failed++
        known.lastAt = clock.wall()
      } else if (slot.counts.size < COUNTS_MAX) {
        const texts = { fun: copiedText(fun, TEXT_MAX), reason: copiedText(reason, TEXT_MAX) }
        slot.counts.set(key, { ...texts, failed: 1, lastAt: clock.wall() })
      }
    },
    /** The function with the most failures, and its most frequent reason. */
    largest(): LargestPart | undefined {
      current()
      const all = slots.flatMap(({ counts }) => [...counts])
      const functions = groupsOf(all, ([, { fun }]) => fun)
      const [largest] = functions
      if (largest === undefined) return undefined
      const [fun, ofFunction] = largest
      const [reasons] = groupsOf(ofFunction, ([key]) => key)
      const counts = ofFunction.map(([, count]) => count)
      return {
        function: fun,
        reason: reasons?.[1].at(-1)?.[1].reason ?? '',
        failed: failuresIn(ofFunction),
        total: slots.reduce((total, slot) => total + slot.total, 0),
        functions: functions
          .slice(0, FUNCTIONS_MAX)
          .map(([name, group]) => [name, failuresIn(group)] as const),
        last_at: Math.max(...counts.map(({ lastAt }) => lastAt)),
        any_last_at: Math.max(...all.map(([, { lastAt }]) => lastAt)),
      }
    },
  }
}

type Counted = readonly [key: string, count: Count]

/** Groups the counts by name, with the group that has the most failures first. */
function groupsOf(
  all: readonly Counted[],
  nameOf: (one: Counted) => string,
): readonly (readonly [name: string, group: readonly Counted[]])[] {
  return [...Map.groupBy(all, nameOf)].sort(([, a], [, b]) => failuresIn(b) - failuresIn(a))
}

function failuresIn(group: readonly Counted[]): number {
  return group.reduce((total, [, { failed }]) => total + failed, 0)
}
