/**
 * Functions of a node whose calls have stopped ending. Their callers give up after half a minute;
 * that calls are open for much longer than any before, and none ends, shows earlier. Calls that are
 * quick cost nothing here: open ones are looked at every few seconds.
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

/** A function, with the number of its calls that have ended. */
export interface CountedFunction {
  readonly name: string
  readonly ended: number
}

export interface OpenCallOf<Fn extends CountedFunction> {
  readonly fn: Fn
  /** Monotonic ms. */
  readonly startedMs: number
}

/** When the number of ended calls last changed, as far as it was looked at. */
interface Count {
  ended: number
  changedMs: number
}

interface Hang {
  /** False: some calls end again, and it is not clear yet whether all do. */
  isNow: boolean
  readonly usualMs: number
  readonly startedMs: number
  readonly calls: number
  /** Calls that had ended when it was last seen to hang. */
  readonly ended: number
  /** When all calls were seen to end again. */
  overMs: number | undefined
  /** Until when calls from before that may time out. */
  leftMs: number
}

/** No quick call takes longer: slower ones are reported here. */
const QUICK_MS = 1_000
/**
 * Of two looks, the first sees that a call has ended since the last, and the second that none has.
 */
const QUIET_MS = 4_000
/** Other nodes hear of changed times after so long at the latest. */
const HEARD_MS = 30_000
const FUNCTIONS_MAX = 1_000
const TEXT_MAX = 300

export class HangWatch {
  readonly #clock: Pick<Clock, 'monotonic' | 'wall'>
  /**
   * How long the longest call took that went well, by function; only of those that were ever slow.
   */
  readonly #longestMs = new Map<string, number>()
  readonly #counts = new WeakMap<CountedFunction, Count>()
  readonly #hangs = new Map<CountedFunction, Hang>()

  constructor(clock: Pick<Clock, 'monotonic' | 'wall'>) {
    this.#clock = clock
  }

  /** A call went well, and took a second or longer. */
  took(fun: string, ms: number): void {
    // What hung, and ended after all, says nothing about how long a call usually takes.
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
   * Those that hang, and those that did lately.
   * @param functions all of the node
   * @param usualMsOf how long nearly all calls of a function take; null: not known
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

  /** For how long none of its calls has ended. */
  #quietMs(fn: CountedFunction, nowMs: number): number {
    const { ended } = fn
    const count = this.#counts.get(fn)
    if (count?.ended === ended) return nowMs - count.changedMs
    this.#counts.set(fn, { ended, changedMs: nowMs })
    return 0
  }

  /** Not one that is new, and not one that always takes its time. */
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

  /** No call that went well is known to have taken longer. */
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
    // Once calls time out, they count among those that usual figures are made of.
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

  /** A function that hung works again once calls end, and none of the last few seconds is stuck. */
  #noteEnds(fn: CountedFunction, startsMs: readonly number[], nowMs: number): void {
    const hang = this.#hangs.get(fn)
    if (hang === undefined) return
    hang.isNow = false
    if (hang.overMs === undefined) {
      const isAnyStuck = startsMs
        .map((startMs) => nowMs - startMs)
        .some((ms) => ms > this.#slowestKnownMs(fn.name) && ms < WORKING_SECONDS * 1000)
      if (fn.ended - hang.ended >= WORKING_CALLS && !isAnyStuck) hang.overMs = nowMs
      // Nobody calls it any more: what timed out says the rest.
      else if (startsMs.length === 0) this.#hangs.delete(fn)
    }
    const { overMs } = hang
    if (overMs === undefined) return
    if (startsMs.some((startMs) => startMs < overMs)) hang.leftMs = nowMs + HEARD_MS
    if (nowMs - overMs > RECENT_SECONDS * 1000) this.#hangs.delete(fn)
  }
}
