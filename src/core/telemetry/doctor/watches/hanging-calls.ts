/**
 * Detects functions whose calls no longer complete. Callers time out after half a minute, but a
 * hang is visible earlier: calls run much longer than ever before and none completes. Fast calls
 * add no overhead, because running calls are only inspected every few seconds.
 */
import { type Clock, copiedText } from '../../../base/index.ts'
import type { HangingFacts } from '../facts/node-facts.ts'
import {
  ASKED_TIMES,
  HANGING_KNOWN_CALLS,
  HANGING_LONGER_TIMES,
  HANGING_SECONDS,
  RECENT_SECONDS,
  WORKING_CALLS,
  WORKING_SECONDS,
} from '../thresholds.ts'
import { type HangPeriod, HangSeries } from './hang-series.ts'
import { SlowCalls } from './slow-calls.ts'

/** A function with the number of its completed calls. */
export interface CountedFunction {
  readonly name: string
  readonly ended: number
}

export interface OpenCallOf<Fn extends CountedFunction> {
  readonly fn: Fn
  /** The start time, on the monotonic clock. */
  readonly startedMs: number
}

/** The number of completed calls, and when a check last saw it change. */
interface Count {
  ended: number
  changedMs: number
}

interface Hang {
  /**
   * Whether the function is hanging now. It is false once some calls complete again, even if full
   * recovery is not yet certain.
   */
  isNow: boolean
  readonly usualMs: number
  readonly series: HangSeries
  /** The number of completed calls when the function was last seen hanging. */
  readonly ended: number
  /** When the function was seen to have fully recovered. */
  overMs: number | undefined
  /** Calls that started before the recovery may time out until this time. */
  leftMs: number
}

/** The longest duration of a fast call. Only slower calls are reported to `took`. */
const QUICK_MS = 1_000
/**
 * How long no call may complete before a function counts as hanging. This takes two checks: one
 * that sees the last completion, and one that sees none.
 */
const QUIET_MS = 4_000
/** Maximum time until other nodes learn of changed timestamps. */
const PROPAGATION_MS = 30_000
const FUNCTIONS_MAX = 1_000
const TEXT_MAX = 300

export class HangWatch {
  readonly #clock: Pick<Clock, 'monotonic' | 'wall'>
  /** The duration of the slowest successful call, for each function that has had a slow call. */
  readonly #longestMs = new Map<string, number>()
  /** The next check decides whether these calls show a usual duration or a hang. */
  readonly #slowCalls = new Map<string, SlowCalls>()
  readonly #counts = new WeakMap<CountedFunction, Count>()
  readonly #hangs = new Map<CountedFunction, Hang>()

  constructor(clock: Pick<Clock, 'monotonic' | 'wall'>) {
    this.#clock = clock
  }

  /** Records a successful call that took a second or longer. */
  took(fun: string, ms: number): void {
    const nowMs = this.#clock.monotonic()
    const startedMs = nowMs - ms
    for (const [{ name }, { series }] of this.#hangs) {
      if (name !== fun || !series.covers(startedMs)) continue
      series.release(nowMs)
      return
    }
    if (!this.#slowCalls.has(fun) && this.#slowCalls.size < FUNCTIONS_MAX)
      this.#slowCalls.set(copiedText(fun, TEXT_MAX), new SlowCalls())
    this.#slowCalls.get(fun)?.add(startedMs, nowMs)
  }

  /**
   * Returns the functions that are hanging or hung recently.
   * @param functions All functions of the node.
   * @param usualMsOf Returns the time within which nearly all calls of a function complete, or null
   *   if unknown.
   */
  look<Fn extends CountedFunction>(
    functions: readonly Fn[],
    open: readonly OpenCallOf<Fn>[],
    usualMsOf: (fun: string) => number | null,
  ): HangingFacts[] {
    const nowMs = this.#clock.monotonic()
    const calls = Map.groupBy(open, ({ fn }) => fn)
    this.#judgeSlowCalls(functions)
    for (const fn of functions) {
      const startsMs = (calls.get(fn) ?? []).map(({ startedMs }) => startedMs)
      const quietMs = this.#quietMs(fn, nowMs)
      if (this.#isHanging(fn, startsMs, quietMs, nowMs)) {
        const period = { startedMs: Math.min(...startsMs), untilMs: nowMs, calls: startsMs.length }
        this.#noteHang(fn, period, usualMsOf)
      } else this.#noteEnds(fn, startsMs, nowMs)
    }
    const known = new Set<CountedFunction>(functions)
    for (const fn of this.#hangs.keys()) if (!known.has(fn)) this.#hangs.delete(fn)
    const now = this.#clock.wall()
    const wallOf = (ms: number): number => now - (nowMs - ms) / 1000
    return [...this.#hangs].flatMap(([{ name }, { isNow, leftMs, overMs, series, usualMs }]) => {
      const recurrence = overMs === undefined ? series.recurrence(nowMs) : undefined
      if (!isNow && overMs === undefined && recurrence === undefined) return []
      return {
        name,
        calls: series.latest.calls,
        since: wallOf(series.latest.startedMs),
        usual_ms: usualMs,
        ...(overMs !== undefined && { over_until: wallOf(leftMs) }),
        ...(recurrence && {
          recurring: { ...recurrence, is_now: isNow, since: wallOf(series.startedMs) },
        }),
      }
    })
  }

  /**
   * A hang of a few seconds can pass between two checks. Its calls must not count as the usual
   * duration, or no later hang would be noticed. Such a hang continues a series but begins none,
   * because only a check can tell that no fast call has ended meanwhile.
   */
  #judgeSlowCalls(functions: readonly CountedFunction[]): void {
    const hung = new Set<string>()
    for (const fn of functions) {
      const slow = this.#slowCalls.get(fn.name)
      if (slow === undefined) continue
      const { count: calls, firstEndMs: untilMs, firstStartMs: startedMs } = slow
      const hang = this.#hangs.get(fn)
      const isKnown = (this.#counts.get(fn)?.ended ?? 0) >= HANGING_KNOWN_CALLS
      const wasHang = isKnown && slow.wereBlocked && slow.longestMs >= this.#limitMs(fn.name)
      const isBeforeRecovery = hang !== undefined && startedMs < (hang.overMs ?? untilMs)
      if (wasHang || isBeforeRecovery) hung.add(fn.name)
      if (!wasHang || hang === undefined) continue
      const series = hang.series.add({ startedMs, untilMs, calls })
      series.resume(untilMs)
      if (series === hang.series) hang.overMs = undefined
    }
    for (const [name, { longestMs }] of this.#slowCalls)
      if (!hung.has(name)) this.#learn(name, longestMs)
    this.#slowCalls.clear()
  }

  #learn(name: string, ms: number): void {
    const longestMs = Math.max(ms, this.#longestMs.get(name) ?? 0)
    this.#longestMs.delete(name)
    this.#longestMs.set(name, longestMs)
    if (this.#longestMs.size > FUNCTIONS_MAX)
      this.#longestMs.delete(this.#longestMs.keys().next().value as string)
  }

  /** Returns the time since a call of the function last completed. */
  #quietMs(fn: CountedFunction, nowMs: number): number {
    const { ended } = fn
    const count = this.#counts.get(fn)
    if (count?.ended === ended) return nowMs - count.changedMs
    this.#counts.set(fn, { ended, changedMs: nowMs })
    return 0
  }

  /**
   * Returns whether a function is hanging. New functions and functions that are always slow do not
   * qualify.
   */
  #isHanging(
    { ended, name }: CountedFunction,
    startsMs: readonly number[],
    quietMs: number,
    nowMs: number,
  ): boolean {
    if (ended < HANGING_KNOWN_CALLS || quietMs < QUIET_MS || startsMs.length < ASKED_TIMES)
      return false
    const limitMs = this.#limitMs(name)
    const openMs = startsMs.map((startMs) => nowMs - startMs)
    return (
      openMs.some((ms) => ms >= limitMs) &&
      openMs.filter((ms) => ms > this.#slowestKnownMs(name)).length >= ASKED_TIMES
    )
  }

  #limitMs(name: string): number {
    return Math.max(HANGING_SECONDS * 1000, HANGING_LONGER_TIMES * (this.#longestMs.get(name) ?? 0))
  }

  /** Returns an upper bound for the duration of the function's successful calls so far. */
  #slowestKnownMs(name: string): number {
    return Math.max(QUICK_MS, this.#longestMs.get(name) ?? 0)
  }

  #noteHang(
    fn: CountedFunction,
    period: HangPeriod,
    usualMsOf: (fun: string) => number | null,
  ): void {
    const { ended, name } = fn
    const known = this.#hangs.get(fn)
    // Keep the first value, because timed-out calls soon distort the usual duration.
    const usualMs = known?.usualMs ?? usualMsOf(name) ?? this.#longestMs.get(name) ?? QUICK_MS
    this.#hangs.set(fn, {
      isNow: true,
      // A hang that no check has seen may have distorted it already.
      usualMs: Math.min(usualMs, this.#slowestKnownMs(name)),
      series: known?.series.add(period) ?? new HangSeries(period),
      ended,
      overMs: undefined,
      leftMs: 0,
    })
  }

  /**
   * Checks a hung function for recovery: calls complete again, and no call from the last few
   * seconds is stuck.
   */
  #noteEnds(fn: CountedFunction, startsMs: readonly number[], nowMs: number): void {
    const hang = this.#hangs.get(fn)
    if (hang === undefined) return
    hang.isNow = false
    if (hang.overMs === undefined) {
      const isAnyStuck = startsMs
        .map((startMs) => nowMs - startMs)
        .some((ms) => ms > this.#slowestKnownMs(fn.name) && ms < WORKING_SECONDS * 1000)
      const isWorking = fn.ended - hang.ended >= WORKING_CALLS && !isAnyStuck
      if (isWorking) hang.series.resume(nowMs)
      if (hang.series.recurrence(nowMs) !== undefined) return
      if (isWorking) hang.overMs = nowMs
      // No calls are left. From here on, the recorded timeouts describe the fault.
      else if (startsMs.length === 0) this.#hangs.delete(fn)
    }
    const { overMs } = hang
    if (overMs === undefined) return
    if (startsMs.some((startMs) => startMs < overMs)) hang.leftMs = nowMs + PROPAGATION_MS
    if (nowMs - overMs > RECENT_SECONDS * 1000) this.#hangs.delete(fn)
  }
}
