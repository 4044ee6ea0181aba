/** Finds the pause that a provider has asked for with the header `Retry-After`. */

/** The longest pause that a provider can ask for. */
export const LIMIT_PAUSE_MS_MAX = 900_000

/** Too Many Requests (RFC 6585), Service Unavailable (RFC 9110), and Anthropic's Overloaded. */
const STATUSES: readonly unknown[] = [429, 503, 529]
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
  return pauseMsIn(thrown, 0, (error) => {
    const ms = Number(error.providerPauseMs ?? askedMs(error, STATUSES, nowMs))
    return ms === 0 ? AT_ONCE_MS : ms
  })
}

/**
 * Like {@link retryAfterMs}, for the limits of a program without `waitsForRetryAfter`. Only a 429
 * counts, if it was thrown in this process and names a time in the future.
 */
export function tooManyRequestsMs(thrown: unknown, nowMs: number): number {
  return pauseMsIn(thrown, 0, (error) => askedMs(error, [429], nowMs))
}

function pauseMsIn(thrown: unknown, depth: number, read: (error: Members) => number): number {
  if (typeof thrown !== 'object' || thrown === null || depth > DEPTH_MAX) return 0
  try {
    const error = thrown as Members
    const ms = read(error)
    if (ms > 0) return Math.min(ms, LIMIT_PAUSE_MS_MAX)
    const inner = [error.lastError, error.cause, error.response]
    return Math.max(...inner.map((one) => pauseMsIn(one, depth + 1, read)))
  } catch {
    // A getter that throws must not hide the step's own error.
    return 0
  }
}

/** Returns NaN for another status, or if no header can be read. See RFC 9110, section 10.2.3. */
function askedMs(error: Members, statuses: readonly unknown[], nowMs: number): number {
  if (!statuses.includes(error.status) && !statuses.includes(error.statusCode)) return Number.NaN
  const headers: { get?(name: string): unknown } = Object(error.headers ?? error.responseHeaders)
  const header = (name: string) =>
    String(
      headers.get?.(name) ??
        Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1],
    ) || 'empty'
  const ms = Number(header('retry-after-ms'))
  if (ms >= 0) return ms
  const text = header('retry-after')
  if (!Number.isNaN(Number(text))) return 1000 * Number(text)
  // The provider's clock may differ from this one.
  return Math.max(0, Date.parse(text) - (Date.parse(header('date')) || nowMs))
}
