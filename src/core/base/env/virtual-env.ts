/**
 * An {@link Env} with virtual time, which passes only when a test or a simulation advances it.
 *
 *     const env = createVirtualEnv({ seed: 7 })
 *     env.timers.after(30_000, () => expire())
 *     await env.advance(30_000)
 *     // expire() has run, and so have the continuations of every promise that it settled
 *
 * Due timers run one at a time, ordered by due time and then by creation. After each timer, all
 * promise continuations run before the next timer does, so the behaviour of the code depends only
 * on the seed.
 */
import { heapPop, heapPush } from '../collections/binary-heap.ts'
import type { Cancel, Clock, Env, LogScope, Timers } from '../env.ts'
import { createSeededRandom } from '../random.ts'
import { macroTurn } from '../real-env.ts'
import { silentLog } from './silent-log.ts'

export interface VirtualTimeOptions {
  /** The wall-clock time at the start, in Unix seconds. The default is 1 700 000 000. */
  readonly startWall?: number
  /**
   * Runs a timer's callback, passed as `step`. It returns true if the callback left no promise
   * continuations pending, so that the next timer can run without waiting for them. By default the
   * clock always waits.
   */
  readonly ranDry?: (step: () => void) => boolean
}

/** How many timers may run in a row without a turn of the real event loop. */
const DRY_STEPS_MAX = 1_000

/**
 * A virtual clock and its timers. Several Envs, such as the nodes of a simulation, may share one.
 */
export interface VirtualTime {
  readonly clock: Clock
  readonly timers: Timers
  /**
   * The number of timers that have neither fired nor been cancelled. A periodic timer counts as
   * one.
   */
  readonly pendingTimers: number
  /**
   * Advances time by `ms` milliseconds. If callbacks throw, it rejects with the first error after
   * all due timers have run.
   */
  advance(ms: number): Promise<void>
  /**
   * Advances time one timer at a time until `condition` is true. Resolves with whether that
   * happened within `limitMs` milliseconds. The condition is checked before the first timer and
   * after every timer.
   */
  runUntil(condition: () => boolean, limitMs: number): Promise<boolean>
  /**
   * Steps the wall clock by `seconds`, which may be negative, as an operator or NTP would.
   * Monotonic time and timers are not affected.
   */
  shiftWall(seconds: number): void
}

export interface VirtualEnvOptions extends VirtualTimeOptions {
  /**
   * The seed that determines every random decision. Different string seeds give independent
   * streams.
   */
  readonly seed: number | string
  /** The log to write to. The default is {@link silentLog}. */
  readonly log?: LogScope
}

export interface VirtualEnv extends Env, VirtualTime {}

/** Creates an Env with virtual time, in which `seed` determines all randomness. */
export function createVirtualEnv(options: VirtualEnvOptions): VirtualEnv {
  const time = createVirtualTime(options)
  const random = createSeededRandom(options.seed, () => time.clock.wall() * 1000)
  return {
    clock: time.clock,
    timers: time.timers,
    random,
    log: options.log ?? silentLog,
    get pendingTimers() {
      return time.pendingTimers
    },
    advance: time.advance,
    runUntil: time.runUntil,
    shiftWall: time.shiftWall,
  }
}

interface Timer {
  dueMs: number
  order: number
  /**
   * The callback, or undefined once the timer has fired or been cancelled. Cancelled timers are
   * removed from the heap lazily.
   */
  fn: (() => void) | undefined
  /** The period of `every`; 0 for `after`. */
  readonly everyMs: number
}

/** Creates a virtual clock with no timers, starting at monotonic time 0. */
export function createVirtualTime(options: VirtualTimeOptions = {}): VirtualTime {
  let startWall = options.startWall ?? 1_700_000_000
  let nowMs = 0
  let order = 0
  let pending = 0
  let running = false
  let drySteps = 0
  const { ranDry = neverDry } = options
  const heap: Timer[] = []

  const schedule = (ms: number, everyMs: number, fn: () => void): Cancel => {
    const timer: Timer = { dueMs: nowMs + Math.max(0, ms), order: order++, fn, everyMs }
    heapPush(heap, timer, runsBefore)
    pending++
    return () => {
      if (timer.fn === undefined) return
      timer.fn = undefined
      pending--
    }
  }

  const nextTimer = (): Timer | undefined => {
    while (heap.length > 0 && heap[0]?.fn === undefined) heapPop(heap, runsBefore)
    return heap[0]
  }

  /**
   * Runs the earliest timer that is due by `limitMs`, if there is one. Returns `left` if the
   * timer's promise continuations may still have to run.
   */
  const step = (limitMs: number, errors: unknown[]): 'none' | 'done' | 'left' => {
    const timer = nextTimer()
    if (timer?.fn === undefined || timer.dueMs > limitMs) return 'none'
    const fn = timer.fn
    heapPop(heap, runsBefore)
    nowMs = Math.max(nowMs, timer.dueMs)
    if (timer.everyMs > 0) {
      timer.dueMs += timer.everyMs
      timer.order = order++
      heapPush(heap, timer, runsBefore)
    } else {
      timer.fn = undefined
      pending--
    }
    const isDry = ranDry(() => {
      try {
        fn()
      } catch (error) {
        errors.push(error)
      }
    })
    if (isDry && ++drySteps < DRY_STEPS_MAX) return 'done'
    drySteps = 0
    return 'left'
  }

  const run = async (limitMs: number, done: () => boolean): Promise<boolean> => {
    if (running)
      throw new Error('Virtual time is already being advanced; a callback must not advance it')
    running = true
    const errors: unknown[] = []
    try {
      // First run any promise continuations that the caller has left pending, because they may set
      // timers.
      await macroTurn()
      let reached = done()
      while (!reached) {
        const outcome = step(limitMs, errors)
        if (outcome === 'none') break
        if (outcome === 'left') await macroTurn()
        reached = done()
      }
      if (!reached) {
        nowMs = Math.max(nowMs, limitMs)
        reached = done()
      }
      if (errors.length > 0) throw errors[0]
      return reached
    } finally {
      running = false
    }
  }

  return {
    clock: { wall: () => startWall + nowMs / 1000, monotonic: () => nowMs },
    timers: {
      after: (ms, fn) => schedule(ms, 0, fn),
      every: (ms, fn) => schedule(Math.max(1, ms), Math.max(1, ms), fn),
    },
    get pendingTimers() {
      return pending
    },
    advance: async (ms) => {
      await run(nowMs + ms, () => false)
    },
    runUntil: (condition, limitMs) => run(nowMs + limitMs, condition),
    shiftWall: (seconds) => {
      startWall += seconds
    },
  }
}

function neverDry(step: () => void): boolean {
  step()
  return false
}

const runsBefore = (a: Timer, b: Timer): boolean =>
  a.dueMs < b.dueMs || (a.dueMs === b.dueMs && a.order < b.order)
