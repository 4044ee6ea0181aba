/** Decides what follows from the errors of the AI SDK and its providers. */
import { NonRetryableError } from '../../client.ts'
import { isUserFacing, RpcError, retryAfterMs } from '../../core/wire/browser.ts'
import type { ChatOptions } from './chat-api.ts'

/** These errors are raised before a request is sent, and another attempt would raise them again. */
const MISTAKES =
  /^AI_(?:InvalidArgument|InvalidPrompt|LoadAPIKey|LoadSetting|MessageConversion|MissingToolResults|NoSuchModel|UnsupportedFunctionality)Error$/
/** An error inside a stream has no headers, so OpenAI and Azure name the wait in its message. */
const WAIT_IN_MESSAGE = /(?:try again in|retry after) (?:(\d{1,3})m)?([\d.]{1,12}) ?(ms|s)/i
/** An `RpcError` with one of these codes says that the request itself is refused. */
const REFUSALS = [400, 401, 402, 403, 404]
const MODEL_FAILED = 'the model call failed'
const CAUSES_MAX = 10

interface ProviderError {
  readonly name?: string
  readonly message?: string
  readonly code?: unknown
  readonly statusCode?: number
  readonly isRetryable?: boolean
  readonly responseBody?: string
}

/** Returns the error that the step of a model call throws. */
export function modelFailure(cause: unknown, hook: ChatOptions['retryAfterMs']): Error {
  if (cause instanceof NonRetryableError) return cause
  const {
    code,
    isRetryable,
    name = '',
    responseBody,
    statusCode = 0,
  } = Object(cause) as ProviderError
  // OpenAI reports an empty account with the status 429, which the SDK takes for a rate limit.
  const isOutOfQuota = `${code} ${responseBody}`.includes('insufficient_quota')
  // A connection that breaks after the status 200 is also marked as not retryable.
  const isRefused = isRetryable === false && statusCode >= 400
  const isFinal = isOutOfQuota || MISTAKES.test(name) || userFacingMessage(cause) !== undefined
  const providerPauseMs = hookWaitMs(cause, hook) ?? (isFinal ? undefined : askedWaitMs(cause))
  if (providerPauseMs !== undefined)
    return Object.assign(new Error(MODEL_FAILED, { cause }), { providerPauseMs })
  return new (isFinal || isRefused ? NonRetryableError : Error)(MODEL_FAILED, { cause })
}

/** Returns the error that a step throws if the application cannot choose the options. */
export function optionsFailure(cause: unknown): unknown {
  const isRefused = cause instanceof RpcError && REFUSALS.includes(cause.rpcCode)
  return isRefused ? new NonRetryableError('the answer was refused', { cause }) : cause
}

function hookWaitMs(error: unknown, hook: ChatOptions['retryAfterMs']): number | undefined {
  try {
    const ms = hook?.(error)
    return typeof ms === 'number' && ms >= 0 ? ms : undefined
  } catch {
    // The hook gets errors of every shape, and its own error must not hide the provider's.
    return undefined
  }
}

function askedWaitMs(error: unknown): number | undefined {
  const ms = retryAfterMs(error, Date.now())
  if (ms > 0) return ms
  const { code, message, statusCode } = Object(error) as ProviderError
  if (statusCode !== 429 && code !== 'rate_limit_exceeded') return undefined
  const [, minutes = 0, amount, unit] = WAIT_IN_MESSAGE.exec(String(message)) ?? []
  return 60_000 * Number(minutes) + Number(amount) * (unit === 'ms' ? 1 : 1_000) || undefined
}

/** Returns the message of the first `UserFacingError` among an error and its causes. */
export function userFacingMessage(thrown: unknown): string | undefined {
  let error = Object(thrown)
  for (let left = CAUSES_MAX; left > 0; left--) {
    if (isUserFacing(error)) return error.message
    error = Object(error.cause)
  }
  return undefined
}
