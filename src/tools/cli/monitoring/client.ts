/**
 * A client for the monitoring service of one node.
 *
 * It uses node:http instead of fetch, because fetch refuses some ports that a node may listen on
 * (10080, 6000, …), and a command that makes one request should not load a whole HTTP stack. A
 * response with an error status is returned like any other. The client throws only if there is no
 * valid response, and the error then gives the URL, what happened and what to do.
 */
import { parsedObject } from '../../../core/base/index.ts'
import { CommandFailure } from '../output/outcome.ts'

// A regular import of node:http would also load the client behind `fetch`, which takes 20 ms.
const { request: requestHttp } = process.getBuiltinModule('node:http')
const { request: requestHttps } = process.getBuiltinModule('node:https')

export interface MonitorAnswer {
  /** The requested URL for use in messages, truncated if it is long. */
  readonly url: string
  readonly status: number
  readonly contentType: string
  /** The raw body. It is not decoded, because profiles and archives are not text. */
  readonly bytes: Buffer
  /** The time from sending the request to receiving the last byte. */
  readonly latencyMs: number
}

export interface JsonAnswer {
  readonly url: string
  readonly status: number
  /** The JSON text as received, which preserves the exact notation of every number. */
  readonly text: string
  readonly body: Readonly<Record<string, unknown>>
  readonly latencyMs: number
}

interface GetOptions {
  readonly timeoutMs?: number
  readonly signal?: AbortSignal | undefined
  readonly headers?: Readonly<Record<string, string>> | undefined
}

/**
 * The maximum response size. It is larger than heap snapshots and the catalogs of large fabrics.
 */
const ANSWER_BYTES_MAX = 512 * 1024 * 1024

/**
 * The maximum length of a URL in an error message. A name that the user pasted into the URL can be
 * arbitrarily long.
 */
const URL_SHOWN = 300

/**
 * Matches the POST requests that change nothing: dry runs, sign-in codes, profiles and logs.
 */
const CHANGES_NOTHING = /\?dry_run=true$|^\/mgmt\/v1\/(?:session\/|profiles\?|logs[?/])/

/**
 * The message for a change request that got no answer. Even a node that was killed may still apply
 * the change, because it resumes unfinished work when it restarts.
 */
const UNCERTAIN =
  'Whether the change was made is not known: mpreg audit list shows it once the node answers again.'

/** Thrown when no HTTP server answers at the URL. */
export class MonitorUnreachableError extends CommandFailure {
  readonly code = 'monitor_unreachable'

  constructor(
    url: string,
    { cause, isOrdered, reason }: { cause: unknown; isOrdered: boolean; reason: string },
  ) {
    super(
      isOrdered
        ? `Error: ${url} has not answered: ${reason}. ${UNCERTAIN}`
        : `Error: ${url} cannot be reached: ${reason}. Check the address, and that the node runs with monitoring on.`,
      { cause },
    )
  }
}

/** Thrown when the connection was not refused, but no complete response arrived in time. */
export class MonitorTimeoutError extends CommandFailure {
  readonly code = 'monitor_timeout'
  /** Whether the connection was accepted before the timeout. */
  readonly wasConnected: boolean

  constructor(
    url: string,
    {
      cause,
      isOrdered,
      timeoutMs,
      wasConnected,
    }: { cause: unknown; isOrdered: boolean; timeoutMs: number; wasConnected: boolean },
  ) {
    super(
      `Error: ${url} did not answer within ${timeoutMs / 1000} s. Is the node overloaded or paused? ${isOrdered ? UNCERTAIN : '--timeout waits longer.'}`,
      { cause },
    )
    this.wasConnected = wasConnected
  }
}

/** Thrown when the response is not one that a monitoring service would send. */
class MonitorAnswerError extends CommandFailure {
  readonly code = 'monitor_bad_answer'

  constructor(url: string, reason: string) {
    super(`Error: ${url} answered with ${reason}.`)
  }
}

export class MonitorClient {
  /** The base URL of the service, without a trailing slash. */
  readonly url: string
  readonly #token: string | undefined
  /** The timeout for a complete response. */
  readonly #timeoutMs: number
  readonly #signal: AbortSignal | undefined

  /**
   * @param init `url` is the base URL, and may include a path prefix and a trailing slash. `token`
   *   is the bearer token to send. `signal` aborts all requests.
   */
  constructor(init: {
    readonly url: string
    readonly token?: string | undefined
    readonly timeoutMs: number
    readonly signal?: AbortSignal
  }) {
    this.url = init.url.replace(/(?<!\/)\/+$/, '')
    this.#token = init.token
    this.#timeoutMs = init.timeoutMs
    this.#signal = init.signal
  }

  /**
   * Returns a copy of this client with a different timeout or abort signal.
   * @param changes The options to set on the copy. `signal` aborts all its requests.
   */
  with(changes: { readonly signal?: AbortSignal; readonly timeoutMs?: number }): MonitorClient {
    const { url } = this
    return new MonitorClient({ url, token: this.#token, timeoutMs: this.#timeoutMs, ...changes })
  }

  /**
   * Sends a request and returns the raw response. The request is a POST if `body` is given.
   * @throws {MonitorUnreachableError} If no HTTP server answers.
   * @throws {MonitorTimeoutError} If the response does not arrive in time.
   * @throws {MonitorAnswerError} If the response is an event stream or is too large.
   */
  async get(
    path: string,
    { headers = {}, signal = this.#signal, timeoutMs = this.#timeoutMs }: GetOptions = {},
    body?: string,
  ): Promise<MonitorAnswer> {
    const target = `${this.url}${path}`
    const shown = target.length > URL_SHOWN ? `${target.slice(0, URL_SHOWN)}…` : target
    const deadline = AbortSignal.timeout(timeoutMs)
    const ending = signal === undefined ? deadline : AbortSignal.any([deadline, signal])
    let wasConnected = false
    const onConnected = () => {
      wasConnected = true
    }
    try {
      const sent = { ...headers, ...(this.#token && { authorization: `Bearer ${this.#token}` }) }
      const answer = await exchange(target, sent, ending, onConnected, body)
      return { ...answer, url: shown }
    } catch (error) {
      if (signal?.aborted || error instanceof CommandFailure) throw error
      const isOrdered = wasConnected && body !== undefined && !CHANGES_NOTHING.test(path)
      if (deadline.aborted)
        throw new MonitorTimeoutError(shown, { cause: error, isOrdered, timeoutMs, wasConnected })
      const reason = reasonOf(error)
      throw new MonitorUnreachableError(shown, { cause: error, isOrdered, reason })
    }
  }

  /**
   * Like {@link get}, with the same errors, for an endpoint that returns a JSON object. Some nodes
   * answer an unknown path with plain text, which is converted to an error body.
   */
  async getJson(path: string, options?: GetOptions): Promise<JsonAnswer> {
    return asJson(await this.get(path, options))
  }

  /** Posts a JSON body to request a change. Throws the same errors as {@link get}. */
  async postJson(path: string, body: object, headers?: GetOptions['headers']): Promise<JsonAnswer> {
    return asJson(await this.get(path, { headers }, JSON.stringify(body)))
  }
}

function exchange(
  target: string,
  headers: Readonly<Record<string, string>>,
  signal: AbortSignal,
  onConnected: () => void,
  body?: string,
): Promise<MonitorAnswer> {
  const started = performance.now()
  return new Promise((resolve, reject) => {
    const send = target.startsWith('https:') ? requestHttps : requestHttp
    const request = send(
      target,
      {
        signal,
        agent: false,
        method: body === undefined ? 'GET' : 'POST',
        headers: {
          accept: 'application/json, */*',
          ...(body !== undefined && { 'content-type': 'application/json' }),
          ...headers,
        },
      },
      (response) => {
        const contentType = response.headers['content-type'] ?? ''
        const refuse = (reason: string) => {
          reject(new MonitorAnswerError(target, reason))
          response.destroy()
        }
        if (contentType.startsWith('text/event-stream'))
          return refuse('a stream of events, which has no end')
        const chunks: Buffer[] = []
        let size = 0
        response.on('data', (chunk: Buffer) => {
          size += chunk.length
          if (size > ANSWER_BYTES_MAX) return refuse(`more than ${ANSWER_BYTES_MAX} bytes`)
          chunks.push(chunk)
        })
        response.on('error', reject)
        response.on('end', () =>
          resolve({
            url: target,
            status: response.statusCode ?? 0,
            contentType,
            bytes: Buffer.concat(chunks),
            latencyMs: performance.now() - started,
          }),
        )
      },
    )
    request.on('error', reject)
    // Every request has its own connection.
    request.on('socket', (socket) => socket.once('connect', onConnected))
    request.end(body)
  })
}

/**
 * Parses a response as a JSON object. A plain-text error response is converted to an error body.
 * @throws {MonitorAnswerError} If a successful response is not a JSON object, or the server demands
 *   a WebSocket upgrade.
 */
export function asJson({ bytes, latencyMs, status, url }: MonitorAnswer): JsonAnswer {
  const text = bytes.toString('utf8')
  const body = parsedObject(text)
  if (body !== undefined) return { url, status, text, body, latencyMs }
  if (status === 426)
    throw new MonitorAnswerError(
      url,
      'a WebSocket upgrade: this is the URL of the node itself, not of its monitoring service',
    )
  if (status === 200)
    throw new MonitorAnswerError(
      url,
      'something that is not a JSON object. Is this the monitoring service of a node?',
    )
  const error = { status: 'error', message: text.trim() || `HTTP status ${status}` }
  return { url, status, text: JSON.stringify(error), body: error, latencyMs }
}

const reasons: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nothing listens there (ECONNREFUSED)',
  ENOTFOUND: 'the host name is not known (ENOTFOUND)',
  EAI_AGAIN: 'the name server does not answer (EAI_AGAIN)',
  ECONNRESET: 'the connection was cut (ECONNRESET)',
  EHOSTUNREACH: 'there is no route to that host (EHOSTUNREACH)',
  HPE_INVALID_CONSTANT: 'the server there does not speak HTTP',
  EPROTO: 'the server there does not speak TLS (EPROTO); try http:',
}

function reasonOf(error: unknown): string {
  const { code, message } = error as { code?: string; message?: string }
  return reasons[code ?? ''] ?? (message || code || String(error))
}
