/**
 * A client that only calls and subscribes, for browsers that should load as little as possible. It
 * shares the login, the reconnects and the subscriptions with the full client, and leaves out the
 * batching and the data structures that only a busy server needs.
 */
import {
  consoleLog,
  createLiteEnv,
  defaultsRule,
  type LiteEnv,
  maskCredentials,
  unlessAborted,
  withTraceId,
} from '../../core/base/index.ts'
import { isAccepted, type ResponseFrame, valueIn } from '../../core/client/answer.ts'
import { ClientLogin, isRefusedLogin, refusalIn } from '../../core/client/auth-token.ts'
import {
  ClientClosedError,
  ConnectionLostError,
  NotConnectedError,
  RequestTimeoutError,
  TooManyPendingError,
} from '../../core/client/errors.ts'
import {
  HEARTBEAT_AFTER_MS,
  HEARTBEAT_CHECK_MS,
  HEARTBEAT_PREFIX,
  SILENT_CHECKS_MAX,
} from '../../core/client/heartbeat.ts'
import { isOrderlyStop, isStoppingRefusal, RESEND_MS } from '../../core/client/not-begun.ts'
import type { CallOptions, ClientOptions, ClientState, Dial } from '../../core/client/options.ts'
import { OwnerCallbacks } from '../../core/client/owner-callbacks.ts'
import { NodeSubscriptions } from '../../core/client/topics/node-subscriptions.ts'
import type {
  Message,
  SubscribeOptions,
  Subscription,
} from '../../core/client/topics/subscription.ts'
import {
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  Reconnector,
} from '../../core/transport/browser.ts'
import {
  encodeJson,
  encodeLabelledCall,
  InvalidOptionError,
  parseJson,
} from '../../core/wire/browser.ts'
import type { TypedClient } from './typed-client.ts'

export type LiteOptions = Pick<
  ClientOptions,
  'authToken' | 'defaults' | 'env' | 'onState' | 'timeoutMs' | 'tokenInUrl' | 'url'
>

/** These members work as those of the full client. `subscribe` does not take `presence`. */
export type LiteClient<A = unknown> = Pick<TypedClient<A>, 'call' | 'close' | 'state' | 'subscribe'>

interface Request {
  readonly text: string
  isSent: boolean
  /** Set once a node has refused the call because it is stopping. */
  refusal?: ResponseFrame
  cancelResend?: () => void
  /** Upkeep restores or ends a subscription, and makes sense only on the current connection. */
  readonly kind: 'call' | 'ack' | 'upkeep'
  answer(frame: ResponseFrame): void
  fail(error: unknown): void
}

const TIMEOUT_MS = 35_000
const PENDING_MAX = 10_000

export class LiteNodeClient {
  state: ClientState = 'connecting'
  /** Settles with the first connection attempt. */
  readonly opened: Promise<void>
  protected readonly env: LiteEnv
  readonly #options: LiteOptions
  readonly #url: string
  readonly #login: ClientLogin
  readonly #callbacks: OwnerCallbacks
  readonly #subscriptions: NodeSubscriptions
  readonly #reconnector: Reconnector
  readonly #requests = new Map<unknown, Request>()
  readonly #stopHeartbeat: () => void
  #connection: Connection | undefined
  #wasRefused = false
  #lastHeard = 0
  #silentChecks = 0

  constructor(dial: Dial, options: LiteOptions) {
    allowOnly(options, [
      'authToken',
      'defaults',
      'env',
      'onState',
      'timeoutMs',
      'tokenInUrl',
      'url',
    ])
    if (!defaultsRule.holds(options.defaults))
      throw new InvalidOptionError(`option 'defaults' must be ${defaultsRule.wanted}`)
    const env = options.env ?? createLiteEnv({ log: consoleLog })
    this.#options = options
    this.#url = maskCredentials(options.url)
    this.env = env
    this.#login = new ClientLogin(env, options)
    this.#callbacks = new OwnerCallbacks(env.log.scope('client'))
    this.#subscriptions = new NodeSubscriptions(
      env,
      {
        callbacks: this.#callbacks,
        connection: () => this.#connection,
        send: (text) => this.#connection?.send(text),
        ask: (u, text, kind) =>
          this.ask(u, text, kind === 'upkeep' ? kind : 'ack').then(isAccepted),
      },
      `pubsub_client_${env.random.ulid()}`,
    )
    const { promise, reject, resolve } = Promise.withResolvers<void>()
    this.opened = promise
    this.#reconnector = new Reconnector(
      { env, dial: (signal) => this.#login.dial(dial, options.url, { signal }) },
      {
        handlers: (connection) => {
          resolve()
          return this.#connected(connection)
        },
        onWaiting: (failure, closed) => {
          const error = (closed && refusalIn(closed)) ?? failure
          if (closed !== undefined) this.#wasRefused = this.#login.closed(closed)
          reject(error)
          if (this.state === 'connecting') this.#end(error)
          else if (this.state === 'connected' || isRefusedLogin(error))
            this.#setState('disconnected', error)
        },
      },
    )
    this.#stopHeartbeat = env.timers.every(HEARTBEAT_CHECK_MS, this.#heartbeat())
    this.#reconnector.start()
  }

  async call(fun: string, ...args: unknown[]): Promise<unknown> {
    const u = this.env.random.ulid()
    const frame = await this.ask(u, encodeLabelledCall(u, fun, encodeJson(args)), 'call')
    try {
      return valueIn(frame)
    } catch (error) {
      throw withTraceId(error, u)
    }
  }

  async subscribe(
    patterns: string | readonly string[],
    receive: (message: Message) => void,
    options: SubscribeOptions = {},
  ): Promise<Subscription> {
    allowOnly(options, ['backlogSeconds', 'onGap', 'onLost'])
    return this.#subscriptions.subscribe(patterns, receive, options)
  }

  async close(): Promise<void> {
    if (this.state !== 'closed') this.#end(new ClientClosedError('the client was closed'))
  }

  protected ask(
    u: string,
    text: string,
    kind: Request['kind'],
    {
      signal,
      timeoutMs = this.#options.timeoutMs ?? TIMEOUT_MS,
    }: Pick<CallOptions, 'signal' | 'timeoutMs'> = {},
  ): Promise<ResponseFrame> {
    if (this.state === 'closed')
      return Promise.reject(new ClientClosedError('the client is closed'))
    if (this.#requests.size >= PENDING_MAX && kind !== 'upkeep')
      return Promise.reject(new TooManyPendingError(`${PENDING_MAX} requests are already pending`))
    const { promise, reject, resolve } = Promise.withResolvers<ResponseFrame>()
    const request: Request = { text, isSent: false, kind, answer: resolve, fail: reject }
    const cancel = this.env.timers.after(timeoutMs, () => {
      const what = `${this.#url} within ${timeoutMs / 1000} s`
      if (request.refusal !== undefined && !request.isSent) return resolve(request.refusal)
      reject(
        request.isSent
          ? new RequestTimeoutError(`no answer from ${what}`)
          : new NotConnectedError(`no connection to ${what}, nothing was sent`),
      )
    })
    this.#requests.set(u, request)
    this.#send(request)
    return unlessAborted(promise, signal).finally(() => {
      cancel()
      request.cancelResend?.()
      this.#requests.delete(u)
    })
  }

  #send(request: Request): void {
    try {
      request.isSent ||= this.#connection?.send(request.text) === true
    } catch (error) {
      request.fail(error)
    }
  }

  #connected(connection: Connection): ConnectionHandlers {
    this.#connection = connection
    this.#heard()
    // Restore subscriptions first, so that no message caused by a waiting request is missed.
    this.#subscriptions.connected()
    for (const request of this.#requests.values()) this.#send(request)
    this.#setState('connected')
    return {
      message: (text) => this.#receive(text),
      malformed: () => {},
      close: (info) => this.#lost(info),
    }
  }

  #heard(): void {
    this.#silentChecks = 0
    this.#lastHeard = this.env.clock.wall()
  }

  #receive(text: string): void {
    this.#heard()
    let frame: ResponseFrame
    try {
      frame = Object(parseJson(text))
    } catch {
      return
    }
    if (frame.role === 'auth-expiring') void this.#login.renew(this.#connection)
    else if (frame.role === 'pubsub-ended') this.#subscriptions.ended(frame)
    else if (frame.role === 'pubsub-backlog') this.#subscriptions.noticed(frame)
    else if (!this.#subscriptions.notified(frame)) this.#answer(frame)
  }

  #answer(frame: ResponseFrame): void {
    const u = frame.operation_id ?? frame.u
    const request = this.#requests.get(u)
    if (request !== undefined && isStoppingRefusal(frame)) {
      // The next connection takes the call. A connection over HTTP does not end with its node, so
      // the call is also repeated on this one.
      request.isSent = false
      request.refusal = frame
      request.cancelResend?.()
      request.cancelResend = this.env.timers.after(RESEND_MS, () => this.#send(request))
    } else request?.answer(frame)
  }

  #lost(closed: CloseInfo): void {
    this.#connection = undefined
    const lastHeard = { wall: this.#lastHeard, monotonicMs: this.env.clock.monotonic() }
    this.#subscriptions.disconnected(lastHeard, this.#wasRefused)
    const message = `connection to ${this.#url} lost before the answer`
    for (const request of this.#requests.values()) {
      if (request.kind === 'call' && isOrderlyStop(closed)) request.isSent = false
      if (request.isSent || request.kind === 'upkeep')
        request.fail(new ConnectionLostError(message, { cause: closed.error }))
    }
  }

  /** Returns the periodic check, which sends a heartbeat and closes a connection that is silent. */
  #heartbeat(): () => void {
    let checks = 0
    return () => {
      if (++this.#silentChecks >= SILENT_CHECKS_MAX) this.#connection?.close()
      else if (++checks % (HEARTBEAT_AFTER_MS / HEARTBEAT_CHECK_MS) === 0)
        this.#connection?.send(encodeLabelledCall(`${HEARTBEAT_PREFIX}${checks}`, 'echo', '[null]'))
    }
  }

  #setState(state: ClientState, cause?: Error): void {
    this.state = state
    this.#callbacks.run('onState', () => this.#options.onState?.(state, cause))
  }

  #end(cause: Error): void {
    this.#setState('closed', cause)
    this.#stopHeartbeat()
    this.#reconnector.stop()
    this.#connection = undefined
    this.#subscriptions.close(cause)
    for (const request of this.#requests.values()) request.fail(cause)
  }
}

function allowOnly(options: object, names: readonly string[]): void {
  for (const [name, value] of Object.entries(options))
    if (value !== undefined && !names.includes(name))
      throw new InvalidOptionError(`mpreg/lite has no option '${name}'; use mpreg/client`)
}
