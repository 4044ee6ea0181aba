/**
 * Records when nodes have opened and closed a storage. A clone of a disk shares this history up to
 * its snapshot, so two histories show which disk is the original.
 */
import type { Clock } from '../../../../core/base/index.ts'
import type { NodeStorage } from '../../../../core/storage/index.ts'

/** One use of a storage, from the start of a node to its end. */
export interface StorageUse {
  /** Counts the uses from 1. */
  readonly number: number
  /** The time in Unix milliseconds. */
  readonly openedMs: number
  /** Set if the node has stopped gracefully. */
  readonly closedMs?: number
}

const HISTORY = ['queue.storage', 'history'] as const
const USES_MAX = 32
/** A copy that has served this long while the original was stopped has replaced it. */
const TAKEOVER_MS = 10 * 60_000

export class StorageHistory {
  /** The present use comes last. The list is empty if the node has no storage. */
  #uses: readonly StorageUse[] = []
  #keys: NodeStorage['keys'] | undefined

  get uses(): readonly StorageUse[] {
    return this.#uses
  }

  async open(keys: NodeStorage['keys'], clock: Clock): Promise<void> {
    if (this.#keys !== undefined) return
    this.#keys = keys
    const openedMs = Math.round(clock.wall() * 1000)
    // A damaged history must not keep the node from starting.
    const earlier = await usesIn(keys, openedMs).catch(() => [])
    this.#uses = [...earlier, { number: (earlier.at(-1)?.number ?? 0) + 1, openedMs }]
    this.#store(this.#uses)
  }

  close(clock: Clock): void {
    const closedMs = Math.round(clock.wall() * 1000)
    const present = this.#uses.at(-1)
    if (present !== undefined) this.#store(this.#uses.with(-1, { ...present, closedMs }))
  }

  #store(uses: readonly StorageUse[]): void {
    // If this write fails, the next comparison only has one fact less.
    this.#keys?.put(...HISTORY, JSON.stringify(uses), null).catch(() => {})
  }
}

async function usesIn(keys: NodeStorage['keys'], nowMs: number): Promise<StorageUse[]> {
  const stored = JSON.parse((await keys.get(...HISTORY, nowMs)) ?? '[]') as StorageUse[]
  return stored.slice(1 - USES_MAX)
}

/**
 * Compares the histories of two copies of a storage that are both in use. The result is negative if
 * `a` is the original, and the first difference decides:
 *
 * - A use is still going on for one copy, or only one has seen its end. The other copy was made
 *   during that use, and loses unless it has replaced a stopped original.
 * - Both were opened separately. The later one lacks what the earlier one has done meanwhile.
 */
export function compareHistories(a: readonly StorageUse[], b: readonly StorageUse[]): number {
  for (const ofA of a) {
    const ofB = b.find(({ number }) => number === ofA.number)
    if (ofB === undefined) continue
    const order =
      ofA.openedMs - ofB.openedMs ||
      Number(ofB === b.at(-1)) - Number(ofA === a.at(-1)) ||
      Number(hasRestarted(b, ofB, a)) - Number(hasRestarted(a, ofA, b))
    if (order !== 0) return order
  }
  // The snapshot is older than all the uses that the original remembers.
  return (b.at(-1)?.number ?? 0) - (a.at(-1)?.number ?? 0)
}

/** Whether a copy was closed after this use, and opened again before the other one replaced it. */
function hasRestarted(
  own: readonly StorageUse[],
  { closedMs, number }: StorageUse,
  other: readonly StorageUse[],
): boolean {
  const nextMs = (uses: readonly StorageUse[]): number =>
    uses.find((use) => use.number > number)?.openedMs ?? Number.POSITIVE_INFINITY
  return closedMs !== undefined && nextMs(own) - Math.max(closedMs, nextMs(other)) < TAKEOVER_MS
}
