/** Decides whether a stall is the fault of the process, or of the machine on which it runs. */
import type { Stall } from './facts/node-facts.ts'
import { STALL_MS } from './thresholds.ts'

/** A host that has starved a process this recently is taken to be still as busy. */
const STARVING_SECONDS = 60
/** An ordinary collection needs less processor time, but takes long in a starved process. */
const COLLECTING_CPU_MS_MIN = STALL_MS / 4

/** Returns whether the stall would have been harmless without the other programs of the host. */
export function isStarved(stall: Stall): boolean {
  return stall.ms - starvedMs(stall) < STALL_MS
}

/** Returns for how long other programs have kept the process from running. */
export function starvedMs(stall: Stall): number {
  const {
    cpu_ms: cpuMs = stall.ms,
    cpu_wait_ms: waitMs = 0,
    garbage_collection: pauses,
    ms,
  } = stall
  // The collector has threads of its own, which not every runtime can measure.
  const isCollecting = (pauses?.total_ms ?? 0) >= ms / 2 && cpuMs >= COLLECTING_CPU_MS_MIN
  return isCollecting || isCrowdedOut(stall) ? 0 : waitMs
}

/** Whether the process's other threads had most of the processors for which the loop waited. */
export function isCrowdedOut({ cpu_wait_ms: waitMs = 0, own_threads_ms = 0 }: Stall): boolean {
  return own_threads_ms > waitMs / 2
}

/** Whether more work, such as a profile, would now stop the process for many times as long. */
export function isStarving(stalls: readonly Stall[], now: number): boolean {
  return stalls.some(
    (stall) =>
      now - stall.at <= STARVING_SECONDS &&
      stall.ms >= STALL_MS &&
      (isStarved(stall) || starvedMs(stall) >= stall.ms / 2),
  )
}
