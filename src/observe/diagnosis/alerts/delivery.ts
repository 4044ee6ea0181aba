/**
 * Delivers one notification to one channel, with a timeout for each attempt and delays between
 * attempts.
 *
 * Transient failures (no connection, no response, a server error) are retried after one, two and
 * four seconds, or later if the server asks for that. Permanent failures are not retried.
 */
import { type Env, pause } from '../../../core/base/index.ts'
import {
  type AlertBackend,
  type AlertNotification,
  type ChannelConfig,
  type DeliveryOutcome,
  refused,
} from '../../../core/telemetry/index.ts'

const RETRY_DELAYS_MS: readonly number[] = [1_000, 2_000, 4_000]
/** Upper limit for a retry delay requested by the server, because a very late alert is useless. */
const RETRY_AFTER_MAX_MS = 60_000
/** Timeout of one attempt, unless the channel's config sets `timeout` (in seconds). */
const TIMEOUT_SECONDS = 30
const STOPPED = refused('the notifier was stopped')

export interface Delivered {
  readonly outcome: DeliveryOutcome
  readonly retryCount: number
}

/**
 * Delivers a notification, with retries. Never rejects: every failure is returned as an outcome.
 * Aborting `signal` ends the delivery early.
 */
export async function deliver(
  env: Pick<Env, 'background' | 'timers'>,
  backend: AlertBackend,
  notification: AlertNotification,
  config: ChannelConfig,
  signal: AbortSignal,
): Promise<Delivered> {
  let earlier: DeliveryOutcome | undefined
  for (let retryCount = 0; ; retryCount++) {
    const outcome = await attempt(env, backend, notification, config, signal)
    // The channel's own error says more than the stop of its retries.
    if (outcome === STOPPED && earlier !== undefined)
      return { outcome: { ...STOPPED, code: earlier.code, message: earlier.message }, retryCount }
    earlier = outcome
    const delayMs = RETRY_DELAYS_MS[retryCount]
    if (outcome.success || !outcome.retriable || delayMs === undefined)
      return { outcome, retryCount }
    await pause(
      env.timers,
      Math.max(delayMs, Math.min(outcome.retryAfterMs ?? 0, RETRY_AFTER_MAX_MS)),
      signal,
    )
  }
}

/** Makes one attempt. Resolves at the timeout even if the backend has not responded. */
async function attempt(
  env: Pick<Env, 'background' | 'timers'>,
  backend: AlertBackend,
  notification: AlertNotification,
  config: ChannelConfig,
  signal: AbortSignal,
): Promise<DeliveryOutcome> {
  if (signal.aborted) return STOPPED
  const timeoutSeconds =
    typeof config.timeout === 'number' && config.timeout > 0 ? config.timeout : TIMEOUT_SECONDS
  const deadline = new AbortController()
  const cancel = env.timers.after(timeoutSeconds * 1000, () => deadline.abort())
  const ended = AbortSignal.any([signal, deadline.signal])
  const givenUp = Promise.withResolvers<DeliveryOutcome>()
  ended.addEventListener('abort', () =>
    givenUp.resolve(
      signal.aborted
        ? STOPPED
        : {
            success: false,
            code: null,
            message: `no answer within ${timeoutSeconds} s`,
            retriable: true,
          },
    ),
  )
  try {
    return await Promise.race([
      givenUp.promise,
      backend.send(notification, config, ended, env.background),
    ])
  } catch (error) {
    return refused(error instanceof Error ? `${error.name}: ${error.message}` : String(error))
  } finally {
    cancel()
  }
}
