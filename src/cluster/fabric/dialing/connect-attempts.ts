/**
 * Opens one connection with retries. Each attempt has a longer timeout than the previous one, and
 * the pause between attempts doubles.
 *
 * Every attempt writes a line to the `connection` diagnostic channel.
 */
import { type Env, pause } from '../../../core/base/index.ts'
import {
  type Diagnostics,
  logOncePer,
  restOfLine,
  seconds,
  word,
} from '../../../core/telemetry/index.ts'
import { type Connection, TransportConnectionError } from '../../../core/transport/index.ts'
import { DESCRIPTORS_SHORT_PAUSE_MS, DESCRIPTORS_SHORT_RATIO } from './constants.ts'
import { attemptPauseSeconds, attemptTimeoutSeconds, type DialPolicy } from './dial-policy.ts'
import { failureText } from './failure-text.ts'

export interface ConnectorDeps {
  readonly env: Pick<Env, 'clock' | 'timers' | 'log'>
  readonly diagnostics: Pick<Diagnostics, 'enabled' | 'line'>
  /**
   * Makes one connection attempt. Rejects if it does not succeed within `timeoutMs`, and
   * immediately when `signal` aborts.
   */
  dialOnce(url: string, timeoutMs: number, signal: AbortSignal): Promise<Connection>
  /**
   * Returns the number of file descriptors that the process has open and its limit, or undefined if
   * the platform does not provide them.
   */
  descriptors?(): { readonly used: number; readonly limit: number } | undefined
}

/**
 * Opens a connection, with retries.
 * @param failed Called after each failed attempt. If the peer does not respond, all attempts
 *   together can take minutes.
 * @throws {TransportConnectionError} If every attempt fails. The message is `Failed to connect to
 *   <url> after <n> attempts.`, and the cause is the last attempt's error.
 * @throws {DOMException} An `AbortError` if `signal` aborts.
 */
export type Connector = (
  url: string,
  policy: DialPolicy,
  signal: AbortSignal,
  failed?: (error: unknown) => void,
) => Promise<Connection>

export function createConnector({
  env,
  diagnostics,
  dialOnce,
  descriptors,
}: ConnectorDeps): Connector {
  const { clock, timers } = env
  const log = env.log.scope('core.connection')
  const shortage = logOncePer({ clock, intervalMs: 10_000 })

  function line(text: () => string): void {
    if (diagnostics.enabled('connection')) diagnostics.line('connection', `[DIAG_CONN] ${text()}`)
  }

  async function waitForDescriptors(signal: AbortSignal): Promise<void> {
    const state = descriptors?.()
    if (state === undefined || state.used <= state.limit * DESCRIPTORS_SHORT_RATIO) return
    shortage.log('', (more) =>
      log.warn(`Approaching file descriptor limit: ${state.used}/${state.limit} used${more}`),
    )
    await pause(timers, DESCRIPTORS_SHORT_PAUSE_MS, signal)
  }

  return async (url, policy, signal, failed) => {
    const attempts = policy.retries + 1
    signal.throwIfAborted()
    await waitForDescriptors(signal)
    line(() => {
      const timeout = seconds(policy.timeoutSeconds, 3)
      const delay = seconds(policy.baseDelaySeconds, 3)
      return `connect_start url=${word(url)} retries=${policy.retries} base_delay=${delay} connect_timeout=${timeout} open_timeout=${timeout}`
    })
    let lastError: unknown
    for (let attempt = 0; attempt < attempts; attempt++) {
      signal.throwIfAborted()
      const timeoutSeconds = attemptTimeoutSeconds(policy, attempt)
      const startMs = clock.monotonic()
      const report = (outcome: string): string => {
        const elapsed = seconds((clock.monotonic() - startMs) / 1000, 3)
        return `${outcome} url=${word(url)} attempt=${attempt + 1}/${attempts} timeout=${seconds(timeoutSeconds, 3)} elapsed=${elapsed}`
      }
      try {
        const connection = await dialOnce(url, 1000 * timeoutSeconds, signal)
        if (signal.aborted) connection.close()
        signal.throwIfAborted()
        if (log.debugOn) log.debug(report('connected'))
        line(() => report('connect_success'))
        return connection
      } catch (error) {
        signal.throwIfAborted()
        lastError = error
        failed?.(error)
        if (log.debugOn) log.debug(`${report('connect failed')}: ${failureText(error)}`)
        line(() => `${report('connect_failure')} error=${restOfLine(failureText(error))}`)
      }
      if (attempt + 1 < attempts)
        await pause(timers, 1000 * attemptPauseSeconds(policy, attempt), signal)
    }
    throw new TransportConnectionError(`Failed to connect to ${url} after ${attempts} attempts.`, {
      cause: lastError,
    })
  }
}
