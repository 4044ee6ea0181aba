/**
 * Lets the steps of a limit resume gradually after a pause, as the slow start of TCP does. One
 * step may begin at once, ten more in the first period, and twice as many in each further one.
 */

/** A shorter pause is its own period, so that it does not cost seconds of throughput. */
const PERIOD_MS = 1_000
const FIRST_PERIOD_TURNS = 10
/** The turns of a period are given out in this many parts. */
const TICKS = 10
/** By then, over 10,000 steps have had their turn. */
const PERIODS = 10

export interface SlowStart {
  /** How many steps may have had their turn since the end of the pause. */
  readonly turns: number
  /** When that number is next raised. */
  readonly nextMs: number
}

/** Returns undefined once the limit is back at its full speed. A pause that lasts has no turns. */
export function slowStartAt(
  nowMs: number,
  pause: { readonly sinceMs: number; readonly untilMs: number },
): SlowStart | undefined {
  const { sinceMs, untilMs } = pause
  if (nowMs < untilMs) return { turns: 0, nextMs: untilMs }
  const tickMs = Math.floor(Math.min(PERIOD_MS, untilMs - sinceMs) / TICKS)
  const ticks = Math.floor((nowMs - untilMs) / tickMs)
  if (tickMs <= 0 || ticks >= PERIODS * TICKS) return undefined
  return {
    turns: 1 + Math.floor(FIRST_PERIOD_TURNS * (2 ** (ticks / TICKS) - 1)),
    nextMs: untilMs + (ticks + 1) * tickMs,
  }
}
