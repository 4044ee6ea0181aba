/** The pauses between the attempts of a client to reconnect. */
import { backoffMs as jitteredMs } from '../base/index.ts'

const RANGE = { initialMs: 1_000, maxMs: 30_000 }

/**
 * Returns the delay in ms before the next attempt after `failures` failed ones, or 0 if there were
 * none. `chance` is a uniform random number in [0, 1).
 */
export function backoffMs(failures: number, chance: number): number {
  return jitteredMs(RANGE, failures, chance)
}
