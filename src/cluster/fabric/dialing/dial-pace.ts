/**
 * Computes how many dials run concurrently, how many a round may start, and when the next round
 * begins.
 */
import { JOINING_PAUSE_SECONDS_MAX, JOINING_PAUSE_SECONDS_MIN } from './constants.ts'
import { dialPressure, type Mesh } from './mesh-size.ts'

export interface Parallelism {
  /** The concurrency limit under the current dial pressure. */
  readonly cap: number
  readonly dials: number
}

/**
 * Returns the maximum number of concurrent dials. Dial pressure lowers it, because each dial adds
 * load to the whole fabric. A node with almost no links is still allowed a minimum number.
 */
export function dialParallelism(mesh: Mesh): Parallelism {
  const { targets: n, connectedRatio: c } = mesh
  const cap = parallelismCap(dialPressure(mesh))
  return { cap, dials: Math.max(1, Math.min(cap, Math.floor(Math.sqrt(n))), recoveryFloor(n, c)) }
}

function parallelismCap(pressure: number): number {
  if (pressure >= 1.2) return 1
  if (pressure >= 0.8) return 2
  return pressure >= 0.4 ? 3 : 4
}

function recoveryFloor(n: number, c: number): number {
  if (n >= 24 && c < 0.2) return 3
  if (n >= 20 && c < 0.15) return n >= 36 ? 3 : 2
  return 1
}

export interface BudgetFacts {
  readonly parallelism: number
  /** The number of candidates that may be dialed now. */
  readonly due: number
  /** Number of links that are missing. */
  readonly missing: number
}

/**
 * Returns the maximum number of dials in a round. It is between one and two batches of concurrent
 * dials, and never more than the number of missing links.
 */
export function dialBudget(mesh: Mesh, { parallelism, due, missing }: BudgetFacts): number {
  const pressure = dialPressure(mesh)
  const strained = Math.min(pressure, 1)
  const relaxed = parallelism + Math.floor(parallelism * (1 - strained))
  let budget = Math.min(relaxed, Math.max(due, parallelism))
  if (mesh.connectedRatio < 0.35 && pressure > 0.5) {
    budget = Math.max(budget, parallelism + Math.max(1, Math.floor(parallelism * strained)))
  }
  return Math.max(0, Math.min(budget, missing))
}

/**
 * Returns the pause between two rounds, in seconds.
 * @param candidates The actual number of candidates. Do not round it up to 1, because 0 is treated
 *   specially.
 */
export function reconcileIntervalSeconds(
  candidates: number,
  connectedRatio: number,
  gossipIntervalSeconds: number,
): number {
  const g = gossipIntervalSeconds
  if (candidates === 0) return Math.max(g, 0.2)
  const pressure = dialPressure({ targets: candidates, connectedRatio })
  const calm = Math.max(
    Math.min(0.75, 0.2 + candidates / 200),
    g / Math.max(Math.sqrt(candidates), 1),
  )
  return Math.min(Math.max(4 * g, 1.5), calm * (1 + 1.25 * Math.min(pressure, 2)))
}

/**
 * Returns the shortened pause, in seconds, that is used when there are new candidates or more than
 * one round can dial. A node with few links dials almost immediately. A node with many links lets
 * the newcomer dial first, because otherwise each pair would open two links.
 */
export function joiningPauseSeconds(connectedRatio: number): number {
  return (
    JOINING_PAUSE_SECONDS_MIN +
    connectedRatio * (JOINING_PAUSE_SECONDS_MAX - JOINING_PAUSE_SECONDS_MIN)
  )
}
