/**
 * A connection that sends each call as an HTTP request of its own, to the routes of
 * `createHandler`. The long polls that follow jobs share their requests.
 */
import { createLiteEnv, silentLog } from '../base/index.ts'
import {
  AccessDeniedError,
  CLOSE_REFUSED,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  type DialOptions,
  TransportConnectionError,
} from '../transport/browser.ts'
import {
  CALL_INTERRUPTED,
  encodeLabelledCall,
  InvalidOptionError,
  isPollFrame,
  POLL_BATCH_ROLE,
  type PollAnswers,
  type PollBatch,
  type PollFrame,
  RPC_CODES,
  withPollWait,
} from '../wire/browser.ts'
import { HEARTBEAT_PREFIX } from './heartbeat.ts'
import { HttpPolls } from './http-polls.ts'
import type { ClientOptions, Dial } from './options.ts'

type Token = ClientOptions['authToken']

interface Reply {
  readonly status: number
  readonly text: string
}

/** These frames end something that cannot have begun on this connection. */
const ENDINGS = /^\{"role":"(?:pubsub-unsubscribe|rpc-cancel|rpc-taken)"/
const CLOSE_ABNORMAL = 1006
const CONNECT_TIMEOUT_MS = 30_000
const PROBE_TIMEOUT_MS = 5_000
/** If a batch is too large for a proxy, its polls are sent one by one at this interval. */
const UNBATCHED_INTERVAL_MS = 1_000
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
  remote: string
  readonly headers = {}
  readonly identity = { method: 'none' } as const
  readonly bufferedBytes = 0
  readonly #token: Token
  readonly #env = createLiteEnv({ log: silentLog })
  readonly #polls = new HttpPolls(this.#env, (...batch) => this.#sendPolls(...batch))
  readonly #closing = new AbortController()
  #handlers: ConnectionHandlers | undefined
  #openCalls = 0
  /** Requests that fail together share one probe. */
  #probing: Promise<void> | undefined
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
    const post = () => this.#heartbeat(limits)
    const reply = await post().catch(async (error: unknown) => {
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
    if (!isAnswer(reply)) throw this.#errorOf(reply)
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

  /** A request whose fate is unknown fails alone, with the error that a lost socket would give. */
  async #exchange(frame: string): Promise<void> {
    const poll = longPollIn(frame)
    let answer: string
    try {
      answer = await (poll === undefined ? this.#call(frame) : this.#polls.add(poll))
    } catch (error) {
      if (error instanceof AccessDeniedError)
        return this.#end({
          code: CLOSE_REFUSED + error.status,
          reason: error.reason ?? error.message,
          error,
        })
      this.#probing ??= this.#probe(error as Error)
      await this.#probing
      const details = `the answer was lost: ${(error as Error).message}`
      answer = errorFrame(frame, RPC_CODES.executionFailed, CALL_INTERRUPTED, details)
    }
    if (this.isOpen) this.#handlers?.message(answer)
  }

  /**
   * Ends the connection if the server answers no heartbeat either. New calls then wait for the
   * reconnect. While a call is open, the connection stays, because its answer may still come.
   */
  async #probe(error: Error): Promise<void> {
    const limit = AbortSignal.timeout(PROBE_TIMEOUT_MS)
    const isUp = await this.#heartbeat([limit]).then(
      (reply) => isAnswer(reply) || reply.status === 429,
      () => false,
    )
    this.#probing = undefined
    if (!isUp && this.#openCalls === 0)
      this.#end({ code: CLOSE_ABNORMAL, reason: error.message, error })
  }

  #heartbeat(limits: readonly AbortSignal[]): Promise<Reply> {
    return this.#post(encodeLabelledCall(`${HEARTBEAT_PREFIX}open`, 'echo', '[null]'), limits)
  }

  async #call(frame: string, limits?: readonly AbortSignal[]): Promise<string> {
    this.#openCalls++
    const reply = await this.#post(frame, limits).finally(() => this.#openCalls--)
    return isAnswer(reply) ? reply.text : this.#refusalOf(frame, reply)
  }

  async #sendPolls(
    polls: readonly PollFrame[],
    waitMs: number,
    signal: AbortSignal,
  ): Promise<PollAnswers['answers']> {
    const batch: PollBatch = { role: POLL_BATCH_ROLE, wait_ms: waitMs, polls }
    const reply = await this.#post(JSON.stringify(batch), [signal])
    if (isAnswer(reply)) return (JSON.parse(reply.text) as PollAnswers).answers
    const isAlone = polls.length === 1
    const frames = polls.map((poll) => JSON.stringify(withPollWait(poll, isAlone ? waitMs : 0)))
    if (reply.status !== 413) return frames.map((frame) => this.#refusalOf(frame, reply))
    // The batch was refused for its size, which says nothing about each poll.
    if (!isAlone)
      await new Promise<void>((resolve) => this.#env.timers.after(UNBATCHED_INTERVAL_MS, resolve))
    return Promise.all(frames.map((frame) => this.#call(frame, [signal])))
  }

  /**
   * Returns the answer for a request that was refused before it began.
   * @throws If the login is refused, or if the request may have begun.
   */
  #refusalOf(frame: string, reply: Reply): string {
    const error = this.#errorOf(reply)
    // A proxy passes on no request that it finds too large.
    const message = messageIn(reply.text) ?? (reply.status === 413 ? error.message : undefined)
    const code = NOT_BEGUN[reply.status]
    if (code === undefined || message === undefined) throw error
    return errorFrame(frame, code, message, null)
  }

  async #post(body: string, limits: readonly AbortSignal[] = []): Promise<Reply> {
    const signal = AbortSignal.any([this.#closing.signal, ...limits])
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
      // With `trailingSlash`, Next.js would otherwise redirect every request.
      if (response.url?.endsWith(`${this.remote}/`)) this.remote += '/'
      return { status: response.status, text: await response.text() }
    } catch (cause) {
      const what = `POST ${this.remote} failed: ${Object(cause).message}`
      // This is how `fetch` reports every failure of the network.
      const advice =
        cause instanceof TypeError ? '. Check that the server is running and reachable' : ''
      throw new TransportConnectionError(what + advice, { cause })
    }
  }

  #errorOf({ status, text }: Reply): Error {
    const reason = messageIn(text)
    const what = `POST ${this.remote} was answered with ${status}`
    if (reason === undefined)
      return new TransportConnectionError(`${what}, and not by the handler of a node`)
    return [401, 403, 429, 503].includes(status)
      ? new AccessDeniedError(`${what}: ${reason}`, status, reason)
      : new TransportConnectionError(`${what}: ${reason}`)
  }
}

/** A page that a server sends for every path has the status 200 too. */
function isAnswer({ status, text }: Reply): boolean {
  return status === 200 && text.startsWith('{')
}

function longPollIn(frame: string): PollFrame | undefined {
  const request: unknown = frame.includes('"wait_seconds"') && JSON.parse(frame)
  return isPollFrame(request) && Number(request.cmds[0].kwargs.wait_seconds) > 0
    ? request
    : undefined
}

function errorFrame(frame: string, code: number, message: string, details: string | null): string {
  return JSON.stringify({ r: null, error: { code, message, details }, u: JSON.parse(frame).u })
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
