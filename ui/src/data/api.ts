/**
 * Questions to the node that serves this page. The session is a cookie, so no token is held here.
 */
import type {
  ManagementAnswer,
  ManagementError,
  ManagementPath,
} from '../../../src/wire/monitoring/management-answers.ts'
import { PREFIX } from '../prefix.ts'

export const API_ROOT = `${PREFIX}/mgmt/v1`
/** A node that is stopped still accepts connections. */
const PATIENCE_MS = 10_000

/** The node answered that it can not or will not. */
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
}

/** The node did not answer. */
export class Silence extends Error {
  override readonly name = 'Silence'
}

export interface Question {
  /** Parts of the path: `{ id: 'ws://10.0.0.1:7400' }`. */
  readonly parts?: Readonly<Record<string, string>>
  readonly query?: Readonly<Record<string, string | number | null | undefined>>
  readonly signal?: AbortSignal | undefined
  readonly patienceMs?: number
  readonly headers?: Readonly<Record<string, string>>
}

/**
 * @param path as the contract names it; a query in it is part of the name
 * @throws Refusal, Silence
 */
export function ask<P extends ManagementPath>(
  path: P,
  question: Question = {},
): Promise<ManagementAnswer<P>> {
  return send('GET', path, question) as Promise<ManagementAnswer<P>>
}

let csrfToken: string | null = null

/**
 * Changes something.
 * @throws Refusal, Silence
 */
export function command<P extends ManagementPath>(
  path: P,
  question: Question = {},
  body: object = {},
): Promise<ManagementAnswer<P>> {
  return send('POST', path, question, body) as Promise<ManagementAnswer<P>>
}

/**
 * Ends the session: its cookie is of no use any more.
 * @throws Refusal, Silence
 */
export async function signOut(): Promise<void> {
  await send('DELETE', '/session', {}, {})
}

/** As `/whoami` and `/session` answer it. */
export function rememberCsrf(token: string | null): void {
  csrfToken = token
}

async function send(
  method: 'GET' | 'POST' | 'DELETE',
  path: string,
  question: Question,
  body?: object,
): Promise<unknown> {
  const { headers, parts = {}, patienceMs = PATIENCE_MS, query = {}, signal } = question
  const url = new URL(
    API_ROOT +
      path.replace(/\{(\w+)\}/g, (_, name: string) => encodeURIComponent(parts[name] ?? '')),
    location.origin,
  )
  for (const [name, value] of Object.entries(query))
    if (value !== null && value !== undefined && value !== '')
      url.searchParams.set(name, String(value))
  const patience = AbortSignal.timeout(patienceMs)
  let response: Response
  let answer: unknown
  try {
    response = await fetch(url, {
      method,
      credentials: 'same-origin',
      signal: signal === undefined ? patience : AbortSignal.any([signal, patience]),
      // A question has no headers of its own, so that it is the one that index.html has asked
      // already.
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
