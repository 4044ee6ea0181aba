/**
 * One attempt to connect. It ends once: with a connection, an error, the abort of its caller or its
 * timeout, whichever comes first.
 */
import type { Cancel } from '../base/index.ts'
import { CONNECT_TIMEOUT_MS } from './constants.ts'
import type { TransportContext } from './context.ts'
import type { DialOptions } from './transport.ts'

export interface DialAttemptInit {
  /** Ends what the attempt has begun. */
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
    // After what has come meanwhile: this process may be late itself.
    const expire = (): void => void setImmediate(() => this.fail(init.timeoutError()))
    this.#cancelTimeout = env.timers.after(connectTimeoutMs, expire)
    signal?.addEventListener('abort', this.#onAbort)
  }

  /** Called when there is a connection. False: the attempt has failed before. */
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
