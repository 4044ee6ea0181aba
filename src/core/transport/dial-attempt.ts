/**
 * One attempt to connect. It ends exactly once, when it connects, fails, is aborted by the caller
 * or times out, whichever comes first.
 */
import type { Cancel } from '../base/index.ts'
import { CONNECT_TIMEOUT_MS } from './constants.ts'
import type { TransportContext } from './context.ts'
import type { DialOptions } from './transport.ts'

export interface DialAttemptInit {
  /** Releases whatever the attempt has opened so far. */
  discard(): void
  timeoutError(): Error
  reject(error: unknown): void
}

export class DialAttempt {
  readonly #init: DialAttemptInit
  readonly #signal: AbortSignal | undefined
  readonly #cancelTimeout: Cancel
  #isSettled = false

  constructor(
    { env }: TransportContext,
    { connectTimeoutMs = CONNECT_TIMEOUT_MS, signal }: DialOptions,
    init: DialAttemptInit,
  ) {
    this.#init = init
    this.#signal = signal
    // Process pending I/O before failing. This process may itself be running late, and the reply
    // may already have arrived.
    const expire = (): void => void setImmediate(() => this.fail(init.timeoutError()))
    this.#cancelTimeout = env.timers.after(connectTimeoutMs, expire)
    signal?.addEventListener('abort', this.#onAbort)
  }

  /**
   * Ends the attempt. The dialer calls this once it is connected. Returns false if the attempt has
   * already failed.
   */
  settle(): boolean {
    if (this.#isSettled) return false
    this.#isSettled = true
    this.#cancelTimeout()
    this.#signal?.removeEventListener('abort', this.#onAbort)
    return true
  }

  fail(error: unknown): void {
    if (!this.settle()) return
    this.#init.discard()
    this.#init.reject(error)
  }

  readonly #onAbort = (): void => this.fail(this.#signal?.reason)
}
