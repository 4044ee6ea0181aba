/** A copy of an entry, as one node holds it, and which of two copies is newer. */
import type { Clock, VectorClock } from '../../../base/index.ts'
import {
  type CacheKey,
  type CacheMetadata,
  compareCodePoints,
  type RawJson,
} from '../../../wire/index.ts'

export interface Copy {
  readonly key: CacheKey
  /** Undefined: the entry was deleted, which nodes that still have a value learn from this copy. */
  readonly value: RawJson | undefined
  readonly metadata: CacheMetadata
  /**
   * Unix seconds; always later than what the writer had seen of this entry, whatever its clock
   * says.
   */
  readonly writtenAt: number
  /** For nodes that compare by it. */
  readonly clock: VectorClock
  /** URL of the node that wrote it. */
  readonly writer: string
  /**
   * When it was written, in the monotonic time of this process. Undefined: {@link writtenAt} is all
   * that is known.
   */
  readonly bornMs?: number | undefined
}

/**
 * What each write makes. V8 puts object literals into the old generation once it has seen many of
 * them survive, and there each would keep its value until the next full collection. It does not do
 * so with what a constructor makes.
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

/** What the next writer of an entry has to know of a copy. */
export type Stamp = Pick<Copy, 'writtenAt' | 'clock'>

/** What says when a copy was written. */
export type Dated = Pick<Copy, 'bornMs' | 'writtenAt'>

/** What says whether a copy is meant, where many are removed. */
export type DatedKey = Dated & Pick<Copy, 'key'>

/**
 * A total order, so that nodes end with the same copy in whatever order they get them. Vector
 * clocks alone leave copies unordered, and mixed with time they could go in a circle; time suffices
 * because {@link Copy.writtenAt} follows what its writer had seen.
 */
export function isNewer(a: Copy, b: Copy, clock: Clock): boolean {
  const difference = compareTimes(a, b, clock)
  if (difference !== 0) return difference > 0
  if (a.writer !== b.writer) return compareCodePoints(a.writer, b.writer) > 0
  return compareCodePoints(a.value?.text ?? '', b.value?.text ?? '') > 0
}

/** Nodes know of each other's changes that are ahead by less, so their writes follow them. */
const AHEAD_SECONDS_MAX = 1_800

/**
 * When a copy was written, for comparing it with others. Unix seconds
 *
 * A copy that was written while a clock was far ahead would win over all that is written once the
 * clock is right. So it counts as written when it was by the clock of this node.
 */
export function countedAt(copy: Dated, clock: Clock): number {
  const bornAt = clock.wall() - ageSeconds(copy, clock)
  return copy.writtenAt - bornAt > AHEAD_SECONDS_MAX ? bornAt : copy.writtenAt
}

/** Positive: a was written later than b. */
export function compareTimes(a: Dated, b: Dated, clock: Clock): number {
  const difference = a.writtenAt - b.writtenAt
  if (difference === 0) return 0
  const [earlier, later] = difference > 0 ? [b, a] : [a, b]
  const laterAt = countedAt(later, clock)
  // Of two that were far ahead, the clocks of their writers know the order better than the way
  // here.
  if (laterAt === later.writtenAt || countedAt(earlier, clock) !== earlier.writtenAt)
    return difference
  return difference > 0 ? laterAt - earlier.writtenAt : earlier.writtenAt - laterAt
}

/**
 * Smaller than any pause between two writes, and larger than the precision of Unix seconds as a
 * number.
 */
const STEP_SECONDS = 1e-6

/**
 * When a write happens that follows another one.
 * @param seen its time; 0: none
 */
export function timeAfter(now: number, seen: number): number {
  return Math.max(now, seen + STEP_SECONDS)
}

/**
 * The same for all that one node writes. What it wrote while its clock was far ahead does not
 * count.
 * @param last time of its latest write
 */
export function timeAfterLast(now: number, last: number, seen = 0): number {
  return timeAfter(now, last - now > AHEAD_SECONDS_MAX ? seen : Math.max(last, seen))
}

/**
 * How long ago a copy was written. The wall clock may have been set since, or differ from that of
 * the writer. So it counts only where nothing else is known.
 */
export function ageSeconds({ bornMs, writtenAt }: Dated, clock: Clock): number {
  return bornMs === undefined
    ? Math.max(0, clock.wall() - writtenAt)
    : (clock.monotonic() - bornMs) / 1000
}

/** The same as the moment of its writing, in the monotonic time of this process. */
export function bornMsOf(copy: Dated, clock: Clock): number {
  return copy.bornMs ?? clock.monotonic() - ageSeconds(copy, clock) * 1000
}

/** Negative: its time to live is over. Null: it does not expire. */
export function secondsLeft(copy: Copy, clock: Clock): number | null {
  const { ttl_seconds: ttl } = copy.metadata
  return ttl === null ? null : ttl - ageSeconds(copy, clock)
}

export function hasExpired(copy: Copy, clock: Clock): boolean {
  const left = secondsLeft(copy, clock)
  return left !== null && left < 0
}
