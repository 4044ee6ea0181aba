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
  /** When the node was last known to be running, which is all that a kill leaves. */
  readonly seenMs?: number
  /** Set if the node has stopped gracefully. */
  readonly closedMs?: number
}

const HISTORY = ['queue.storage', 'history'] as const
const USES_MAX = 32
const SEEN_EVERY_MS = 60_000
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

  noteRunning(clock: Clock): void {
    const seenMs = Math.round(clock.wall() * 1000)
    const present = this.#uses.at(-1)
    if (present === undefined || seenMs - endOf(present) < SEEN_EVERY_MS) return
    this.#uses = this.#uses.with(-1, { ...present, seenMs })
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

type History = readonly StorageUse[]
type Span = readonly [fromMs: number, toMs: number]

/**
 * Compares the histories of two copies of a storage that are both in use. The result is negative if
 * `a` is the original. The first rule that tells them apart decides, and only the first is certain:
 *
 * 1. Its present use is the one during which the other copy was made.
 * 2. It was the last to serve for a long time while the other was stopped.
 * 3. It has served for longer.
 * 4. Only it has seen the end of a shared use, or it was opened first after that use.
 */
export function compareHistories(a: History, b: History): number {
  // The two nodes must agree, so the time after the later of their starts does not count.
  const openedMs = (at: number) => Math.max(a.at(at)?.openedMs ?? 0, b.at(at)?.openedMs ?? 0)
  const known: Span = [openedMs(0), openedMs(-1)]
  const [ofA, ofB] = [spansOf(a, known), spansOf(b, known)]
  return (
    Number(isRunningIn(b, a)) - Number(isRunningIn(a, b)) ||
    lastAloneMs(ofB, ofA) - lastAloneMs(ofA, ofB) ||
    Math.trunc((totalMs(ofB) - totalMs(ofA)) / SEEN_EVERY_MS) ||
    firstDifference(a, b)
  )
}

/**
 * Whether a copy has gone on serving a queue for so long after the other copy deleted it that the
 * deletion proves nothing. An operator may have emptied a clone in order to use it as a new node.
 */
export function hasOutlivedDrop(holder: History, dropper: History, droppedMs: number): boolean {
  if (isRunningIn(dropper, holder)) return false
  // The uses that the holder has forgotten may have been long.
  const [first] = holder
  if (first !== undefined && first.number > 1 && first.openedMs > droppedMs) return true
  const since = holder.map((use): Span => [Math.max(droppedMs, use.openedMs), endOf(use)])
  return totalMs(since) >= TAKEOVER_MS
}

function endOf({ closedMs, openedMs, seenMs }: StorageUse): number {
  return closedMs ?? seenMs ?? openedMs
}

function isRunningIn(own: History, other: History): boolean {
  const present = own.at(-1)
  return other.some((use) => use.number === present?.number && use.openedMs === present.openedMs)
}

/** Returns when a copy was in use, within the time that both histories cover. */
function spansOf(uses: History, [fromMs, toMs]: Span): Span[] {
  return uses.map((use) => [
    Math.max(fromMs, use.openedMs),
    Math.max(fromMs, use === uses.at(-1) ? toMs : endOf(use)),
  ])
}

function totalMs(spans: readonly Span[]): number {
  return spans.reduce((sum, [fromMs, toMs]) => sum + Math.max(0, toMs - fromMs), 0)
}

/** Returns until when a copy has last served in the place of the stopped other one, or else 0. */
function lastAloneMs(own: readonly Span[], other: readonly Span[]): number {
  const stops = other.map(([fromMs], at): Span => [other[at - 1]?.[1] ?? fromMs, fromMs])
  const alone = stops.flatMap(([fromMs, toMs]) =>
    own.map((span): Span => [Math.max(fromMs, span[0]), Math.min(toMs, span[1])]),
  )
  return alone.findLast(([fromMs, toMs]) => toMs - fromMs >= TAKEOVER_MS)?.[1] ?? 0
}

function firstDifference(a: History, b: History): number {
  for (const ofA of a) {
    const ofB = b.find(({ number }) => number === ofA.number)
    if (ofB === undefined) continue
    const order =
      ofA.openedMs - ofB.openedMs ||
      Number(ofB.closedMs !== undefined) - Number(ofA.closedMs !== undefined)
    if (order !== 0) return order
  }
  // The snapshot is older than all the uses that the original remembers.
  return (b.at(-1)?.number ?? 0) - (a.at(-1)?.number ?? 0)
}
