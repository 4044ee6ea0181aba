/**
 * A circuit breaker (M. Nygard, Release It!, ch. "Stability Patterns") stops requests to an
 * endpoint that keeps failing, and tries again after a while.
 *
 * A `closed` breaker allows all requests and counts consecutive failures. At the threshold it
 * becomes `open` and rejects requests. The first request after the recovery time makes it
 * `half_open`, which allows trial requests. Enough successful trials close it, and any failure
 * opens it again. A success that is reported while the breaker is open closes it immediately.
 */

import { type Clock, defined, type LogScope } from '../base/index.ts'

export type CircuitState = 'closed' | 'open' | 'half_open'

export interface CircuitBreakerOptions {
  /** The number of consecutive failures that opens the breaker. */
  readonly failureThreshold?: number | undefined
  /** The time from the last failure until a trial request is allowed, in ms. */
  readonly recoveryTimeoutMs?: number | undefined
  /** The number of successful trial requests that closes the breaker. */
  readonly successThreshold?: number | undefined
}

/**
 * Returns an observer that logs each state change, so that the log explains why nothing is sent
 * while a breaker is open.
 */
export function logChanges(log: LogScope, subject: string): CircuitObserver {
  const own = log.scope('core.transport.circuit_breaker')
  return ({ failures, from, to }) => {
    const line = `breaker ${subject} ${from} -> ${to} failures=${failures}`
    if (to === 'open') own.warn(line)
    else own.info(line)
  }
}

/** Called after each change of state. */
type CircuitObserver = (change: {
  readonly from: CircuitState
  readonly to: CircuitState
  readonly failures: number
}) => void

const DEFAULTS = {
  failureThreshold: 5,
  recoveryTimeoutMs: 60_000,
  successThreshold: 3,
}

export class CircuitBreaker {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #options: typeof DEFAULTS
  readonly #onChange: CircuitObserver
  #state: CircuitState = 'closed'
  #failures = 0
  /** The number of successful trial requests while half open. */
  #successes = 0
  #failedAtMs = 0

  constructor(
    clock: Pick<Clock, 'monotonic'>,
    options: CircuitBreakerOptions = {},
    onChange: CircuitObserver = () => {},
  ) {
    this.#clock = clock
    this.#options = { ...DEFAULTS, ...defined(options) }
    this.#onChange = onChange
  }

  get state(): CircuitState {
    return this.#state
  }

  /**
   * Returns whether the caller may send a request now. Once the recovery time has passed, this call
   * moves an open breaker to half open.
   */
  mayExecute(): boolean {
    if (this.#state !== 'open') return true
    if (this.#clock.monotonic() - this.#failedAtMs <= this.#options.recoveryTimeoutMs) return false
    this.#successes = 0
    this.#become('half_open')
    return true
  }

  onSuccess(): void {
    this.#failures = 0
    const isTrial = this.#state === 'half_open'
    if (this.#state === 'open' || (isTrial && ++this.#successes >= this.#options.successThreshold))
      this.#become('closed')
  }

  onFailure(): void {
    this.#failures++
    this.#successes = 0
    this.#failedAtMs = this.#clock.monotonic()
    const isTooMuch = this.#failures >= this.#options.failureThreshold
    if (this.#state === 'half_open' || (this.#state === 'closed' && isTooMuch)) this.#become('open')
  }

  /** Closes the breaker and clears its counters, for example for a new connection. */
  reset(): void {
    this.#failures = 0
    this.#successes = 0
    this.#become('closed')
  }

  #become(to: CircuitState): void {
    const from = this.#state
    this.#state = to
    if (to !== from) this.#onChange({ from, to, failures: this.#failures })
  }
}
