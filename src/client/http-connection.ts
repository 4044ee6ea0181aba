/**
 * A connection that sends each request as an HTTP request of its own, to the routes of
 * `createHandler`. Calls, and the long polls that follow jobs, need nothing else.
 */
import {
  AccessDeniedError,
  CLOSE_REFUSED,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  type DialOptions,
  TransportConnectionError,
} from '../transport/browser.ts'
import { InvalidOptionError, RPC_CODES } from '../wire/browser.ts'
import type { ClientOptions, Dial } from './api.ts'
import { encodeCall, NO_TARGET } from './call-frame.ts'
import { HEARTBEAT_PREFIX } from './heartbeat.ts'

type Token = ClientOptions['authToken']

/**
 * A browser opens six connections to a server of HTTP/1.1, and the page needs some too. Further
 * polls therefore wait only briefly.
 */
const LONG_POLLS_MAX = 3
const POLLS: readonly unknown[] = ['queue_job_output', 'queue_job_status']
/** These frames end something that cannot have begun on this connection. */
const ENDINGS = /^\{"role":"(?:pubsub-unsubscribe|rpc-cancel|rpc-taken)"/
const CLOSE_ABNORMAL = 1006
const CONNECT_TIMEOUT_MS = 30_000
/** With these statuses, the handler says that it has not begun a request. */
const NOT_BEGUN: Readonly<Record<number, number>> = {
  400: 400,
  413: 413,
  429: RPC_CODES.rateLimited,
  503: RPC_CODES.overloaded,
}

/**
 * The URL of the dial is the path of the handler.
 * @param token It is read for each request, so that no call fails because a token has expired.
 */
export function dialOverHttp(token?: Token): Dial {
  return async (url, options) => {
    const connection = new HttpConnection(`${url.replace(/\/+$/, '')}/rpc`, token)
    await connection.open(options ?? {})
    return connection
  }
}

class HttpConnection implements Connection {
  readonly id = 'http'
  readonly kind = 'client'
  readonly protocol = 'ws'
  readonly dialed = true
  readonly remote: string
  readonly headers = {}
  readonly identity = { method: 'none' } as const
  readonly bufferedBytes = 0
  readonly #token: Token
  readonly #closing = new AbortController()
  #handlers: ConnectionHandlers | undefined
  #longPolls = 0

  constructor(url: string, token: Token) {
    this.remote = url
    this.#token = token
  }

  get isOpen(): boolean {
    return !this.#closing.signal.aborted
  }

  /** Checks the address and the login with a heartbeat. */
  async open({ connectTimeoutMs = CONNECT_TIMEOUT_MS, signal }: DialOptions): Promise<void> {
    const limits = [AbortSignal.timeout(connectTimeoutMs), ...(signal ? [signal] : [])]
    const heartbeat = encodeCall(`${HEARTBEAT_PREFIX}open`, 'echo', [null], NO_TARGET)
    const { status, text } = await this.#post(heartbeat, AbortSignal.any(limits))
    // A page that a server sends for every path has the status 200 too.
    if (status !== 200 || !text.startsWith('{')) throw this.#errorOf(status, text)
  }

  attach(handlers: ConnectionHandlers): void {
    this.#handlers = handlers
  }

  send(text: string): boolean {
    if (!this.isOpen) return false
    if (text.startsWith('{"role":"rpc",')) void this.#exchange(text)
    else if (!ENDINGS.test(text)) throw needsSocket()
    return true
  }

  sendStream(): Promise<void> {
    return Promise.reject(needsSocket())
  }

  ping(): Promise<number> {
    return Promise.reject(needsSocket())
  }

  close(code = 1000, reason = ''): void {
    this.#end({ code, reason })
  }

  #end(info: CloseInfo): void {
    if (!this.isOpen) return
    this.#closing.abort()
    queueMicrotask(() => this.#handlers?.close(info))
  }

  /** A request whose fate is unknown ends the connection, as it would on a socket. */
  async #exchange(frame: string): Promise<void> {
    const brief = briefPollOf(frame)
    const isLong = brief !== undefined && this.#longPolls < LONG_POLLS_MAX
    if (isLong) this.#longPolls++
    let answer: string | undefined
    try {
      const sent = isLong ? frame : (brief ?? frame)
      const { status, text } = await this.#post(sent, this.#closing.signal)
      answer = status === 200 ? text : refusalOf(frame, status, text)
      if (answer === undefined) throw this.#errorOf(status, text)
    } catch (error) {
      const { message, reason = message, status } = error as AccessDeniedError
      const isRefused = error instanceof AccessDeniedError
      const code = isRefused ? CLOSE_REFUSED + status : CLOSE_ABNORMAL
      this.#end({ code, reason, error: error as Error })
    }
    if (isLong) this.#longPolls--
    if (answer !== undefined && this.isOpen) this.#handlers?.message(answer)
  }

  async #post(body: string, signal: AbortSignal): Promise<{ status: number; text: string }> {
    const source = this.#token
    const post = async (needsNew: boolean): Promise<Response> => {
      const token = typeof source === 'function' ? await source({ needsNew }) : source
      const headers = {
        'Content-Type': 'application/json',
        ...(token && { Authorization: `Bearer ${token}` }),
      }
      const credentials = source === undefined ? 'include' : 'same-origin'
      return fetch(this.remote, { method: 'POST', headers, body, credentials, signal })
    }
    try {
      let response = await post(false)
      if (response.status === 401 && typeof source === 'function') {
        await response.text()
        response = await post(true)
      }
      return { status: response.status, text: await response.text() }
    } catch (cause) {
      throw new TransportConnectionError(`POST ${this.remote} failed: ${Object(cause).message}`, {
        cause,
      })
    }
  }

  #errorOf(status: number, text: string): Error {
    const reason = messageIn(text)
    const what = `POST ${this.remote} was answered with ${status}`
    if (reason === undefined)
      return new TransportConnectionError(`${what}, and not by the handler of a node`)
    return [401, 403, 429, 503].includes(status)
      ? new AccessDeniedError(`${what}: ${reason}`, status, reason)
      : new TransportConnectionError(`${what}: ${reason}`)
  }
}

/** Returns the same request with a wait of one second, or undefined if it is no long poll. */
function briefPollOf(frame: string): string | undefined {
  const request = frame.includes('"wait_seconds"') ? JSON.parse(frame) : undefined
  const [{ fun, kwargs }] = request?.cmds ?? [{}]
  if (!POLLS.includes(fun) || !(kwargs?.wait_seconds > 1)) return undefined
  kwargs.wait_seconds = 1
  return JSON.stringify(request)
}

/** Returns the answer for a request that the handler has refused without beginning it. */
function refusalOf(frame: string, status: number, text: string): string | undefined {
  const [code, message] = [NOT_BEGUN[status], messageIn(text)]
  if (code === undefined || message === undefined) return undefined
  return JSON.stringify({
    r: null,
    error: { code, message, details: null },
    u: JSON.parse(frame).u,
  })
}

/** Returns undefined if the text is not an error of the handler, such as the page of a proxy. */
function messageIn(text: string): string | undefined {
  try {
    const { code, message } = JSON.parse(text).error
    return typeof code === 'string' && typeof message === 'string' ? message : undefined
  } catch {
    return undefined
  }
}

function needsSocket(): InvalidOptionError {
  return new InvalidOptionError(
    "subscriptions, presence, publications and streamed calls need a WebSocket, and this client has the transport 'http': use the output of a job, or connect to a node's WebSocket",
  )
}
