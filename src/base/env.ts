/**
 * Env: how clock, timers, randomness and the log reach code that must not use the platform's own.
 *
 * Everything under base/, fabric/, rpc/, pubsub/ and telemetry/ receives an `Env` and uses nothing
 * else for the clock, timers or randomness. Production passes {@link createRealEnv}; a test or
 * simulation passes a virtual one, and the same code then runs in virtual time with every decision
 * fixed by a seed.
 */

/**
 * Wall time is for time stamps on the wire; monotonic time is for durations. They are never mixed.
 */
export interface Clock {
  /** Unix time in seconds, as a float: the unit of every timestamp on the wire. */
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
   * Runs `fn` every `ms` milliseconds until cancelled; a callback that throws does not end the
   * series. In production, a run may come up to a second late if `ms` is half a second or longer:
   * such callbacks share their wake-ups.
   */
  every(ms: number, fn: () => void): Cancel
  /** How late the latest shared wake-up came, ms. Absent: no wake-ups are shared. */
  readonly wakeUpLateMs?: number
  /**
   * Without this, a process at rest is woken at the time of a timer that was cancelled. It costs as
   * much as a timer. Absent: nothing is woken.
   */
  forgetCancelled?(): void
}

export interface Random {
  /** Uniform in [0, 1). */
  next(): number
  /** Uniform integer in [0, n). */
  int(n: number): number
  /** One element, uniformly; `undefined` only for an empty list. */
  pick<T>(list: readonly T[]): T | undefined
  /** `k` distinct elements in random order (all of them when the list is shorter). */
  sample<T>(list: readonly T[], k: number): T[]
  /** `n` random bytes; unpredictable in production, seeded in simulation. */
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
   * The log of another component, by its operator scope (`fabric.gossip`,
   * `core.transport.circuit_breaker`).
   */
  scope(name: string): LogScope
}

export interface Env {
  readonly clock: Clock
  readonly timers: Timers
  readonly random: Random
  readonly log: LogScope
  /** Absent where uncaught errors cannot be traced to their origin, as in browsers. */
  readonly uncaught?: UncaughtErrors | undefined
}

/**
 * Traces errors that no code catches, such as one thrown in a timer, to the work that caused them.
 */
export interface UncaughtErrors {
  /** Whether the process would go on after such an error. If not, there is no need to trace it. */
  areSurvived(): boolean
  /** Runs `work`, and calls `onError` for each uncaught error of the callbacks that it starts. */
  trace<T>(work: () => T, onError: (error: unknown) => void): T
}
