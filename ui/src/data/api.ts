/**
 * Sends requests to the node that serves the dashboard. The session is kept in a cookie, so this
 * code holds no token.
 */
import type {
  ManagementAnswer,
  ManagementError,
  ManagementPath,
} from '../../../src/core/wire/monitoring/management-answers.ts'
import { PREFIX } from '../prefix.ts'

export const API_ROOT = `${PREFIX}/mgmt/v1`
/** The request timeout. It is needed because a suspended node still accepts connections. */
const REQUEST_TIMEOUT_MS = 10_000

/** Thrown when the node answers with an error, because it cannot or will not fulfil the request. */
export class Refusal extends Error {
  override readonly name = 'Refusal'
  readonly status: number
  readonly code: string
  readonly reason: ManagementError['error']['reason']
  readonly suggestions: readonly string[]

  constructor(status: number, { code, details, message, reason }: ManagementError['error']) {
    super(message)
    this.status = status
    this.code = code
    this.reason = reason
    this.suggestions = Array.isArray(details?.suggestions) ? details.suggestions.map(String) : []
  }

  /** Whether the user must sign in, or lacks a permission. */
  get isAboutAccess(): boolean {
    return this.status === 401 || this.status === 403
  }
}

/** Thrown when the node does not answer. */
export class Silence extends Error {
  override readonly name = 'Silence'

  get isTimeout(): boolean {
    return (this.cause as Error | undefined)?.name === 'TimeoutError'
  }
}

export interface Question {
  /** The values of the path's placeholders, such as `{ id: 'ws://10.0.0.1:7400' }`. */
  readonly parts?: Readonly<Record<string, string>>
  readonly query?: Readonly<Record<string, string | number | readonly string[] | null | undefined>>
  readonly signal?: AbortSignal | undefined
  readonly patienceMs?: number
  readonly headers?: Readonly<Record<string, string>>
}

/**
 * Sends a GET request to the management API.
 *
 * @param path The path exactly as the API contract names it, including any query string that is
 *   part of that name.
 * @throws {Refusal} If the node answers with an error.
 * @throws {Silence} If the node does not answer.
 */
export function ask<P extends ManagementPath>(
  path: P,
  question: Question = {},
): Promise<ManagementAnswer<P>> {
  return send('GET', path, question) as Promise<ManagementAnswer<P>>
}

let csrfToken: string | null = null

/**
 * Sends a POST request, which changes something on the node, or has cursors as its body.
 *
 * @throws {Refusal} If the node answers with an error.
 * @throws {Silence} If the node does not answer.
 */
export function command<P extends ManagementPath>(
  path: P,
  question: Question = {},
  body: object = {},
): Promise<ManagementAnswer<P>> {
  return send('POST', path, question, body) as Promise<ManagementAnswer<P>>
}

/**
 * Ends the session, which invalidates its cookie.
 *
 * @throws {Refusal} If the node answers with an error.
 * @throws {Silence} If the node does not answer.
 */
export async function signOut(): Promise<void> {
  await send('DELETE', '/session', {}, {})
}

/** Stores the CSRF token that `/whoami` or `/session` returned. */
export function rememberCsrf(token: string | null): void {
  csrfToken = token
}

async function send(
  method: 'GET' | 'POST' | 'DELETE',
  path: string,
  question: Question,
  body?: object,
): Promise<unknown> {
  const { headers, parts = {}, patienceMs = REQUEST_TIMEOUT_MS, query = {}, signal } = question
  const url = new URL(
    API_ROOT +
      path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(parts[name] ?? '')),
    location.origin,
  )
  for (const [name, given] of Object.entries(query)) {
    for (const value of [given ?? []].flat())
      if (value !== '') url.searchParams.append(name, String(value))
  }
  const patience = AbortSignal.timeout(patienceMs)
  let response: Response
  let answer: unknown
  try {
    response = await fetch(url, {
      method,
      credentials: 'same-origin',
      signal: signal === undefined ? patience : AbortSignal.any([signal, patience]),
      // A GET request has no custom headers, so that it matches the request that index.html has
      // already preloaded.
      ...(body !== undefined && {
        headers: {
          'Content-Type': 'application/json',
          ...(csrfToken !== null && { 'X-CSRF-Token': csrfToken }),
          ...headers,
        },
        body: JSON.stringify(body),
      }),
    })
    answer = await response.json()
  } catch (cause) {
    signal?.throwIfAborted()
    throw new Silence('the node does not answer', { cause })
  }
  if (response.ok) return answer
  throw new Refusal(
    response.status,
    (answer as Partial<ManagementError>).error ?? {
      code: 'internal',
      message: `the node answered ${response.status}`,
    },
  )
}
