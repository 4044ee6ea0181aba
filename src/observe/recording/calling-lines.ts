/**
 * Finds the line of the application that has made a slow or failed request. A stack trace costs
 * about as much as a fast query, so it is taken only a bounded number of times a second:
 *
 * - When the promise of such a request settles. V8 then lists the functions that await it, even
 *   through the thenables of an ORM (https://v8.dev/docs/stack-trace-api#async-stack-traces).
 * - When a request begins, for clients whose promise cannot be observed and for requests that
 *   hang. The outcome is unknown then, so this is a sample, with a larger share for the requests
 *   that have recently lacked their line.
 */
import { type Cancel, type Env, TokenBucket } from '../../core/base/index.ts'
import { EXAMPLE_MS_MIN } from '../../core/telemetry/index.ts'
import { callingLine } from '../../core/wire/index.ts'
import type { RequestStep } from './request-step.ts'

const SAMPLE_RATE = { ratePerSecond: 10, burst: 100 }
const NOTABLE_RATE = { ratePerSecond: 50, burst: 100 }
/** An ORM and its driver may put dozens of frames above those of the application. */
const FRAMES_MAX = 50
/** A request gets its line after this time, because its work may end before it does. */
const LONG_MS = 100
const WANTED_MS = 60_000
const WANTED_MAX = 1_000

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
  /** Until when stacks are wanted, by the label of the caller and the kind of its request. */
  readonly #wanted = new Map<string | undefined, Map<string, number>>()
  #wantedCount = 0

  constructor(env: Env) {
    this.env = env
    this.#sample = new TokenBucket(env.clock, SAMPLE_RATE)
    this.#ofWanted = new TokenBucket(env.clock, NOTABLE_RATE)
    this.#ofSlow = new TokenBucket(env.clock, NOTABLE_RATE)
    this.#ofSevere = new TokenBucket(env.clock, NOTABLE_RATE)
  }

  takesAtStart(caller: string | undefined, kind: string): boolean {
    const untilMs = this.#wanted.get(caller)?.get(kind)
    const isWanted = untilMs !== undefined && this.env.clock.monotonic() < untilMs
    return (isWanted && this.#ofWanted.tryTake()) || this.#sample.tryTake()
  }

  takesAtEnd(isSevere: boolean): boolean {
    return (isSevere ? this.#ofSevere : this.#ofSlow).tryTake()
  }

  want(caller: string | undefined, kind: string): void {
    if (!this.#wanted.get(caller)?.has(kind) && ++this.#wantedCount > WANTED_MAX) {
      this.#wanted.clear()
      this.#wantedCount = 1
    }
    const kinds = this.#wanted.get(caller) ?? new Map<string, number>()
    this.#wanted.set(caller, kinds.set(kind, this.env.clock.monotonic() + WANTED_MS))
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
  #stack: CapturedStack | undefined
  #line: string | undefined
  #cancelTimer: Cancel | undefined
  /** The slow or failed steps that have ended without a line. */
  #lacking: RequestStep[] | undefined
  #isSevere = false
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
    this.#kind ??= kind
    if (this.#stack === undefined && this.#line === undefined) return
    this.#cancelTimer?.()
    this.#cancelTimer = this.#lines.env.timers.after(LONG_MS, () => step.setLine(this.#known()))
  }

  ended(step: RequestStep | undefined, isFailed: boolean): void {
    if (step === undefined) return
    this.#cancelTimer?.()
    const { ms } = step
    if (!isFailed && ms < EXAMPLE_MS_MIN) return
    const line = this.#known()
    if (line !== undefined) return step.setLine(line)
    if (!this.#isAwaited) return this.#want()
    this.#isSevere ||= isFailed || ms >= LONG_MS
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
    if (this.#lines.takesAtEnd(this.#isSevere)) return true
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
    this.#lines.want(this.#caller, this.#kind ?? '')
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
  const limit = Error.stackTraceLimit
  // An assignment would throw if the application has frozen the built-in objects.
  Reflect.set(Error, 'stackTraceLimit', FRAMES_MAX)
  try {
    Error.captureStackTrace(captured)
  } catch {
    // Some runtimes call the application's `prepareStackTrace` at once.
  }
  Reflect.set(Error, 'stackTraceLimit', limit)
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
