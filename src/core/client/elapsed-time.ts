import type { Clock } from '../base/index.ts'

/**
 * A point in time on both the wall clock and the monotonic clock. The monotonic clock stops while a
 * computer is suspended, and the wall clock can be set back. The longer elapsed time is therefore
 * used, because a client that asks for too short a backlog loses messages.
 */
export interface Moment {
  /** The wall clock time in Unix seconds. */
  readonly wall: number
  readonly monotonicMs: number
}

export function secondsSince({ monotonicMs, wall }: Moment, clock: Clock): number {
  return Math.max(0, clock.wall() - wall, (clock.monotonic() - monotonicMs) / 1000)
}
