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
  readonly startedMs: number
  readonly calls: number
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
  readonly #counts = new WeakMap<CountedFunction, Count>()
  readonly #hangs = new Map<CountedFunction, Hang>()

  constructor(clock: Pick<Clock, 'monotonic' | 'wall'>) {
    this.#clock = clock
  }

  /** Records a successful call that took a second or longer. */
  took(fun: string, ms: number): void {
    // A call that hung and eventually completed says nothing about the usual duration.
    const startedMs = this.#clock.monotonic() - ms
    for (const [{ name }, { overMs = Number.POSITIVE_INFINITY }] of this.#hangs)
      if (name === fun && startedMs < overMs) return
    const longestMs = Math.max(ms, this.#longestMs.get(fun) ?? 0)
    this.#longestMs.delete(fun)
    this.#longestMs.set(copiedText(fun, TEXT_MAX), longestMs)
    if (this.#longestMs.size > FUNCTIONS_MAX)
      this.#longestMs.delete(this.#longestMs.keys().next().value as string)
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
    for (const fn of functions) {
      const startsMs = (calls.get(fn) ?? []).map(({ startedMs }) => startedMs)
      const quietMs = this.#quietMs(fn, nowMs)
      if (this.#isHanging(fn, startsMs, quietMs, nowMs)) this.#noteHang(fn, startsMs, usualMsOf)
      else this.#noteEnds(fn, startsMs, nowMs)
    }
    const known = new Set<CountedFunction>(functions)
    for (const fn of this.#hangs.keys()) if (!known.has(fn)) this.#hangs.delete(fn)
    const now = this.#clock.wall()
    const wallOf = (ms: number): number => now - (nowMs - ms) / 1000
    return [...this.#hangs]
      .filter(([, { isNow, overMs }]) => isNow || overMs !== undefined)
      .map(([{ name }, { calls: count, leftMs, overMs, startedMs, usualMs }]) => ({
        name,
        calls: count,
        since: wallOf(startedMs),
        usual_ms: usualMs,
        ...(overMs !== undefined && { over_until: wallOf(leftMs) }),
      }))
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
    const longestMs = this.#longestMs.get(name) ?? 0
    const limitMs = Math.max(HANGING_SECONDS * 1000, HANGING_LONGER_TIMES * longestMs)
    const openMs = startsMs.map((startMs) => nowMs - startMs)
    return (
      openMs.some((ms) => ms >= limitMs) &&
      openMs.filter((ms) => ms > this.#slowestKnownMs(name)).length >= ASKED_TIMES
    )
  }

  /** Returns an upper bound for the duration of the function's successful calls so far. */
  #slowestKnownMs(name: string): number {
    return Math.max(QUICK_MS, this.#longestMs.get(name) ?? 0)
  }

  #noteHang(
    fn: CountedFunction,
    startsMs: readonly number[],
    usualMsOf: (fun: string) => number | null,
  ): void {
    const { ended, name } = fn
    const known = this.#hangs.get(fn)
    // Keep the first value, because timed-out calls soon distort the usual duration.
    const usualMs = known?.usualMs ?? usualMsOf(name) ?? this.#longestMs.get(name) ?? QUICK_MS
    this.#hangs.set(fn, {
      isNow: true,
      usualMs,
      startedMs: Math.min(...startsMs),
      calls: startsMs.length,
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
      if (fn.ended - hang.ended >= WORKING_CALLS && !isAnyStuck) hang.overMs = nowMs
      // No calls are left. From here on, the recorded timeouts describe the fault.
      else if (startsMs.length === 0) this.#hangs.delete(fn)
    }
    const { overMs } = hang
    if (overMs === undefined) return
    if (startsMs.some((startMs) => startMs < overMs)) hang.leftMs = nowMs + PROPAGATION_MS
    if (nowMs - overMs > RECENT_SECONDS * 1000) this.#hangs.delete(fn)
  }
}
