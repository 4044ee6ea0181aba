/**
 * Detects a blocked event loop with a timer: if the timer fires late, nothing else could run in the
 * meantime either.
 *
 * This also works in virtual time, where a stalled node's timers are delayed. The timer sees only
 * the part of a stall after its due time, so a stall may be reported up to one tick too short. If
 * the loop's idle time is available, longer ticks suffice: unusual busy time before the timer was
 * due is added to the stall.
 *
 * A process that is starved of CPU stalls too. The host is then at fault, unless the process's own
 * threads have taken the processors. The CPU wait is counted since the last reading, so it may
 * include waits from up to two seconds of punctual ticks. A function that waits for a disk or a
 * lock uses no CPU either, but that does not count as CPU wait.
 */
import type { Env } from '../../../base/index.ts'
import { logOncePer } from '../../once-per.ts'
import type { Stall } from '../facts/node-facts.ts'

export type StallWatch = ReturnType<typeof createStallWatch>

/** Totals since the start of the thread that runs the event loop. */
export interface ThreadTimes {
  readonly ranMs: number
  /** How long it has waited for a processor, or undefined if that is unknown. */
  readonly waitedMs: number | undefined
  /** The processor time of the process's other threads. */
  readonly othersMs: number
}

/**
 * The tick interval. It is half of the shortest stall that counts as a fault, so such a stall is
 * recorded wherever it falls between ticks.
 */
const TICK_MS = 500
/** The tick interval when the loop's idle time is available. */
const LONG_TICK_MS = 1_000
const DELAYS_KEPT_MS = 60_000
/** Delays of at least this length are recorded as stalls. It equals the probe timeout. */
const STALL_NOTED_MS = 500
const STALLS_KEPT = 32
/** A busy host stalls again and again. Within this time, each size of stall is logged once. */
const WARNING_INTERVAL_MS = 600_000
/**
 * Reading the CPU wait costs more than the rest of a tick, so it is read only once per this many
 * ticks, and on every late tick.
 */
const TICKS_PER_READING = 4
/** The DEBUG log shows every late tick, and one in this many of the others. */
const TICKS_PER_LINE = 10
/** A tick that is later than this indicates a busy host. */
const LATE_MS = 5
/**
 * A timer that is this late indicates a stalled loop. Shorter delays may result from many short
 * callbacks.
 */
const STALLED_MS = 50
/** The weight of one tick in the moving average of the loop's busy time. */
const USUAL_GAIN = 0.1

/**
 * @param thread Returns the times of the thread, or only its wait for a CPU, as far as known.
 * @param loopIdleMs Returns the total idle time of the event loop, or undefined if unknown.
 * @param hasServed Returns whether the node has served any work of the application.
 */
export function createStallWatch(
  { clock, log: root, timers }: Pick<Env, 'clock' | 'log' | 'timers'>,
  thread: () => ThreadTimes | number | undefined = () => undefined,
  loopIdleMs: () => number | undefined = () => undefined,
  hasServed: () => boolean = () => true,
) {
  const log = root.scope('core.timer')
  const warnings = logOncePer({ clock, intervalMs: WARNING_INTERVAL_MS })
  let idleMs = loopIdleMs()
  let lookedMs = clock.monotonic()
  let usualMs = 0
  const tickMs = idleMs === undefined ? TICK_MS : LONG_TICK_MS
  const delaysKept = DELAYS_KEPT_MS / tickMs
  const delays = new Float64Array(delaysKept)
  const stalls: Stall[] = []
  let ticks = 0
  let dueMs = clock.monotonic() + tickMs
  const readTimes = (): ThreadTimes | undefined => {
    const read = thread()
    return typeof read === 'number' ? { ranMs: 0, waitedMs: read, othersMs: 0 } : read
  }
  let times = readTimes()

  /** Returns how much longer than usual the loop was busy before a late timer was due. */
  function busyBefore(now: number, lateMs: number): number {
    const idleBeforeMs = idleMs
    idleMs = loopIdleMs()
    const passedMs = now - lookedMs
    lookedMs = now
    if (idleMs === undefined || idleBeforeMs === undefined) return 0
    const busyMs = Math.max(0, passedMs - (idleMs - idleBeforeMs) - lateMs)
    if (lateMs >= STALLED_MS) return Math.max(0, busyMs - usualMs)
    usualMs += USUAL_GAIN * (busyMs - usualMs)
    return 0
  }

  const stop = timers.every(tickMs, () => {
    const now = clock.monotonic()
    // Coalesced timers fire at a time that suits all their callbacks, which does not count as
    // lateness.
    const lateMs = timers.wakeUpLateMs ?? Math.max(0, now - dueMs)
    const ms = lateMs + busyBefore(now, lateMs)
    // Missed ticks are not made up: the next tick is due one interval from now.
    dueMs = now + tickMs
    const timesBefore = times
    if (ms > LATE_MS || ticks % TICKS_PER_READING === 0) times = readTimes()
    delays[ticks % delaysKept] = lateMs
    ticks++
    if (log.debugOn && (ms > LATE_MS || ticks % TICKS_PER_LINE === 1))
      log.debug(`timer fired late_ms=${Math.round(ms)} interval_ms=${tickMs}`)
    if (ms < STALL_NOTED_MS) return
    const use = useDuring(ms, timesBefore, times)
    const waited = use.cpu_wait_ms
    const cause = waited === undefined ? '' : `; it waited ${Math.round(waited)} ms for a processor`
    // A stall that is ten times as long is a different matter, and must not be hidden.
    warnings.log(`${Math.floor(Math.log10(ms / STALL_NOTED_MS))}`, (more) =>
      log.warn(
        `timers ran ${Math.round(ms)} ms late: the event loop was blocked, which delays all work of this node${cause}${more}. If this recurs, run mpreg doctor`,
      ),
    )
    const { isComputing, ...waits } = use
    const isBeforeWork = isComputing && !hasServed()
    stalls.push({ at: clock.wall(), ms, ...waits, ...(isBeforeWork && { is_before_work: true }) })
    if (stalls.length > STALLS_KEPT) stalls.shift()
  })

  return {
    /** Returns the timer delays of the last minute. The values are null before the first tick. */
    delays(): { readonly p99_ms: number | null; readonly max_ms: number | null } {
      const known = delays.slice(0, Math.min(ticks, delaysKept)).sort()
      if (known.length === 0) return { p99_ms: null, max_ms: null }
      return {
        p99_ms: known[Math.ceil(known.length * 0.99) - 1] as number,
        max_ms: known[known.length - 1] as number,
      }
    },
    /** Returns the most recent stalls, oldest first. */
    stalls: (): readonly Stall[] => [...stalls],
    stop,
  }
}

/**
 * Estimates how much of a thread's wait the other threads of its process have caused. A scheduler
 * divides the processors among containers or sessions first, so the thread could have had their
 * time. That is less certain if they got no more than it did, because all may have been starved.
 */
export function lostToOwnThreadsMs(before: ThreadTimes, after: ThreadTimes): number {
  const othersMs = Math.max(0, after.othersMs - before.othersMs)
  return othersMs && othersMs ** 2 / (othersMs + after.ranMs - before.ranMs)
}

/** Returns what the thread did between two readings, which enclose a stall of this length. */
function useDuring(
  ms: number,
  before: ThreadTimes | undefined,
  after: ThreadTimes | undefined,
): Pick<Stall, 'cpu_ms' | 'cpu_wait_ms' | 'own_threads_ms'> & { readonly isComputing: boolean } {
  if (before === undefined || after === undefined) return { isComputing: false }
  const waitedMs = Math.min(ms, (after.waitedMs ?? 0) - (before.waitedMs ?? 0))
  // Loading also waits for the disk, but a frozen process does not run at all.
  const isComputing = after.ranMs - before.ranMs + waitedMs >= ms / 4
  if (before.waitedMs === undefined || after.waitedMs === undefined) return { isComputing }
  const ownMs = Math.min(waitedMs, lostToOwnThreadsMs(before, after))
  const cpu_ms = after.ranMs - before.ranMs + Math.max(0, after.othersMs - before.othersMs)
  return {
    isComputing,
    cpu_ms,
    cpu_wait_ms: waitedMs,
    ...(ownMs >= 1 && { own_threads_ms: ownMs }),
  }
}
