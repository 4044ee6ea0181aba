/**
 * The implementation of the single-node client. It keeps one connection and reconnects when that is
 * lost, tracks the requests that are waiting for answers, and restores subscriptions on each new
 * connection. Its interface is documented in api.ts.
 */

import type { CacheOptions } from '../../cache/client/cache-api.ts'
import {
  type Cancel,
  consoleLogWith,
  createRealEnv,
  DeadlineQueue,
  detachedContext,
  type Env,
  type LogScope,
  maskCredentials,
  TransientMap,
} from '../../core/base/index.ts'
import { outcomeOf, type ResponseFrame } from '../../core/client/answer.ts'
import { ClientLogin, isRefusedLogin, refusalIn } from '../../core/client/auth-token.ts'
import { encodeCall, NO_TARGET } from '../../core/client/call-frame.ts'
import { checkOptions } from '../../core/client/check-options.ts'
import type { Moment } from '../../core/client/elapsed-time.ts'
import {
  ClientClosedError,
  ConnectionLostError,
  NotConnectedError,
  RequestTimeoutError,
  rpcErrorOf,
  TooManyPendingError,
} from '../../core/client/errors.ts'
import { createFollowed, type Followed } from '../../core/client/followed-requests.ts'
import type { MessageHeaders } from '../../core/client/headers.ts'
import {
  HEARTBEAT_AFTER_MS,
  HEARTBEAT_CHECK_MS,
  HEARTBEAT_PREFIX,
  SILENT_CHECKS_MAX,
} from '../../core/client/heartbeat.ts'
import {
  MACHINE_REDIAL_MS,
  MachineSession,
  type Repetition,
  withRepetition,
} from '../../core/client/machine-session.ts'
import { type CallLink, NodeCalls } from '../../core/client/node-calls.ts'
import { isStoppingRefusal, RESEND_MS } from '../../core/client/not-begun.ts'
import type {
  CallOptions,
  ClientOptions,
  ClientState,
  ClientStats,
  Dial,
  RequestOptions,
  Response,
} from '../../core/client/options.ts'
import { OwnerCallbacks } from '../../core/client/owner-callbacks.ts'
import {
  type CacheKind,
  failRequest,
  isFirstAttemptOfCall,
  mayHaveRun,
  type Pending,
  type ResponseKind,
} from '../../core/client/pending-request.ts'
import {
  NodeSubscriptions,
  type SubscriptionLink,
} from '../../core/client/topics/node-subscriptions.ts'
import {
  type MessageIdentity,
  Publisher,
  type PublisherLink,
} from '../../core/client/topics/publisher.ts'
import type { Subscription } from '../../core/client/topics/subscription.ts'
import type { TracedCall } from '../../core/client/traced-call.ts'
import {
  CLOSE_POLICY_VIOLATION,
  CLOSE_TOO_BIG,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  type DialOptions,
  MessageTooLargeError,
  Reconnector,
} from '../../core/transport/browser.ts'
import {
  type ClientLoss,
  type CommandInit,
  parseJson,
  type RawJson,
  SIZE_LIMIT_TEXT,
  scanPlainResult,
} from '../../core/wire/browser.ts'
import type { Client, Functions } from './api.ts'
import { ClientBase, type SubscribeArguments } from './client-base.ts'

export const REQUEST_TIMEOUT_MS = 35_000
/** How long to wait for the acknowledgement of a publish, subscribe or unsubscribe request. */
const ACK_TIMEOUT_MS = 10_000
const NO_OPTIONS: CallOptions = NO_TARGET
const PENDING_MAX = 10_000

/**
 * Connects to a node. If the connection is lost later, the client reconnects in the background.
 * @throws {TransportError} If the first connection attempt fails.
 */
export async function connectWith<F = Functions>(
  dial: Dial,
  options: ClientOptions,
): Promise<Client<F>> {
  return (await openNodeClient(dial, options)) as unknown as Client<F>
}

/** Like `connectWith`, but returns the concrete class, for use inside this module. */
export async function openNodeClient(
  dial: Dial,
  options: ClientOptions,
  login?: ClientLogin,
): Promise<NodeClient> {
  const client = new NodeClient(dial, options, login)
  await client.open()
  return client
}

export class NodeClient extends ClientBase {
  /** Whether the node closed the last connection because of the login. */
  wasRefused = false
  readonly #options: ClientOptions
  readonly #login: ClientLogin
  /** The default timeout, for requests that do not set their own. */
  readonly #timeoutMs: number
  readonly #env: Env
  readonly #log: LogScope
  readonly #callLog: LogScope
  readonly #callbacks: OwnerCallbacks
  readonly #id: string
  readonly #pending = new TransientMap<Pending>()
  readonly #deadlines: DeadlineQueue<Pending>
  readonly #subscriptions: NodeSubscriptions
  readonly #publisher: Publisher
  readonly #reconnector: Reconnector
  readonly #followed: Followed
  readonly #calls: NodeCalls
  readonly #stopHeartbeat: () => void
  #connection: Connection | undefined
  #cancelResend: Cancel | undefined
  /** Whether the node on the current connection accepts batches of publications. */
  #takesBatches = false
  /** Set once an answer shows that the node is one of several processes on a machine. */
  #machine: MachineSession | undefined
  #state: ClientState = 'connecting'
  #opening: { resolve(): void; reject(error: Error): void } | undefined
  #lastSentMs: number
  #lastHeard = 0
  #silentChecks = 0
  #lastFailure: Error | undefined
  #badFrameLogged = false
  #requestsSent = 0
  #framesIgnored = 0
  #connects = 0

  constructor(dial: Dial, options: ClientOptions, login?: ClientLogin) {
    checkOptions('connect', options)
    const env = options.env ?? createRealEnv({ log: consoleLogWith(options.logDebugScopes) })
    super(env, options)
    // Only messages read the URL from there.
    this.#options = { ...options, url: maskCredentials(options.url) }
    this.#timeoutMs = options.timeoutMs ?? REQUEST_TIMEOUT_MS
    this.#env = env
    this.#login = login ?? new ClientLogin(env, options)
    const { clock, log, random, timers } = env
    this.#log = log.scope('client')
    this.#callbacks = new OwnerCallbacks(this.#log)
    this.#callLog = log.scope('client.api')
    this.#id = `pubsub_client_${random.ulid()}`
    this.#lastSentMs = clock.monotonic()
    this.#deadlines = new DeadlineQueue<Pending>({
      clock,
      timers,
      onExpire: (pending) => {
        this.#abandon(pending)
        const seconds = Math.round(pending.timeoutMs) / 1000
        this.#fail(
          pending,
          pending.sent
            ? new RequestTimeoutError(`no answer from ${this.#options.url} within ${seconds} s`)
            : (pending.refusal ?? this.#notConnected(`within ${seconds} s`)),
        )
      },
    })
    const { apiKey, connectTimeoutMs, release, tls } = options
    const program = options.program && { ...options.program, release }
    const dialOptions: DialOptions = { apiKey, connectTimeoutMs, program, tls }
    // Subscribers run in the context of the connection, and any request may cause a dial.
    const inContext = detachedContext()
    const shared = {
      send: (text: string) => this.#sendUntracked(text),
      callbacks: this.#callbacks,
    }
    const link: SubscriptionLink = {
      ...shared,
      connection: () => this.#connection,
      ask: (u, text, kind) => this.#ask(u, text, kind, ACK_TIMEOUT_MS),
    }
    this.#subscriptions = new NodeSubscriptions(env, link, this.#id)
    this.#publisher = this.#createPublisher()
    this.#followed = createFollowed({
      ...shared,
      url: this.#options.url,
      log: this.#log,
      ask: (...request) => this.#askInOrder(...request),
    })
    const calls: CallLink = {
      ask: (u, text, kind, timeoutMs, signal, fun, traceKey) =>
        this.#askInOrder(u, text, kind, timeoutMs, signal, fun, traceKey),
      isDisconnected: () => this.#state === 'disconnected',
    }
    this.#calls = new NodeCalls(env, calls, this.#followed, options, this.#timeoutMs)
    this.#reconnector = new Reconnector(
      {
        env,
        dial: (signal) =>
          inContext(() => this.#login.dial(dial, options.url, { ...dialOptions, signal })),
      },
      {
        handlers: (connection) => this.#connected(connection),
        onWaiting: (error, closed) => this.#onConnectionFailure(error, closed),
      },
    )
    this.#stopHeartbeat = timers.every(HEARTBEAT_CHECK_MS, () => this.#heartbeat())
  }

  #createPublisher(): Publisher {
    const link: PublisherLink = {
      ask: (u, text) => this.#ask(u, text, 'ack', ACK_TIMEOUT_MS),
      takesBatch: (messages) =>
        this.#takesBatches &&
        this.#machine?.isHolding !== true &&
        this.#waitingCount + messages <= (this.#options.pendingMax ?? PENDING_MAX),
      askBatch: (u, text, messages) => {
        if (!this.#sendUntracked(text)) return undefined
        this.#requestsSent += messages
        return this.#ask(u, undefined, 'batch', ACK_TIMEOUT_MS)
      },
      writeNow: () => this.#connection?.flush?.(),
    }
    return new Publisher(this.#env, link, this.#id, this.#options.tracer)
  }

  /**
   * The number of requests that are waiting for an answer. Each publication in a batch counts as
   * one.
   */
  get #waitingCount(): number {
    return this.#pending.size + this.#publisher.extraPending
  }

  get state(): ClientState {
    return this.#state
  }

  get untyped(): Client {
    return this as unknown as Client
  }

  /**
   * The time of the last inbound frame, read when a connection has just ended. No message from
   * before that time was missed.
   */
  get lastHeard(): Moment {
    return { wall: this.#lastHeard, monotonicMs: this.#env.clock.monotonic() }
  }

  open(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#opening = { resolve, reject }
      this.#reconnector.start()
    })
  }

  #connected(connection: Connection): ConnectionHandlers {
    const { clock } = this.#env
    this.#connection = connection
    this.#takesBatches = false
    this.#connects++
    if (this.#log.debugOn)
      this.#log.debug(
        `connected url=${this.#options.url} connection=${connection.id} reconnects=${this.#connects - 1}`,
      )
    this.#lastSentMs = clock.monotonic()
    this.#lastHeard = clock.wall()
    this.#silentChecks = 0
    this.#badFrameLogged = false
    const waiting = this.#pending.values()
    this.#machine?.greet()
    // Restore subscriptions first, so that no message caused by a waiting request is missed.
    this.#subscriptions.connected()
    this.#machine?.repeatInterrupted()
    this.#sendWaiting(waiting)
    this.#setState('connected')
    this.#opening?.resolve()
    this.#opening = undefined
    return {
      message: (text) => this.#handleFrame(text),
      malformed: (error) => this.#badFrame(error),
      close: (info) => this.#lost(info),
    }
  }

  /** Handles a failed connection attempt or the end of a connection. */
  #onConnectionFailure(failure: Error, closed: CloseInfo | undefined): void {
    const error = (closed && refusalIn(closed)) ?? failure
    if (closed !== undefined) this.wasRefused = this.#login.closed(closed)
    this.#lastFailure = error
    if (closed === undefined) this.#machine?.dialFailed(error)
    if (this.#log.debugOn)
      this.#log.debug(`not connected url=${this.#options.url}: ${error.message}`)
    if (this.#opening !== undefined) {
      this.#opening.reject(error)
      this.#opening = undefined
      this.#end(error)
    } else if (this.#options.reconnect === false) this.#end(error, closed)
    // The application learns of each refusal, because the user may have to log in again.
    else if (this.#state !== 'disconnected' || isRefusedLogin(error))
      this.#setState('disconnected', error)
  }

  #setState(state: ClientState, cause?: Error): void {
    this.#state = state
    this.#callbacks.run('onState', () => this.#options.onState?.(state, cause))
  }

  /**
   * Skips an invalid frame. Only the first one on each connection is logged, because a server that
   * sends one will send more.
   */
  #badFrame(error: unknown): void {
    this.#framesIgnored++
    if (this.#badFrameLogged) return
    this.#badFrameLogged = true
    this.#log.warn(
      `${this.#options.url} sent a frame that is not a JSON object; it is skipped, and further ones are not logged: ${error}`,
    )
  }

  #notConnected(when: string): NotConnectedError {
    const cause = this.#lastFailure
    const why = cause === undefined ? '' : `: ${cause.message}`
    return new NotConnectedError(
      `no connection to ${this.#options.url} ${when}, nothing was sent${why}`,
      { cause },
    )
  }

  #handleFrame(text: string): void {
    this.#silentChecks = 0
    this.#lastHeard = this.#env.clock.wall()
    let frame: ResponseFrame
    try {
      const plain = scanPlainResult(text)
      frame = plain ?? (parseJson(text) as ResponseFrame)
    } catch (error) {
      this.#badFrame(error)
      return
    }
    if (typeof frame !== 'object' || frame === null)
      this.#badFrame(`it is ${frame === null ? 'null' : `a ${typeof frame}`}`)
    else if (frame.role === 'auth-expiring') void this.#login.renew(this.#connection)
    else if (frame.role === 'pubsub-ended') this.#subscriptions.ended(frame)
    else if (frame.role === 'pubsub-backlog') this.#subscriptions.noticed(frame)
    else if (frame.role !== 'pubsub-notification' && frame.role !== 'pubsub-notification-batch')
      this.#handleAnswer(frame, text)
    else if (!this.#subscriptions.notified(frame)) this.#framesIgnored++
  }

  #lost(info: CloseInfo): void {
    this.#connection = undefined
    this.#subscriptions.disconnected(this.lastHeard, this.wasRefused)
    const cause = info.error ?? refusalIn(info) ?? new Error(`${info.code} ${info.reason}`.trim())
    if (this.#log.debugOn)
      this.#log.debug(
        `connection lost url=${this.#options.url} waiting=${this.#pending.size}: ${cause.message}`,
      )
    // The node closed the connection deliberately. Warn, because this is not a transient failure.
    if (info.code === CLOSE_POLICY_VIOLATION)
      this.#log.warn(`${this.#options.url} closed the connection: ${info.reason}`)
    const tooLarge = this.#tooLarge(info)
    const machine = this.#machine?.outlives(info) ? this.#machine : undefined
    for (const pending of this.#pending.values()) {
      if (!pending.sent && pending.kind !== 'upkeep') continue
      if (machine?.keep(pending, info)) continue
      if (!mayHaveRun(pending, info) && this.#holdForResend(pending)) continue
      this.#unregister(pending)
      if (pending === tooLarge?.pending) {
        pending.reject(tooLarge.error)
        continue
      }
      this.#fail(pending, this.#lostError(cause, mayHaveRun(pending, info)))
    }
    if (machine !== undefined) this.#reconnector.retryAfter(MACHINE_REDIAL_MS)
  }

  #lostError(cause: Error, mayHaveRun: boolean): ConnectionLostError {
    const message = `connection to ${this.#options.url} lost before the answer: ${cause.message}`
    return new ConnectionLostError(message, { cause, mayHaveRun })
  }

  /**
   * Called for the first answer that shows that the node is one of several processes on a machine.
   */
  #startMachineSession(): void {
    this.#machine = new MachineSession({
      send: (text) => this.#sendUntracked(text),
      isPending: (pending) => this.#pending.get(pending.u) === pending,
      fail: (pending, cause) => {
        this.#unregister(pending)
        this.#fail(pending, this.#lostError(cause, true))
      },
    })
    this.#machine.greet()
  }

  /**
   * Resends a call that another `NodeClient` had sent to a different process on the same machine.
   */
  repeat<T>(
    { frame, kind, traceKey, u }: Repetition,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<T> {
    return this.#ask(u, frame, kind, timeoutMs, signal, undefined, traceKey)
  }

  /**
   * If the node closed the connection because a message was too large, returns the largest request
   * sent and the error to reject it with.
   */
  #tooLarge({
    code,
    reason,
  }: CloseInfo): { readonly pending: Pending; readonly error: Error } | undefined {
    if (code !== CLOSE_TOO_BIG) return undefined
    const [pending] = [...this.#pending.values()]
      .filter(({ sent }) => sent)
      .sort((a, b) => b.characters - a.characters)
    const bytesMax = SIZE_LIMIT_TEXT.read(reason)
    if (pending === undefined || bytesMax === undefined) return undefined
    const advice = `: ${this.#options.url} accepts no larger messages (client_message_bytes_max)`
    return { pending, error: new MessageTooLargeError(pending.characters, bytesMax, advice) }
  }

  async close(): Promise<void> {
    const handingOver = this.#state === 'connected' ? this.handOver() : undefined
    if (handingOver !== undefined) await handingOver
    if (this.#state !== 'closed') this.#end(new ClientClosedError('the client was closed'))
  }

  #end(cause: Error, closed?: CloseInfo): void {
    this.#publisher.flush()
    this.losses.report()
    this.rejectionLease.close()
    this.#setState('closed', cause)
    this.#stopHeartbeat()
    this.#cancelResend?.()
    this.#reconnector.stop()
    this.#connection = undefined
    const error =
      cause instanceof ClientClosedError ? cause : new ConnectionLostError(cause.message, { cause })
    const notBegun = new ConnectionLostError(cause.message, { cause, mayHaveRun: false })
    this.#subscriptions.close(error)
    for (const pending of this.#pending.values()) {
      this.#unregister(pending)
      if (!pending.sent && error !== cause) pending.reject(this.#notConnected('any more'))
      else if (!mayHaveRun(pending, closed)) pending.reject(notBegun)
      else pending.reject(error === cause ? error : withRepetition(error, pending))
    }
    this.#deadlines.close()
  }

  /** As {@link #ask}, for a request of the program. It follows the messages sent before it. */
  #askInOrder<T>(
    u: string,
    text: string,
    kind: ResponseKind,
    timeoutMs: number,
    signal?: AbortSignal,
    fun?: string,
    traceKey?: string,
  ) {
    this.flushSends()
    return this.#ask<T>(u, text, kind, timeoutMs, signal, fun, traceKey)
  }

  /**
   * Sends a request frame and waits for the answer. `kind` determines how the answer is converted
   * into the result.
   * @param text The frame, or undefined if the request was already sent and the node will answer
   *   under this id.
   */
  #ask<T>(
    u: string,
    text: string | undefined,
    kind: ResponseKind,
    timeoutMs: number,
    signal?: AbortSignal,
    fun?: string,
    traceKey?: string,
  ): Promise<T> {
    this.#publisher.flush()
    return new Promise<T>((resolve, reject) => {
      if (this.#state === 'closed')
        throw new ClientClosedError('the client is closed; connect again')
      if (signal?.aborted) throw signal.reason
      if (this.#connection === undefined && this.#options.failFast === true)
        throw this.#notConnected('now')
      const max = this.#options.pendingMax ?? PENDING_MAX
      if (this.#waitingCount >= max && kind !== 'upkeep')
        throw new TooManyPendingError(
          `${max} requests are already pending; await some of them first`,
        )
      const pending: Pending = {
        u,
        kind,
        fun,
        traceKey,
        text: text ?? '',
        characters: text?.length ?? 0,
        resolve: resolve as Pending['resolve'],
        reject,
        timeoutMs,
        place: undefined,
        handle: undefined,
        sent: text === undefined,
        unhook: undefined,
        refusal: undefined,
        receipt: undefined,
      }
      if (signal !== undefined) {
        const abort = () => {
          this.#abandon(pending)
          reject(signal.reason)
        }
        signal.addEventListener('abort', abort, { once: true })
        // The closure is created before it is assigned to the property, so that V8 does not
        // allocate it in the old generation. See OutboundFrame.
        const unhook = () => signal.removeEventListener('abort', abort)
        pending.unhook = unhook
      }
      pending.place = this.#pending.set(pending.u, pending)
      if (!pending.sent) this.#transmit(pending)
      // The deadline is registered after sending, so that this work overlaps with the node's.
      if (pending.place.value === pending)
        pending.handle = this.#deadlines.add(pending, this.#env.clock.monotonic() + timeoutMs)
    })
  }

  #transmit(pending: Pending): void {
    const connection = this.#connection
    const machine = this.#machine
    if (connection === undefined || (machine?.isHolding && pending.kind !== 'upkeep')) return
    try {
      pending.sent = connection.send(machine?.numbered(pending) ?? pending.text, true)
    } catch (error) {
      this.#unregister(pending)
      pending.reject(error)
      return
    }
    if (this.#callLog.debugOn)
      this.#callLog.debug(
        `request ${pending.kind} u=${pending.u}${functionIn(pending.text)} ${pending.sent ? 'sent' : 'waits'} url=${this.#options.url}`,
      )
    if (!pending.sent) return
    if (!this.#mayResend(pending)) pending.text = ''
    this.#requestsSent++
    this.#lastSentMs = this.#env.clock.monotonic()
  }

  #mayResend(pending: Pending): boolean {
    const { failFast, reconnect } = this.#options
    return reconnect !== false && failFast !== true && isFirstAttemptOfCall(pending)
  }

  /**
   * Makes a call that a stopping node has not begun wait like one that was never sent. Returns
   * false if the caller must get the error instead. A call that waits for events is such a case,
   * because its frame has to be built again.
   */
  #holdForResend(pending: Pending): boolean {
    if (!this.#mayResend(pending) || this.#followed.isWaiting(pending.u)) return false
    pending.sent = false
    pending.receipt = undefined
    return true
  }

  #holdRefused(pending: Pending, { error }: ResponseFrame): boolean {
    if (!error || !this.#holdForResend(pending)) return false
    pending.refusal = rpcErrorOf(error)
    this.#cancelResend ??= this.#env.timers.after(RESEND_MS, () => this.#sendWaiting())
    return true
  }

  #sendWaiting(waiting = this.#pending.values()): void {
    this.#cancelResend?.()
    this.#cancelResend = undefined
    for (const pending of waiting) if (!pending.sent) this.#transmit(pending)
  }

  /** Stops tracking a request. The caller must settle the request's promise. */
  #unregister(pending: Pending): void {
    this.#pending.remove(pending.place)
    if (pending.handle !== undefined) this.#deadlines.remove(pending.handle)
    pending.unhook?.()
  }

  #abandon(pending: Pending): void {
    this.#unregister(pending)
    if (pending.fun !== undefined && !pending.fun.startsWith('queue_'))
      this.losses.add('abandoned', pending.fun)
  }

  reportLosses(losses: readonly ClientLoss[]): void {
    this.#sendUntracked(
      `${this.#heartbeatFrame().slice(0, -1)},"losses":${JSON.stringify(losses)}}`,
    )
  }

  #heartbeatFrame(): string {
    return encodeCall(`${HEARTBEAT_PREFIX}${this.#env.random.ulid()}`, 'echo', [null], NO_OPTIONS)
  }

  #handleAnswer(frame: ResponseFrame, text: string): void {
    const id = frame.role === 'pubsub-ack' ? (frame.operation_id ?? frame.u) : frame.u
    const pending = typeof id === 'string' ? this.#pending.get(id) : undefined
    if (frame.machine === true && this.#machine === undefined) this.#startMachineSession()
    if (frame.batches === true) this.#takesBatches = true
    if (pending === undefined) {
      this.#handleOther(frame, id, text.length)
      return
    }
    if (isStoppingRefusal(frame) && this.#holdRefused(pending, frame)) return
    this.#unregister(pending)
    if (this.#callLog.debugOn)
      this.#callLog.debug(
        `answer u=${pending.u} characters=${text.length} failed=${(frame.error ?? null) !== null}`,
      )
    try {
      const outcome = outcomeOf(
        pending.kind,
        frame,
        text,
        this.#options.raiseRemoteFailures !== false,
      )
      // Register for the late values now, because their answers may arrive right after this one.
      const late =
        pending.kind === 'cachedMany' &&
        frame.later?.map((index) =>
          this.#ask(`${id}.${index}`, undefined, 'cached', pending.timeoutMs),
        )
      pending.resolve((late ? { ...frame, late } : outcome) as never)
    } catch (error) {
      this.#fail(pending, error)
    }
  }

  #fail(pending: Pending, error: unknown): void {
    failRequest(pending, error)
  }

  /** Handles a frame that answers no pending request. */
  #handleOther(frame: ResponseFrame, id: unknown, characters: number): void {
    if (this.#machine?.receive(frame)) return
    if (frame.role === 'rpc-parts' && this.#followed.reported(frame, characters)) return
    if (typeof id !== 'string' || !id.startsWith(HEARTBEAT_PREFIX)) this.#framesIgnored++
  }

  call(fun: string, ...args: unknown[]): Promise<unknown> {
    this.valueWarnings?.sampleCall(fun, args, undefined)
    return this.#calls.call('value', NO_OPTIONS, fun, args)
  }

  callWith(options: CallOptions, fun: string, ...args: unknown[]): Promise<unknown> {
    this.valueWarnings?.sampleCall(fun, args, options?.kwargs)
    return this.#calls.call('value', options, fun, args)
  }

  callRaw(options: CallOptions, fun: string, ...args: unknown[]): Promise<RawJson> {
    return this.#calls.call('raw', options, fun, args)
  }

  callTraced(options: CallOptions, fun: string, ...args: unknown[]): Promise<TracedCall> {
    return this.#calls.callTraced(options, fun, args)
  }

  callFollowed(...call: Parameters<NodeCalls['callFollowed']>): Promise<unknown> {
    return this.#calls.callFollowed(...call)
  }

  askCache<T>(
    kind: CacheKind,
    members: () => string,
    { signal, timeoutMs }: CacheOptions = NO_OPTIONS,
  ): Promise<T> {
    const u = this.#env.random.ulid()
    let text: string
    try {
      text = `{"role":"cache-request","u":"${u}",${members()}}`
    } catch (error) {
      return Promise.reject(error)
    }
    return this.#askInOrder(u, text, kind, timeoutMs ?? this.#timeoutMs, signal)
  }

  request(
    cmds: readonly CommandInit[],
    options: RequestOptions = {},
  ): Promise<Readonly<Record<string, unknown>>> {
    return this.#calls.request('results', cmds, options)
  }

  requestFull(cmds: readonly CommandInit[], options: RequestOptions = {}): Promise<Response> {
    return this.#calls.request('full', cmds, options)
  }

  /**
   * @param identity The identity to reuse for a message that may have been published before. By
   *   default the message gets a new one.
   */
  publish(
    topic: string,
    payload: unknown,
    headers?: MessageHeaders,
    identity?: MessageIdentity,
  ): Promise<void> {
    this.flushSends()
    this.valueWarnings?.sample('an event on', topic, payload)
    return this.#publisher.publish(topic, payload, headers, identity)
  }

  addSubscription(...given: SubscribeArguments): Promise<Subscription> {
    return this.#subscriptions.subscribe(...given)
  }

  subscriptions(): readonly Subscription[] {
    return this.#subscriptions.list()
  }

  /**
   * Sends a harmless request if the client is idle. The request shows the node that the client is
   * alive, and the answer shows the client that the node is alive.
   */
  #heartbeat(): void {
    const connection = this.#connection
    if (connection === undefined) return
    const idleMs = this.#env.clock.monotonic() - this.#lastSentMs
    if (++this.#silentChecks >= SILENT_CHECKS_MAX) connection.close()
    else if (
      idleMs >= HEARTBEAT_AFTER_MS ||
      this.#silentChecks * HEARTBEAT_CHECK_MS >= HEARTBEAT_AFTER_MS
    ) {
      this.#sendUntracked(this.#heartbeatFrame())
    }
  }

  /**
   * Sends a frame without tracking it as a pending request. Returns false if there is no open
   * connection.
   */
  #sendUntracked(text: string): boolean {
    this.#publisher.flush()
    if (!this.#connection?.send(text, true)) return false
    this.#lastSentMs = this.#env.clock.monotonic()
    return true
  }

  stats(): ClientStats {
    return {
      clientId: this.#id,
      state: this.#state,
      pending: this.#waitingCount,
      subscriptions: this.#subscriptions.size,
      requestsSent: this.#requestsSent,
      messagesReceived: this.#subscriptions.messagesReceived,
      framesIgnored: this.#framesIgnored,
      reconnects: Math.max(0, this.#connects - 1),
      messagesDropped: this.losses.counts.dropped,
      callsAbandoned: this.losses.counts.abandoned,
    }
  }
}

/** Names the first function of a request for the log, which must not show its arguments. */
function functionIn(text: string): string {
  const [, fun] = /^\{"role":"rpc.*?"fun":"([^"]*)"/.exec(text) ?? []
  return fun === undefined ? '' : ` fun=${fun}`
}
