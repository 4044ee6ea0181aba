import type { Clock } from '../base/index.ts'

/**
 * A moment by both clocks. The monotonic clock stands still while a machine sleeps, and people set
 * the wall clock back: the longer time counts, since a client that asks for too few missed messages
 * loses some.
 */
export interface Moment {
  /** Unix seconds. */
  readonly wall: number
  readonly monotonicMs: number
}

export function secondsSince({ monotonicMs, wall }: Moment, clock: Clock): number {
  return Math.max(0, clock.wall() - wall, (clock.monotonic() - monotonicMs) / 1000)
}
