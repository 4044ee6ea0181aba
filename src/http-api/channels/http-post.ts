/**
 * One JSON document posted to a URL: what all backends that speak HTTP share.
 *
 * Redirects are not followed: a POST that is redirected loses its body on the way, and would be
 * reported as delivered.
 */
import {
  type AlertBackend,
  type AlertNotification,
  type ChannelConfig,
  type DeliveryOutcome,
  refused,
} from '../../telemetry/index.ts'

/** How much of an answer is read; one sentence is enough to show the error. */
const ANSWER_BYTES_MAX = 2_048
const ANSWER_CHARACTERS_MAX = 500

export interface HttpPost {
  readonly url: string
  readonly document: unknown
  readonly headers?: Readonly<Record<string, string>>
  /** Default: any 2xx. */
  readonly isSuccess?: (status: number) => boolean
}

/**
 * Refusals that pass by themselves: the server waited in vain, or was asked too much (RFC 9110, RFC
 * 6585).
 */
const PASSING: ReadonlySet<number> = new Set([408, 425, 429])

/**
 * Fails by an outcome, never by throwing. Network errors, 5xx, 429 and aborts are worth another
 * try.
 */
export async function postJson(
  { url, document, headers, isSuccess = (status) => status < 300 }: HttpPost,
  signal: AbortSignal,
): Promise<DeliveryOutcome> {
  if (!/^https?:$/.test(URL.parse(url)?.protocol ?? ''))
    return refused('the URL must begin with http:// or https://')
  let request: Request
  try {
    const init = {
      method: 'POST',
      body: JSON.stringify(document),
      redirect: 'manual',
      signal,
    } as const
    request = new Request(url, {
      ...init,
      headers: { 'content-type': 'application/json', ...lowerCased(headers) },
    })
  } catch (error) {
    return refused(`the request can not be made: ${reason(error)}`)
  }
  try {
    const response = await fetch(request)
    const { status } = response
    const answer = await beginning(response)
    const success = isSuccess(status)
    const isRedirect = !success && status >= 300 && status < 400
    const message = isRedirect
      ? 'redirects are not followed: configure the URL it leads to'
      : answer
    const waitMs = success ? undefined : retryAfterMs(response.headers)
    const retriable = status >= 500 || PASSING.has(status)
    return {
      success,
      code: status,
      message,
      retriable,
      ...(waitMs !== undefined && { retryAfterMs: waitMs }),
    }
  } catch (error) {
    return { success: false, code: null, message: reason(error), retriable: true }
  }
}

/**
 * `Retry-After` in seconds or as a date (RFC 9110, 10.2.3). The date is by the server's clock, and
 * so is what it is compared with.
 */
function retryAfterMs(headers: Headers): number | undefined {
  const given = headers.get('retry-after')?.trim() ?? ''
  if (/^\d+(?:\.\d+)?$/.test(given)) return Number(given) * 1000
  const at = Date.parse(given)
  const sentAt = Date.parse(headers.get('date') ?? '')
  return Number.isNaN(at)
    ? undefined
    : Math.max(0, at - (Number.isNaN(sentAt) ? Date.now() : sentAt))
}

/** A backend that posts to the `webhook_url` of its channels. */
export function postingToWebhooks(
  postOf: (notification: AlertNotification, config: ChannelConfig) => Omit<HttpPost, 'url'>,
): AlertBackend {
  return {
    send(notification, config, signal) {
      const { webhook_url: url } = config
      if (typeof url !== 'string' || url === '')
        return Promise.resolve(refused('webhook_url is required'))
      return postJson({ url, ...postOf(notification, config) }, signal)
    },
  }
}

function lowerCased(headers: Readonly<Record<string, string>> = {}): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]),
  )
}

/** The first part of an answer, without waiting for the rest. */
async function beginning(response: Response): Promise<string> {
  const decoder = new TextDecoder()
  let text = ''
  let bytes = 0
  for await (const chunk of response.body ?? []) {
    bytes += chunk.byteLength
    text += decoder.decode(chunk, { stream: true })
    if (bytes >= ANSWER_BYTES_MAX) break
  }
  return text.slice(0, ANSWER_CHARACTERS_MAX)
}

/** `fetch failed` says nothing; its cause does. */
function reason(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  if (!(error.cause instanceof Error)) return error.message
  const { message, code } = error.cause as Error & { code?: string }
  return `${error.message}: ${message || code || error.cause.name}`
}
