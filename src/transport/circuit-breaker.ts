/**
 * Circuit breaker (M. Nygard, Release It!, ch. "Stability Patterns"): stops requests to an endpoint
 * that keeps failing, and tries again after a while.
 *
 * `closed` lets everything pass and counts consecutive failures; at the threshold it becomes `open`
 * and refuses. The first request after the recovery time turns it `half_open`: trials pass, enough
 * successes close it, any failure opens it again. A success that arrives while it is open closes it
 * at once.
 */

import { type Clock, defined, type LogScope } from '../base/index.ts'

export type CircuitState = 'closed' | 'open' | 'half_open'

export interface CircuitBreakerOptions {
  /** Consecutive failures after which it opens. */
  readonly failureThreshold?: number | undefined
  /** Time after the last failure before a trial is let through, ms. */
  readonly recoveryTimeoutMs?: number | undefined
  /** Successful trials after which it closes. */
  readonly successThreshold?: number | undefined
}

/** Logs each change: an open breaker explains why nothing is sent. */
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
  /** Successful trials while half open. */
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
   * Whether the caller may send now. After the recovery time, this call makes an open breaker half
   * open.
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

  /** Forgets everything, as for a fresh connection. */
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
