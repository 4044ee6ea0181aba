/**
 * A connection that sends each request as an HTTP request of its own, to the routes of
 * `createHandler`. Calls, and the long polls that follow jobs, need nothing else.
 */
import { createRealEnv, silentLog } from '../base/index.ts'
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
import { encodeCall, NO_TARGET } from './call-frame.ts'
import { HEARTBEAT_PREFIX } from './heartbeat.ts'
import { HttpPolls } from './http-polls.ts'
import type { ClientOptions, Dial } from './options.ts'

type Token = ClientOptions['authToken']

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
    if (options?.apiKey !== undefined)
      throw new InvalidOptionError("the transport 'http' sends no apiKey: use authToken")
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
  readonly #polls = new HttpPolls(createRealEnv({ log: silentLog }))
  readonly #closing = new AbortController()
  #handlers: ConnectionHandlers | undefined
  /** Whether cookies also go to another origin. */
  #credentials: 'include' | 'same-origin'

  constructor(url: string, token: Token) {
    this.remote = url
    this.#token = token
    this.#credentials = token === undefined ? 'include' : 'same-origin'
  }

  get isOpen(): boolean {
    return !this.#closing.signal.aborted
  }

  /** Checks the address and the login with a heartbeat. */
  async open({ connectTimeoutMs = CONNECT_TIMEOUT_MS, signal }: DialOptions): Promise<void> {
    const limits = [AbortSignal.timeout(connectTimeoutMs), ...(signal ? [signal] : [])]
    const heartbeat = encodeCall(`${HEARTBEAT_PREFIX}open`, 'echo', [null], NO_TARGET)
    const post = () => this.#post(heartbeat, AbortSignal.any(limits))
    const { status, text } = await post().catch(async (error: unknown) => {
      // A server that admits every origin takes no cookies, and the browser hides its answer then.
      if (this.#credentials !== 'include') throw error
      this.#credentials = 'same-origin'
      const answer = await post()
      // If cookies work now, the first failure had another cause.
      this.#credentials = 'include'
      return post().catch(() => {
        this.#credentials = 'same-origin'
        return answer
      })
    })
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
    const { signal: closed } = this.#closing
    let answer: string | undefined
    try {
      const { status, text } = await this.#polls.send(frame, (body, signal) =>
        this.#post(body, signal ? AbortSignal.any([closed, signal]) : closed),
      )
      answer = status === 200 ? text : refusalOf(frame, status, text)
      if (answer === undefined) throw this.#errorOf(status, text)
    } catch (error) {
      const { message, reason = message, status } = error as AccessDeniedError
      const isRefused = error instanceof AccessDeniedError
      const code = isRefused ? CLOSE_REFUSED + status : CLOSE_ABNORMAL
      this.#end({ code, reason, error: error as Error })
    }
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
      const credentials = this.#credentials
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
    "subscriptions, presence, publications, and calls that stream or have waitFor or id need a WebSocket, and this client has the transport 'http': use the output of a job, or connect to a node's WebSocket",
  )
}
