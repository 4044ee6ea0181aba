/**
 * A copy of an entry as one node holds it, and the rules that decide which of two copies is newer.
 */
import type { Clock, VectorClock } from '../../../core/base/index.ts'
import { compareCodePoints, type RawJson } from '../../../core/wire/index.ts'
import type { CacheKey, CacheMetadata } from '../../wire/index.ts'

export interface Copy {
  readonly key: CacheKey
  /**
   * The value, or undefined if this copy is a tombstone. A tombstone tells nodes that still have a
   * value that the entry was deleted.
   */
  readonly value: RawJson | undefined
  readonly metadata: CacheMetadata
  /**
   * The time of the write, in Unix seconds. It is always later than any write of this entry that
   * the writer had seen, even if the writer's clock is behind.
   */
  readonly writtenAt: number
  /** The vector clock, kept for nodes that use it to compare copies. */
  readonly clock: VectorClock
  /** The URL of the node that wrote the copy. */
  readonly writer: string
  /**
   * When the copy was written, in this process's monotonic time. If undefined, only
   * {@link writtenAt} is known.
   */
  readonly bornMs?: number | undefined
}

/**
 * The copy that each write allocates. This is a class because of garbage collection: once V8 has
 * seen many objects from one literal survive, it allocates further ones in the old generation,
 * where each would retain its value until the next full collection. V8 does not do this for objects
 * created by a constructor.
 */
export class NewCopy implements Copy {
  readonly key: CacheKey
  readonly value: RawJson | undefined
  readonly metadata: CacheMetadata
  readonly writtenAt: number
  readonly clock: VectorClock
  readonly writer: string
  readonly bornMs: number

  constructor(
    key: CacheKey,
    value: RawJson | undefined,
    metadata: CacheMetadata,
    writtenAt: number,
    clock: VectorClock,
    writer: string,
    bornMs: number,
  ) {
    this.key = key
    this.value = value
    this.metadata = metadata
    this.writtenAt = writtenAt
    this.clock = clock
    this.writer = writer
    this.bornMs = bornMs
  }
}

/** The parts of a copy that the next writer of the entry needs. */
export type Stamp = Pick<Copy, 'writtenAt' | 'clock'>

/** The parts of a copy that say when it was written. */
export type Dated = Pick<Copy, 'bornMs' | 'writtenAt'>

/** The parts of a copy that decide whether a bulk removal applies to it. */
export type DatedKey = Dated & Pick<Copy, 'key'>

/**
 * Returns whether `a` is newer than `b`. This is a total order, so nodes converge on the same copy
 * whatever order the copies arrive in. Vector clocks alone leave some copies unordered, and
 * combining them with time could create cycles. Time alone is enough, because
 * {@link Copy.writtenAt} is later than every write that the writer had seen.
 */
export function isNewer(a: Copy, b: Copy, clock: Clock): boolean {
  const difference = compareTimes(a, b, clock)
  if (difference !== 0) return difference > 0
  if (a.writer !== b.writer) return compareCodePoints(a.writer, b.writer) > 0
  return compareCodePoints(a.value?.text ?? '', b.value?.text ?? '') > 0
}

/**
 * How far ahead of this node's clock a timestamp may be and still be trusted. Nodes know about each
 * other's changes that are ahead by less than this, so they order their own writes after them.
 */
const AHEAD_SECONDS_MAX = 1_800

/**
 * Returns the time of a copy to use when comparing it with others, in Unix seconds.
 *
 * A copy written while a clock was far ahead would win over everything written after that clock is
 * corrected. Such a copy therefore counts as written at the time that this node's clock gives for
 * it.
 */
export function countedAt(copy: Dated, clock: Clock): number {
  const bornAt = clock.wall() - ageSeconds(copy, clock)
  return copy.writtenAt - bornAt > AHEAD_SECONDS_MAX ? bornAt : copy.writtenAt
}

/**
 * Compares the write times of two copies. The result is positive if `a` was written later than `b`.
 */
export function compareTimes(a: Dated, b: Dated, clock: Clock): number {
  const difference = a.writtenAt - b.writtenAt
  if (difference === 0) return 0
  const [earlier, later] = difference > 0 ? [b, a] : [a, b]
  const laterAt = countedAt(later, clock)
  // The raw timestamps decide if the later one is trusted, and also if both were far ahead. In that
  // case the writers' clocks give a better order than local times, which include the transit delay.
  if (laterAt === later.writtenAt || countedAt(earlier, clock) !== earlier.writtenAt)
    return difference
  return difference > 0 ? laterAt - earlier.writtenAt : earlier.writtenAt - laterAt
}

/**
 * The step between consecutive timestamps. It is shorter than any interval between two writes, but
 * large enough to change a floating-point number of Unix seconds.
 */
const STEP_SECONDS = 1e-6

/**
 * Returns the timestamp for a write that must be ordered after another one.
 * @param seen The time of the other write, or 0 if there is none.
 */
export function timeAfter(now: number, seen: number): number {
  return Math.max(now, seen + STEP_SECONDS)
}

/**
 * Like {@link timeAfter}, but also orders the write after all earlier writes of this node. Writes
 * made while the node's clock was far ahead are ignored.
 * @param last The time of the node's latest write.
 */
export function timeAfterLast(now: number, last: number, seen = 0): number {
  return timeAfter(now, last - now > AHEAD_SECONDS_MAX ? seen : Math.max(last, seen))
}

/**
 * Returns how long ago a copy was written. The wall clock is used only if no monotonic time is
 * known, because it may have been adjusted since the write or may differ from the writer's clock.
 */
export function ageSeconds({ bornMs, writtenAt }: Dated, clock: Clock): number {
  return bornMs === undefined
    ? Math.max(0, clock.wall() - writtenAt)
    : (clock.monotonic() - bornMs) / 1000
}

/** Returns when a copy was written, in this process's monotonic time. */
export function bornMsOf(copy: Dated, clock: Clock): number {
  return copy.bornMs ?? clock.monotonic() - ageSeconds(copy, clock) * 1000
}

/**
 * Returns the remaining time to live in seconds. The result is negative if the copy has expired,
 * and null if it never expires.
 */
export function secondsLeft(copy: Copy, clock: Clock): number | null {
  const { ttl_seconds: ttl } = copy.metadata
  return ttl === null ? null : ttl - ageSeconds(copy, clock)
}

export function hasExpired(copy: Copy, clock: Clock): boolean {
  const left = secondsLeft(copy, clock)
  return left !== null && left < 0
}
