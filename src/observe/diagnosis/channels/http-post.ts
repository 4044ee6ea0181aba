/**
 * Posts a JSON document to a URL. All HTTP-based alert backends share this code.
 *
 * Redirects are not followed, because a redirected POST loses its body and would still be reported
 * as delivered.
 */
import { asOwnRequest, type Background } from '../../../core/base/index.ts'
import {
  type AlertBackend,
  type AlertNotification,
  type ChannelConfig,
  type DeliveryOutcome,
  refused,
} from '../../../core/telemetry/index.ts'
import { postInBackground } from './background-post.ts'

/** The maximum number of response bytes to read. One sentence is enough to show the error. */
const ANSWER_BYTES_MAX = 2_048
const ANSWER_CHARACTERS_MAX = 500

export interface HttpPost {
  readonly url: string
  readonly document: unknown
  readonly headers?: Readonly<Record<string, string>>
  /** Decides which status codes mean success. By default, any 2xx status does. */
  readonly isSuccess?: (status: number) => boolean
}

/**
 * The 4xx statuses that are transient: request timeout, too early, and too many requests (RFC 9110,
 * RFC 6585).
 */
const TRANSIENT_STATUSES: ReadonlySet<number> = new Set([408, 425, 429])

/**
 * Posts the document. It never throws, and reports failures in the outcome instead. Network errors,
 * aborts, 5xx responses and the statuses in `TRANSIENT_STATUSES` are retriable.
 */
export async function postJson(
  { url, document, headers, isSuccess = (status) => status < 300 }: HttpPost,
  signal: AbortSignal,
  background?: Background,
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
    return refused(`the request cannot be made: ${reason(error)}`)
  }
  try {
    const response = await asOwnRequest(url, () =>
      background ? postInBackground(request, background) : fetch(request),
    )
    const { status } = response
    const answer = await readBodyStart(response)
    const success = isSuccess(status)
    const isRedirect = !success && status >= 300 && status < 400
    const message = isRedirect
      ? 'redirects are not followed: configure the URL it leads to'
      : answer
    const waitMs = success ? undefined : retryAfterMs(response.headers)
    const retriable = status >= 500 || TRANSIENT_STATUSES.has(status)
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
 * Parses `Retry-After`, which is either a number of seconds or a date (RFC 9110, 10.2.3). A date
 * comes from the server's clock, so it is compared with the response's `Date` header.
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

/** Creates a backend that posts to the `webhook_url` of each of its channels. */
export function postingToWebhooks(
  postOf: (notification: AlertNotification, config: ChannelConfig) => Omit<HttpPost, 'url'>,
): AlertBackend {
  return {
    send(notification, config, signal, background) {
      const { webhook_url: url } = config
      if (typeof url !== 'string' || url === '')
        return Promise.resolve(refused('webhook_url is required'))
      return postJson({ url, ...postOf(notification, config) }, signal, background)
    },
  }
}

function lowerCased(headers: Readonly<Record<string, string>> = {}): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]),
  )
}

/** Reads the start of a response body without waiting for the rest. */
async function readBodyStart(response: Response): Promise<string> {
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

/**
 * Describes an error including its cause, because the message `fetch failed` alone is not helpful.
 */
function reason(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  if (!(error.cause instanceof Error)) return error.message
  const { message, code } = error.cause as Error & { code?: string }
  return `${error.message}: ${message || code || error.cause.name}`
}
