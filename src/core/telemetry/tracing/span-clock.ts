/**
 * The clock for spans. It returns Unix seconds but advances with the monotonic clock, which is
 * finer than the wall clock. If the wall clock is set, this clock follows it. Two spans of one
 * piece of work may then be shifted against each other, but their durations are unaffected.
 */
import type { Clock } from '../../base/index.ts'

/**
 * A larger deviation means that the wall clock was set. Smaller ones come from its millisecond
 * resolution.
 */
const DEVIATION_MS_MAX = 5

export function createSpanClock({ monotonic, wall }: Clock): () => number {
  let anchorMs = monotonic()
  let anchorWallMs = wall() * 1000
  return () => {
    const nowMs = monotonic()
    const wallMs = wall() * 1000
    const expectedMs = anchorWallMs + (nowMs - anchorMs)
    if (Math.abs(expectedMs - wallMs) <= DEVIATION_MS_MAX) return expectedMs / 1000
    anchorMs = nowMs
    anchorWallMs = wallMs
    return wallMs / 1000
  }
}
