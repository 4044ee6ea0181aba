/** Decides what follows from the errors of the AI SDK and its providers. */
import { NonRetryableError } from '../../client.ts'

/** These errors are raised before a request is sent, and another attempt would raise them again. */
const MISTAKES =
  /^AI_(?:InvalidArgument|InvalidPrompt|LoadAPIKey|LoadSetting|MessageConversion|MissingToolResults|NoSuchModel|UnsupportedFunctionality)Error$/
const OF_PROVIDER = /^(?:AI_(?:APICall|Retry|StreamProvider|LoadAPIKey)Error|Gateway\w*Error)$/

interface ProviderError {
  readonly name?: string
  readonly code?: unknown
  readonly statusCode?: number
  readonly isRetryable?: boolean
  readonly responseBody?: string
}

/**
 * Returns the error that the step of a model call throws. The step finds a `Retry-After` in its
 * cause.
 */
export function modelFailure(cause: unknown): Error {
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
  const isFinal = isOutOfQuota || isRefused || MISTAKES.test(name)
  return new (isFinal ? NonRetryableError : Error)('the model call failed', { cause })
}

/** Whether the message of an error is the provider's, and so may name a key or an account. */
export function isProviderError(error: unknown): boolean {
  return error instanceof Error && OF_PROVIDER.test(error.name)
}
