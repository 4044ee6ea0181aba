/** Finds the pause that a provider has asked for, with `Retry-After` or in another form. */

/** The longest pause that a provider can ask for. */
export const LIMIT_PAUSE_MS_MAX = 900_000

/** Too Many Requests (RFC 6585), Service Unavailable (RFC 9110), and Anthropic's Overloaded. */
const STATUSES: readonly unknown[] = [429, 503, 529]
/** GitHub answers with this status when a rate limit is reached. */
const FORBIDDEN = 403
/** Google's APIs send no header, but a `google.rpc.RetryInfo` in the body. */
const RETRY_INFO = /"retryDelay\\?": ?\\?"([\d.]{1,30})s/
const DEPTH_MAX = 5
/** The pause for a header of 0 or a date in the past, which would otherwise cause a busy loop. */
const AT_ONCE_MS = 1_000

type Members = Readonly<Record<string, unknown>>

/**
 * Returns the member with which the copy of an error carries its pause to another thread or node.
 * The headers themselves stay behind, because they may hold secrets.
 */
export function carriedPause(thrown: unknown, nowMs: number): { providerPauseMs?: number } {
  const providerPauseMs = retryAfterMs(thrown, nowMs)
  return providerPauseMs > 0 ? { providerPauseMs } : {}
}

/**
 * Returns 0 if the error asks for no pause. A `Response` and the errors of the OpenAI and Anthropic
 * SDKs have `status` and `headers`. The AI SDK has `statusCode` and `responseHeaders`, and its
 * `RetryError` has `lastError`.
 * @param nowMs Unix milliseconds.
 */
export function retryAfterMs(thrown: unknown, nowMs: number): number {
  return pauseMsIn(thrown, 0, nowMs)
}

/** Returns NaN if the error itself names no pause. */
function ownPauseMs(error: Members, nowMs: number): number {
  const forms = [
    Number(error.providerPauseMs ?? askedMs(error, nowMs)),
    retryInfoMs(error),
    delayMs(error.retryAfter, nowMs),
  ]
  const ms = forms.find((one) => one >= 0) ?? Number.NaN
  return ms === 0 ? AT_ONCE_MS : ms
}

function pauseMsIn(thrown: unknown, depth: number, nowMs: number): number {
  if (typeof thrown !== 'object' || thrown === null || depth > DEPTH_MAX) return 0
  try {
    const error = thrown as Members
    const ms = ownPauseMs(error, nowMs)
    if (ms > 0) return Math.min(ms, LIMIT_PAUSE_MS_MAX)
    const inner = [error.lastError, error.cause, error.response]
    return Math.max(...inner.map((one) => pauseMsIn(one, depth + 1, nowMs)))
  } catch {
    // A getter that throws must not hide the step's own error.
    return 0
  }
}

/** Returns NaN for another status, or if no header can be read. See RFC 9110, section 10.2.3. */
function askedMs(error: Members, nowMs: number): number {
  if (!hasStatus(error, [...STATUSES, FORBIDDEN])) return Number.NaN
  const headers: { get?(name: string): unknown } = Object(error.headers ?? error.responseHeaders)
  const header = (name: string) =>
    String(
      headers.get?.(name) ??
        Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1],
    ) || 'empty'
  const ms = Number(header('retry-after-ms'))
  if (ms >= 0) return ms
  // The provider's clock may differ from this one.
  return delayMs(header('retry-after'), timeOf(header('date')) || nowMs)
}

/** The AI SDK has the body as `responseBody`, and Google's own SDK has it in the message. */
function retryInfoMs(error: Members): number {
  const body = hasStatus(error, STATUSES) ? String(error.responseBody ?? error.message) : ''
  // Google also names a short delay for a quota that is spent until the next day.
  return body.includes('PerDay') ? Number.NaN : 1000 * Number(RETRY_INFO.exec(body)?.[1])
}

function hasStatus({ status, statusCode }: Members, statuses: readonly unknown[]): boolean {
  return statuses.includes(status) || statuses.includes(statusCode)
}

/** Reads a number of seconds or a date. Returns NaN for anything else. */
function delayMs(value: unknown, nowMs: number): number {
  const text = String(value) || 'empty'
  if (!Number.isNaN(Number(text))) return 1000 * Number(text)
  return Math.max(0, (value instanceof Date ? value.getTime() : timeOf(text)) - nowMs)
}

/** The `asctime` form ends with its year and names no zone, but is in UTC (RFC 9110, 5.6.7). */
function timeOf(date: string): number {
  return Date.parse(date.replace(/:\d\d \d{4}$/, '$& GMT'))
}
