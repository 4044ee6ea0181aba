/**
 * A connection that comes back: dials, redials with growing, jittered delays, and reports each
 * attempt to its owner.
 *
 * ```ts
 * const link = new Reconnector({ env, dial: (signal) => network.dial(url, { signal }) }, {
 *   handlers: (connection) => session(connection),
 *   onWaiting: (error) => log.info(`not connected: ${error.message}`),
 * })
 * link.start()
 * ```
 *
 * A connection that ends soon after it was made counts as a failed attempt: a server that accepts
 * and drops at once must not be flooded with dials.
 */

import type { Cancel, Env } from '../base/index.ts'
import { backoffMs } from './backoff.ts'
import { TransportConnectionError } from './errors.ts'
import type { CloseInfo, Connection, ConnectionHandlers } from './transport.ts'

export interface ReconnectorDeps {
  readonly env: Pick<Env, 'clock' | 'timers' | 'random'>
  dial(signal: AbortSignal): Promise<Connection>
}

export interface ReconnectorOptions {
  /** Receivers for a fresh connection; called before its first message. */
  handlers(connection: Connection): ConnectionHandlers
  /**
   * An attempt failed or the connection ended, and the next attempt has to wait.
   * @param closed how it ended; undefined after an attempt that failed
   */
  onWaiting(error: Error, closed: CloseInfo | undefined): void
}

/**
 * A connection that lived this long resets the count of failures, ms. A server that drops every new
 * one must not reach it.
 */
const STABLE_MS = 5_000

export class Reconnector {
  readonly #deps: ReconnectorDeps
  readonly #options: ReconnectorOptions
  #connection: Connection | undefined
  /** Ends the present attempt. */
  #abort: AbortController | undefined
  #cancelWait: Cancel | undefined
  /** Failed attempts in a row. */
  #failures = 0
  #isStopped = false

  constructor(deps: ReconnectorDeps, options: ReconnectorOptions) {
    this.#deps = deps
    this.#options = options
  }

  /** Called once. */
  start(): void {
    void this.#attempt()
  }

  /** Closes the connection, and dials no more. */
  stop(): void {
    this.#isStopped = true
    this.#cancelWait?.()
    this.#abort?.abort()
    this.#connection?.close()
    this.#connection = undefined
  }

  /** Shortens the present wait, for an owner who knows that another server is there. */
  retryAfter(delayMs: number): void {
    if (this.#isStopped || this.#connection !== undefined) return
    this.#cancelWait?.()
    this.#failures = 0
    this.#cancelWait = this.#deps.env.timers.after(delayMs, () => void this.#attempt())
  }

  async #attempt(): Promise<void> {
    this.#abort = new AbortController()
    try {
      const connection = await this.#deps.dial(this.#abort.signal)
      if (this.#isStopped) connection.close()
      else this.#connected(connection)
    } catch (error) {
      this.#lost(error as Error, undefined)
    }
  }

  #connected(connection: Connection): void {
    this.#connection = connection
    const { clock } = this.#deps.env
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
