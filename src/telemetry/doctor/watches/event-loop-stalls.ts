/**
 * Detects a blocked event loop with a timer: if it fires late, nothing else could run meanwhile
 * either.
 *
 * The same watch works in virtual time, where a stalled node's timers wait. A stall is seen whole
 * only if it outlasts the rest of a tick, so one is reported up to a tick shorter than it was.
 * Where it is known how long the loop was idle, there is no need to look so often: what was busy
 * before the timer was due, more than usual, belongs to the stall.
 *
 * A process that got no processor stands still as well, and then the machine is at fault. The wait
 * for one is counted since the last reading, so it may be too long by what the process waited
 * within two seconds of ticks in time. A function that waits for a disk or a lock uses no processor
 * either, but it does not wait for one.
 */
import type { Env } from '../../../base/index.ts'
import type { Stall } from '../facts/node-facts.ts'

export type StallWatch = ReturnType<typeof createStallWatch>

/**
 * Time between ticks, ms: half of the shortest stall that is a fault, which is then noted wherever
 * it falls.
 */
const TICK_MS = 500
/** The same where the idle time is known. */
const LONG_TICK_MS = 1_000
const DELAYS_KEPT_MS = 60_000
/** Later than this, ms, is a stall worth remembering: a probe's timeout. */
const STALL_NOTED_MS = 500
const STALLS_KEPT = 32
/**
 * To read the wait for a processor costs more than the rest of a tick, so it is read at one of
 * these many, and at each that comes late.
 */
const TICKS_PER_READING = 4
/** The DEBUG log shows every late tick, and one in so many of the others. */
const TICKS_PER_LINE = 10
/** Ticks later than this, ms, show that the machine is busy. */
const LATE_MS = 5
/**
 * With a timer this late, ms, the loop stood still. Earlier ones may have waited for many short
 * turns.
 */
const STOOD_STILL_MS = 50
/** Weight of a tick in what the loop is usually busy. */
const USUAL_GAIN = 0.1

/**
 * @param cpuWaitMs how long this thread has waited for a processor since it began; undefined where
 *   that is not known
 * @param loopIdleMs how long its event loop has had nothing to do; undefined where that is not
 *   known
 */
export function createStallWatch(
  { clock, log: root, timers }: Pick<Env, 'clock' | 'log' | 'timers'>,
  cpuWaitMs: () => number | undefined = () => undefined,
  loopIdleMs: () => number | undefined = () => undefined,
) {
  const log = root.scope('core.timer')
  let idleMs = loopIdleMs()
  let lookedMs = clock.monotonic()
  let usualMs = 0
  const tickMs = idleMs === undefined ? TICK_MS : LONG_TICK_MS
  const delaysKept = DELAYS_KEPT_MS / tickMs
  const delays = new Float64Array(delaysKept)
  const stalls: Stall[] = []
  let ticks = 0
  let dueMs = clock.monotonic() + tickMs
  let waitedMs = cpuWaitMs()

  /** How long the loop was busier than usual before a timer that came late. */
  function busyBefore(now: number, lateMs: number): number {
    const idleBeforeMs = idleMs
    idleMs = loopIdleMs()
    const passedMs = now - lookedMs
    lookedMs = now
    if (idleMs === undefined || idleBeforeMs === undefined) return 0
    const busyMs = Math.max(0, passedMs - (idleMs - idleBeforeMs) - lateMs)
    if (lateMs >= STOOD_STILL_MS) return Math.max(0, busyMs - usualMs)
    usualMs += USUAL_GAIN * (busyMs - usualMs)
    return 0
  }

  const stop = timers.every(tickMs, () => {
    const now = clock.monotonic()
    // Shared wake-ups come when they suit all callbacks: that is not late.
    const lateMs = timers.wakeUpLateMs ?? Math.max(0, now - dueMs)
    const ms = lateMs + busyBefore(now, lateMs)
    // What was missed is not made up for: the next tick is due one tick from now.
    dueMs = now + tickMs
    const waitedBeforeMs = waitedMs
    if (ms > LATE_MS || ticks % TICKS_PER_READING === 0) waitedMs = cpuWaitMs()
    delays[ticks % delaysKept] = lateMs
    ticks++
    if (log.debugOn && (ms > LATE_MS || ticks % TICKS_PER_LINE === 1))
      log.debug(`timer fired late_ms=${Math.round(ms)} interval_ms=${tickMs}`)
    if (ms < STALL_NOTED_MS) return
    const waited =
      waitedMs === undefined || waitedBeforeMs === undefined
        ? undefined
        : Math.min(ms, waitedMs - waitedBeforeMs)
    const cause = waited === undefined ? '' : `; it waited ${Math.round(waited)} ms for a processor`
    log.warn(
      `timers ran ${Math.round(ms)} ms late: the event loop stood still, and with it everything this node does${cause}`,
    )
    stalls.push({ at: clock.wall(), ms, ...(waited !== undefined && { cpu_wait_ms: waited }) })
    if (stalls.length > STALLS_KEPT) stalls.shift()
  })

  return {
    /** Of the last minute; null before the first tick. */
    delays(): { readonly p99_ms: number | null; readonly max_ms: number | null } {
      const known = delays.slice(0, Math.min(ticks, delaysKept)).sort()
      if (known.length === 0) return { p99_ms: null, max_ms: null }
      return {
        p99_ms: known[Math.ceil(known.length * 0.99) - 1] as number,
        max_ms: known[known.length - 1] as number,
      }
    },
    /** The last ones, oldest first. */
    stalls: (): readonly Stall[] => [...stalls],
    stop,
  }
}
