/**
 * Keeps a connection open by redialing with growing, jittered delays, and reports the outcome of
 * each attempt to its owner.
 *
 * ```ts
 * const link = new Reconnector({ env, dial: (signal) => network.dial(url, { signal }) }, {
 *   handlers: (connection) => session(connection),
 *   onWaiting: (error) => log.info(`not connected: ${error.message}`),
 * })
 * link.start()
 * ```
 *
 * A connection that ends soon after it was opened counts as a failed attempt, so that a server that
 * accepts connections and drops them at once is not flooded with dials. When a browser reports that
 * it is online again, the wait ends at once.
 */

import type { Cancel, LiteEnv } from '../base/index.ts'
import { backoffMs } from './backoff.ts'
import { TransportConnectionError } from './errors.ts'
import type { CloseInfo, Connection, ConnectionHandlers } from './transport.ts'

export interface ReconnectorDeps {
  readonly env: Pick<LiteEnv, 'clock' | 'onOnline' | 'timers' | 'random'>
  dial(signal: AbortSignal): Promise<Connection>
}

export interface ReconnectorOptions {
  /**
   * Returns the handlers for a new connection. It is called before the connection's first message.
   */
  handlers(connection: Connection): ConnectionHandlers
  /**
   * Called when an attempt has failed or the connection has ended, and the wait for the next
   * attempt begins.
   * @param closed How the connection ended, or undefined after a failed attempt.
   */
  onWaiting(error: Error, closed: CloseInfo | undefined): void
}

/**
 * A connection that has lasted this many ms resets the failure count. The time must be long enough
 * that a server that drops every new connection never reaches it.
 */
const STABLE_MS = 5_000

export class Reconnector {
  readonly #deps: ReconnectorDeps
  readonly #options: ReconnectorOptions
  #connection: Connection | undefined
  /** Aborts the current attempt. */
  #abort: AbortController | undefined
  #cancelWait: Cancel | undefined
  /** Set from the first connection on. The outcome of the first attempt is left to the owner. */
  #stopWatchingNetwork: Cancel | undefined
  /** The number of consecutive failed attempts. */
  #failures = 0
  #isStopped = false

  constructor(deps: ReconnectorDeps, options: ReconnectorOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** Starts dialing. Call this only once. */
  start(): void {
    void this.#attempt()
  }

  /** Closes the connection and stops redialing. */
  stop(): void {
    this.#isStopped = true
    this.#stopWatchingNetwork?.()
    this.#cancelWait?.()
    this.#abort?.abort()
    this.#connection?.close()
    this.#connection = undefined
  }

  /**
   * Replaces the current wait or attempt with a wait of `delayMs`, and resets the backoff. The
   * owner calls this when it knows that another server is available.
   */
  retryAfter(delayMs: number): void {
    if (this.#giveUpWaiting())
      this.#cancelWait = this.#deps.env.timers.after(delayMs, () => void this.#attempt())
  }

  /** This uses no timer, because browsers delay the timers of a tab in the background. */
  #retryNow(): void {
    if (this.#giveUpWaiting()) void this.#attempt()
  }

  /** Returns false if there is no need for another attempt. */
  #giveUpWaiting(): boolean {
    if (this.#isStopped || this.#connection !== undefined) return false
    this.#cancelWait?.()
    this.#abort?.abort()
    this.#failures = 0
    return true
  }

  async #attempt(): Promise<void> {
    this.#abort = new AbortController()
    const { signal } = this.#abort
    try {
      const connection = await this.#deps.dial(signal)
      if (signal.aborted) connection.close()
      else this.#connected(connection)
    } catch (error) {
      if (!signal.aborted) this.#lost(error as Error, undefined)
    }
  }

  #connected(connection: Connection): void {
    this.#connection = connection
    const { clock, onOnline } = this.#deps.env
    this.#stopWatchingNetwork ??= onOnline?.(() => this.#retryNow())
    const sinceMs = clock.monotonic()
    const handlers = this.#options.handlers(connection)
    connection.attach({
      message: (text) => handlers.message(text),
      malformed: (error) => handlers.malformed(error),
      close: (info) => {
        if (this.#connection === connection) {
          this.#connection = undefined
          if (clock.monotonic() - sinceMs >= STABLE_MS) this.#failures = 0
          const message = `Connection closed: ${info.code} ${info.reason}`.trim()
          this.#lost(info.error ?? new TransportConnectionError(message), info)
        }
        handlers.close(info)
      },
    })
  }

  #lost(error: Error, closed: CloseInfo | undefined): void {
    if (this.#isStopped) return
    const { random, timers } = this.#deps.env
    const delayMs = backoffMs(++this.#failures, random.next())
    this.#cancelWait = timers.after(delayMs, () => void this.#attempt())
    this.#options.onWaiting(error, closed)
  }
}
