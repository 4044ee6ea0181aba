/**
 * `Env` provides the clock, timers, randomness and the log to code that must not use those of the
 * platform directly.
 *
 * Every module that scripts/modules.ts marks as pure receives an `Env` and uses no other clock,
 * timers or randomness. Production code passes {@link createRealEnv}. A test or simulation passes a
 * virtual one, and the same code then runs in virtual time, with every decision determined by a
 * seed.
 */

/**
 * Wall time is for time stamps on the wire; monotonic time is for durations. They are never mixed.
 */
export interface Clock {
  /** Returns Unix time in seconds, as a float. Every timestamp on the wire uses this unit. */
  wall(): number
  /** Milliseconds since an arbitrary start; never goes backwards. */
  monotonic(): number
}

/** Stops a timer. Calling it again, or after the timer fired, does nothing. */
export type Cancel = () => void

export interface Timers {
  /** Runs `fn` once, `ms` milliseconds from now. */
  after(ms: number, fn: () => void): Cancel
  /**
   * Runs `fn` every `ms` milliseconds until cancelled, even if it throws. In production, callbacks
   * with a period of half a second or longer share their wake-ups, so a run may be up to a second
   * late. They make no spans, and if `fn` returns its promise, that holds until its work has ended.
   */
  every(ms: number, fn: () => void): Cancel
  /**
   * How late the most recent shared wake-up was, in ms. Absent if the implementation does not share
   * wake-ups.
   */
  readonly wakeUpLateMs?: number
  /** While a simulated process catches up after a stall, the time since that began. */
  readonly stalledMs?: number
  /**
   * Prevents an idle process from being woken at the time of a timer that has been cancelled. A
   * call costs as much as setting a timer. Absent if the implementation has no such wake-ups.
   */
  forgetCancelled?(): void
  /**
   * Resolves in the next turn of the event loop, without the millisecond that a real timer takes.
   * Absent in virtual time, where `after(0)` does the same.
   */
  nextTurn?(): Promise<void>
}

export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  next(): number
  /** Returns a uniformly distributed integer in [0, n). */
  int(n: number): number
  /** Returns one element, chosen uniformly. Returns `undefined` only for an empty list. */
  pick<T>(list: readonly T[]): T | undefined
  /**
   * Returns `k` distinct elements in random order, or all elements if the list has fewer than `k`.
   */
  sample<T>(list: readonly T[], k: number): T[]
  /** Returns `n` random bytes. They are unpredictable in production and seeded in simulations. */
  bytes(n: number): Uint8Array
  /**
   * A ULID for the current time: 26 characters of Crockford base32, strictly increasing within one
   * Env.
   */
  ulid(): string
}

/** Severity names of the log, in ascending order. */
export type LogLevel = 'TRACE' | 'DEBUG' | 'INFO' | 'SUCCESS' | 'WARNING' | 'ERROR' | 'CRITICAL'

/**
 * The log of one component. A disabled debug line costs one boolean test: `if (log.debugOn)
 * log.debug(...)`. `debugOn` and `traceOn` follow changes of level and scopes at run time.
 */
export interface LogScope {
  readonly debugOn: boolean
  readonly traceOn: boolean
  trace(message: string): void
  debug(message: string): void
  info(message: string): void
  success(message: string): void
  warn(message: string): void
  error(message: string, cause?: unknown): void
  critical(message: string, cause?: unknown): void
  /**
   * Returns the log of another component. `name` is the scope by which operators select that log,
   * such as `fabric.gossip` or `core.transport.circuit_breaker`.
   */
  scope(name: string): LogScope
  /** The forms in which this program logs and measures errors. Browsers have none. */
  readonly errors?: ErrorForms | undefined
}

/** Removes the application's values from errors, for every place but the record of their job. */
export interface ErrorForms {
  /** Whether only the class, the code and the place of an error are kept. */
  readonly isStrict: boolean
  /** @param thrown The error of this text, which supplies the class and the code. */
  text(text: string, thrown?: unknown): string
  /** Returns an error with the same stack frames, and with the forms of all its messages. */
  copy(thrown: unknown): Error
}

export interface Env {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly log: LogScope
  /** Absent where uncaught errors cannot be traced to their origin, as in browsers. */
  readonly uncaught?: UncaughtErrors | undefined
  /**
   * Calls the listener whenever the device's network comes back, until cancelled. Only browsers
   * report that.
   */
  readonly onOnline?: ((listener: () => void) => Cancel) | undefined
  /**
   * Set for a node that only watches its process, and must not keep it alive.
   * @internal
   */
  readonly background?: Background | undefined
}

/**
 * Takes the sockets and servers of `node:net` that must not keep the process alive.
 * @internal
 */
export interface Background {
  addSocket(socket: object): void
  /** The connections that the server accepts are added too. */
  addServer(server: object): void
  /** Replaces standard output, which belongs to the application. Returns false if it fails. */
  readonly print: (record: string) => boolean
}

/**
 * Traces errors that no code catches, such as one thrown in a timer, to the work that caused them.
 */
export interface UncaughtErrors {
  /** Whether the process would go on after such an error. If not, there is no need to trace it. */
  areSurvived(): boolean
  /** Runs `work`, and calls `onError` for each uncaught error of the callbacks that it starts. */
  trace<T>(work: () => T, onError: (error: unknown) => void): T
  /** Says that the work of this listener has ended. It gets no further errors. */
  readonly end?: ((onError: (error: unknown) => void) => void) | undefined
}

/** The randomness that a page in a browser needs, for ids and for the jitter of its retries. */
export type LiteRandom = Pick<Random, 'next' | 'ulid'>

/** Code that is part of `mpreg/lite` asks for no more than this, which keeps its bundles small. */
export interface LiteEnv extends Omit<Env, 'random'> {
  readonly random: LiteRandom
}
