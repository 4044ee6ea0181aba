/**
 * Finds the line of the application that has made a slow or failed request. A stack trace costs
 * more than a fast query, so it is taken only a bounded number of times a second:
 *
 * - When the promise of such a request settles. V8 then lists the functions that await it, even
 *   through the thenables of an ORM (https://v8.dev/docs/stack-trace-api#async-stack-traces).
 * - When a request begins, for clients whose promise cannot be observed and for requests that
 *   hang. The outcome is unknown then, so this is a sample, with a larger share for the requests
 *   that have recently gone wrong.
 *
 * Many healthy requests take 10 ms or more, so only those that are slow for their kind count as
 * having gone wrong.
 */
import { type Cancel, type Env, TokenBucket, withStackDepth } from '../../core/base/index.ts'
import { EXAMPLE_MS_MIN, isSlow, SLOW_CALL_MS } from '../../core/telemetry/index.ts'
import { callingLine } from '../../core/wire/index.ts'
import type { RequestStep } from './request-step.ts'

const SAMPLE_RATE = { ratePerSecond: 2, burst: 100 }
const NOTABLE_RATE = { ratePerSecond: 50, burst: 100 }
/** An ORM and its driver may put dozens of frames above those of the application. */
const FRAMES_MAX = 50
/** A request gets its line after this time, because its work may end before it does. */
const LONG_MS = 100
/** After a request has gone wrong, this many later ones of its kind get their stack. */
const WANTED_PER_REQUEST = 10
const KINDS_MAX = 1_000
/** The usual duration of a kind of request follows a lasting change within about this time. */
const USUAL_WINDOW_MS = 3_600_000

/** What is known about the requests of one caller that have the same summary. */
interface RequestKind {
  /** The logarithm of the usual duration, which a few slow requests hardly move. */
  logMs: number
  count: number
  endedMs: number
  /** How many more requests should get their stack when they begin. */
  wanted: number
}

interface CapturedStack {
  readonly stack?: unknown
}

/** The budgets of one node. */
export class CallingLines {
  readonly env: Env
  readonly #sample: TokenBucket
  readonly #ofWanted: TokenBucket
  /** A flood of requests that are a little slow must not use the budget of the worse ones. */
  readonly #ofSlow: TokenBucket
  readonly #ofSevere: TokenBucket
  /** By the label of the caller, and then by summary. */
  readonly #kinds = new Map<string | undefined, Map<string, RequestKind>>()
  #kindCount = 0

  constructor(env: Env) {
    this.env = env
    this.#sample = new TokenBucket(env.clock, SAMPLE_RATE)
    this.#ofWanted = new TokenBucket(env.clock, NOTABLE_RATE)
    this.#ofSlow = new TokenBucket(env.clock, SAMPLE_RATE)
    this.#ofSevere = new TokenBucket(env.clock, NOTABLE_RATE)
  }

  takesAtStart(caller: string | undefined, kind: string): boolean {
    const known = this.#kindOf(caller, kind)
    if (known.wanted === 0 || !this.#ofWanted.tryTake()) return this.#sample.tryTake()
    known.wanted--
    return true
  }

  takesAtEnd(isSevere: boolean): boolean {
    return (isSevere ? this.#ofSevere : this.#ofSlow).tryTake()
  }

  isFirst(caller: string | undefined, kind: string): boolean {
    return this.#kindOf(caller, kind).count === 1
  }

  /** Notes the duration of a request that has succeeded, and returns whether it was unusual. */
  isUnusual(caller: string | undefined, kind: string, ms: number): boolean {
    const known = this.#kindOf(caller, kind)
    const usualMs = known.count === 0 ? undefined : Math.exp(known.logMs)
    const nowMs = this.env.clock.monotonic()
    const weight = Math.max(1 / ++known.count, (nowMs - known.endedMs) / USUAL_WINDOW_MS)
    known.logMs += Math.min(1, weight) * (Math.log(Math.max(1, ms)) - known.logMs)
    known.endedMs = nowMs
    return ms >= SLOW_CALL_MS || isSlow(ms, usualMs)
  }

  want(caller: string | undefined, kind: string): void {
    this.#kindOf(caller, kind).wanted = WANTED_PER_REQUEST
  }

  #kindOf(caller: string | undefined, kind: string): RequestKind {
    const known = this.#kinds.get(caller)?.get(kind)
    if (known !== undefined) return known
    if (++this.#kindCount > KINDS_MAX) {
      this.#kinds.clear()
      this.#kindCount = 1
    }
    const fresh = { logMs: 0, count: 0, endedMs: 0, wanted: 0 }
    this.#kinds.set(caller, (this.#kinds.get(caller) ?? new Map()).set(kind, fresh))
    return fresh
  }
}

/** One use of a client by the application. It may be a wait for a pool, and then a query. */
export class CallOrigin {
  readonly #lines: CallingLines
  readonly #caller: string | undefined
  /**
   * That of the first request. Later ones begin on the driver's stack, or on that of other work.
   */
  #kind: string | undefined
  /** The kind of the present request, so that a query is not compared with a wait for its pool. */
  #latestKind = ''
  #stack: CapturedStack | undefined
  #line: string | undefined
  #cancelTimer: Cancel | undefined
  /** The slow or failed steps that have ended without a line. */
  #lacking: RequestStep[] | undefined
  #isSevere = false
  /**
   * The first request of a kind has no usual duration, so a flood must not use its budget either.
   */
  #isFirst = false
  #isAwaited = false

  constructor(lines: CallingLines, caller: string | undefined) {
    this.#lines = lines
    this.#caller = caller
  }

  /**
   * Call this on the application's stack if the client will send the request from its own queue.
   */
  requested(kind: string): void {
    if (this.#kind === undefined && this.#lines.takesAtStart(this.#caller, kind))
      this.#stack = captureStack()
    this.#kind ??= kind
  }

  /** @param isOnStack Whether the code that makes the request is running now. */
  began(step: RequestStep, kind: string, isOnStack: boolean): void {
    if (isOnStack) this.requested(kind)
    this.#latestKind = kind
    this.#kind ??= kind
    if (this.#stack === undefined && this.#line === undefined) return
    this.#cancelTimer?.()
    this.#cancelTimer = this.#lines.env.timers.after(LONG_MS, () => step.setLine(this.#known()))
  }

  ended(step: RequestStep | undefined, isFailed: boolean): void {
    if (step === undefined) return
    this.#cancelTimer?.()
    const { ms } = step
    const isSevere = isFailed || this.#lines.isUnusual(this.#caller, this.#latestKind, ms)
    if (!isSevere && ms < EXAMPLE_MS_MIN) return
    this.#isSevere ||= isSevere
    this.#isFirst ||= this.#lines.isFirst(this.#caller, this.#latestKind)
    const line = this.#known()
    if (!this.#isAwaited) this.#want()
    if (line !== undefined || !this.#isAwaited) return step.setLine(line)
    this.#lacking ??= []
    this.#lacking.push(step)
  }

  /** Says that {@link settled} will be called. */
  expectPromise(): void {
    this.#isAwaited = true
  }

  /** Call this from a handler of the promise that the application awaits. */
  settled(): void {
    if (this.reserveStack()) this.useStack()
  }

  /** Returns whether a step lacks its line, and the budget allows a call of {@link useStack}. */
  reserveStack(): boolean {
    if (this.#lacking === undefined) return false
    if (this.#lines.takesAtEnd(this.#isSevere || this.#isFirst)) return true
    this.#lacking = undefined
    return false
  }

  /** @param given The stack to read instead of the present one. Its first line is ignored. */
  useStack(given?: CapturedStack): void {
    const steps = this.#lacking
    if (steps === undefined) return
    this.#lacking = undefined
    const line = lineIn(given ?? captureStack())
    if (line === undefined) this.#want()
    for (const step of steps) step.setLine(line)
  }

  #want(): void {
    if (this.#isSevere) this.#lines.want(this.#caller, this.#kind ?? '')
  }

  #known(): string | undefined {
    if (this.#stack !== undefined) this.#line = lineIn(this.#stack)
    this.#stack = undefined
    return this.#line
  }
}

/** V8 formats the frames only when they are read. */
function captureStack(): CapturedStack {
  const captured = {}
  try {
    withStackDepth(FRAMES_MAX, () => Error.captureStackTrace(captured, captureStack))
  } catch {
    // Some runtimes call the application's `prepareStackTrace` at once.
  }
  return captured
}

function lineIn(captured: CapturedStack): string | undefined {
  try {
    const { stack } = captured
    return typeof stack === 'string' ? callingLine(stack.split('\n').slice(1)) : undefined
  } catch {
    // The application's `prepareStackTrace` has thrown.
    return undefined
  }
}
