/**
 * Serves the frames of one connection.
 *
 * Every frame is parsed once, here, and its fields are validated by the decoders in `wire`. An
 * invalid frame is counted, logged once per peer and interval, and answered if the protocol defines
 * a reply. It does not affect other frames; only a broken stream closes the connection. Requests
 * run concurrently and are answered as they finish. A connection's publish and subscribe frames are
 * handled in order.
 */

import { isCredentialRequired } from '../../../cluster/authorization/index.ts'
import type { AcceptedPeer } from '../../../cluster/fabric/index.ts'
import { loginOf, type UserErrors, type UserRequest } from '../../../cluster/users/index.ts'
import { LinkedList, loggingFor, TokenBucket } from '../../../core/base/index.ts'
import type { Subscriber } from '../../../core/pubsub/index.ts'
import { SubscriptionError } from '../../../core/pubsub/index.ts'
import {
  type Caller,
  RemoteCaller,
  type RequestSource,
  traceKeyOfRequest,
} from '../../../core/rpc/index.ts'
import type { WorkOrigin } from '../../../core/telemetry/index.ts'
import {
  CLOSE_POLICY_VIOLATION,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  dialingProgram,
  MessageTooLargeError,
} from '../../../core/transport/index.ts'
import {
  asTemporary,
  decodeRpcRequest,
  encodeAck,
  encodeJson,
  encodeRpcError,
  errorLine,
  type Frame,
  FrameError,
  glanceAtFrame,
  type Message,
  messageForUsers,
  parseFrame,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
  type RpcRequest,
  type Subscription,
  scanRpcRequest,
  splitCaller,
  splitSentAt,
  splitTraceKey,
} from '../../../core/wire/index.ts'
import type { ClientCalls } from '../processes/calls/client-calls.ts'
import { TopicRefusedError } from './publications.ts'
import type { SessionDeps } from './session-deps.ts'
import { TopicSession } from './topic-session.ts'
import { TemporaryRefusal, UserSession } from './users/user-session.ts'

/** Roles that make a connection a candidate for a link to another node. */
const PEER_ROLES: ReadonlySet<unknown> = new Set([
  'server',
  'fabric-gossip',
  'fabric-message',
  'fabric-bundle',
  'fabric-sync',
])

export class Session implements ConnectionHandlers, Subscriber, RequestSource {
  readonly connection: Connection
  readonly inFlight = new LinkedList<object>()
  readonly connectedAt: number
  /** While a frame that names a caller is served, the origin includes that caller. */
  origin: WorkOrigin | undefined
  /** It is set while a frame that names its trace is served. */
  traceKey: string | undefined
  /** It is set while a frame that says when it was sent is served. */
  sending: RequestSource['sending']
  /** Handles the client's calls if the node is one of several processes of a machine. */
  machineCalls: ClientCalls | undefined
  /** Set only if the client is one of the application's users. */
  readonly user: UserSession | undefined
  readonly #deps: SessionDeps
  #caller: Caller
  #peer: AcceptedPeer | undefined
  /** True once `#caller` represents a link to another node. */
  #isNode = false
  /** Created for the first publish or subscribe frame. */
  #topics: TopicSession | undefined
  /** Rate-limits the replies to invalid frames. Created for the first such frame. */
  #errorAnswers: TokenBucket | undefined

  constructor(connection: Connection, clusterId: string, deps: SessionDeps) {
    this.connection = connection
    this.connectedAt = deps.env.clock.wall()
    this.#deps = deps
    this.origin = deps.records.connections?.originOf(connection)
    const login = loginOf(connection.identity)
    if (login !== undefined) {
      this.user = new UserSession(this, login, deps.forUsers)
      this.#caller = this.user.caller
      return
    }
    const { isAdmin, tenantId } = deps.visibility.viewers.identify(connection.headers)
    const name = connection.identity.name ?? null
    const { program } = dialingProgram(connection.headers) ?? {}
    this.#caller = {
      connectionId: connection.id,
      remote: connection.remote,
      viewerCluster: clusterId,
      viewerTenant: tenantId,
      credential: name,
      identity: name,
      isAdmin,
      ...(program !== undefined && { program }),
    }
  }

  /**
   * Marks the connection as that of a node. Requests on it come from clients that the node does not
   * identify.
   */
  becomeNode(clusterId: string): void {
    const { id, remote } = this.connection
    const { viewerTenant } = this.#caller
    this.#isNode = true
    this.#caller = isCredentialRequired(this.#deps.settings)
      ? new RemoteCaller({
          from: id,
          remote,
          cluster: clusterId,
          viewerCluster: clusterId,
          viewerTenant,
        })
      : { ...this.#caller, viewerCluster: clusterId }
  }

  get label(): string {
    return this.connection.remote
  }

  /** The other node's id, or the client's address. */
  get remote(): string {
    return this.#peer?.link?.nodeId ?? this.connection.remote
  }

  /**
   * The amount of data waiting to be sent to the other side, both in the connection and behind a
   * replay.
   */
  get bufferedBytes(): number {
    return this.connection.bufferedBytes + (this.#topics?.heldCharacters ?? 0)
  }

  /** On a link to another node, requests see the catalog as that node's cluster does. */
  get caller(): Caller {
    return this.user?.caller ?? this.#caller
  }

  /** Whether the other side has identified itself as a node. */
  get isPeer(): boolean {
    return this.#peer?.link !== undefined
  }

  disconnect(reason: string, code = CLOSE_POLICY_VIOLATION): void {
    // Abandon the requests first. Closing takes a moment, during which a waiting request could
    // still receive a queue message.
    this.#deps.fabric.requests.abandon(this)
    this.machineCalls?.close()
    this.#deps.topics.batches.flush()
    this.connection.close(code, reason)
  }

  endSubscription(id: string, notice: string): void {
    this.#topicSession().end(id, () => notice)
  }

  /** Answers a frame that is not served, in the form that its sender waits for. */
  refuse(frame: Frame, error: unknown): void {
    if (/^(?:pubsub|presence)-/.test(roleText(frame.role))) this.#refuseOperation(frame, error)
    else this.#refuse(frame.u, error)
  }

  message(text: string): void {
    if (this.user !== undefined) return this.user.receive(text)
    const plain = this.machineCalls === undefined ? scanRpcRequest(text) : undefined
    if (plain !== undefined) return this.#plainCall(plain)
    const nested = splitCaller(text)
    if (nested === undefined) this.#parsed(text)
    else this.#nested(...nested)
  }

  #nested(caller: string, frame: string): void {
    const { origin } = this
    const [traceKey, timed] = splitTraceKey(frame)
    const [at, text] = splitSentAt(timed)
    this.sending = at === undefined ? undefined : { at, sender: this }
    this.traceKey = traceKey
    this.origin = this.#deps.records.originWithin(origin, caller)
    try {
      const plain = this.machineCalls === undefined ? scanRpcRequest(text) : undefined
      if (plain === undefined) this.#parsed(text)
      else this.#plainCall(plain)
    } finally {
      this.origin = origin
      this.traceKey = undefined
      this.sending = undefined
    }
  }

  #plainCall(request: RpcRequest): void {
    this.#deps.records.counters.rpc++
    this.#execute(request)
  }

  #parsed(text: string): void {
    let frame: Frame
    try {
      frame = this.#peer?.link === undefined ? parseFrame(text) : glanceAtFrame(text)
    } catch (error) {
      this.#refuse(undefined, error)
      return
    }
    this.serve(frame, text)
  }

  /** Dispatches a frame that has already been parsed. */
  serve(frame: Frame, text: string): void {
    switch (frame.role) {
      case 'rpc':
        this.#rpc(frame, text)
        break
      case 'pubsub-publish':
        this.#topicSession().publish(frame, text)
        break
      case 'pubsub-publish-batch':
        this.#topicSession().publishBatch(frame, text)
        break
      case 'pubsub-subscribe':
      case 'presence-join':
        this.#topicSession().subscribe(frame, text)
        break
      case 'presence-watch':
        this.#topicSession().watchPresence(frame)
        break
      case 'pubsub-unsubscribe':
        this.#topicSession().unsubscribe(frame)
        break
      case 'auth-renew':
        void this.#deps.renewals.renew(this.connection, frame.token)
        break
      default:
        this.#peerFrame(frame, text)
    }
  }

  object(value: object): void {
    this.#peerFrame(value as Frame, undefined)
  }

  #peerFrame(frame: Frame, text: string | undefined): void {
    if (this.#peer === undefined) {
      if (!PEER_ROLES.has(frame.role) || this.user !== undefined) {
        if (!this.#machineFrame(frame)) this.#systemFrame(frame, text)
        return
      }
      this.#peer = this.#deps.fabric.acceptPeer(this.connection, this.#caller.viewerTenant !== null)
    }
    if (this.#peer.receive(frame, text) === 'not_served') {
      this.#systemFrame(frame, text)
      return
    }
    this.#deps.records.counters.peer++
    const { link } = this.#peer
    if (link !== undefined && !this.#isNode) this.becomeNode(link.clusterId)
  }

  /** Returns false if the frame is not part of the protocol between a client and a machine. */
  #machineFrame(frame: Frame): boolean {
    try {
      return this.machineCalls?.serve(frame) === true
    } catch (error) {
      this.#refuse(frame.u, error)
      return true
    }
  }

  /** Handles a frame that is meant for a system or has an unknown role. */
  #systemFrame(frame: Frame, text = encodeJson(frame)): void {
    const serve = this.#deps.roles.get(frame.role)
    if (serve === undefined) {
      this.#unknownRole(frame)
      return
    }
    this.#deps.records.counters.system++
    try {
      this.#deps.visibility.rights?.demandFrame(this.caller, frame)
      serve(frame, {
        caller: this.caller,
        source: this,
        text,
        answer: (answer) => this.answer({ u: idOf(frame.u) }, answer),
      })
    } catch (error) {
      this.#refuse(frame.u, error)
    }
  }

  malformed(error: Error): void {
    this.#refuse(undefined, error)
  }

  close(info: CloseInfo): void {
    const { fabric, records } = this.#deps
    const { exchange } = this.#deps.topics
    this.#topics?.closed()
    this.user?.closed()
    fabric.presence.removeOwner(this)
    const subscriptions = exchange.removeOwner(this)
    const inFlight = this.inFlight.size
    const nodeId = this.#peer?.link?.nodeId
    fabric.requests.abandon(this)
    this.machineCalls?.close()
    this.#peer?.closed(info)
    const error = this.#topics?.closeError ?? info.error
    records.closed(this, error, nodeId)
    if (nodeId === undefined) records.connections?.closed(this.connection, { ...info, error })
    if (records.log.debugOn) {
      const why = info.error === undefined ? info.reason || 'orderly' : info.error.message
      records.log.debug(
        `connection closed id=${this.connection.id} remote=${this.label} code=${info.code} reason=${why} in_flight=${inFlight} subscriptions=${subscriptions}`,
      )
    }
  }

  deliver(message: Message, subscription: Subscription): void {
    this.#deps.topics.publications.meters?.delivered(message, this.origin)
    this.#topicSession().deliver(message, subscription)
  }

  #topicSession(): TopicSession {
    this.#topics ??= new TopicSession(this, this.#deps, {
      send: (text) => this.#send(text),
      refuse: (frame, error) => this.#refuseOperation(frame, error),
      reasonOf: (error) => this.#reasonOf(error),
      userErrors: this.#userErrors,
    })
    return this.#topics
  }

  #rpc(frame: Frame, text: string): void {
    this.#deps.records.counters.rpc++
    this.#deps.records.lost(frame.losses, this.origin)
    let request: RpcRequest
    try {
      request = decodeRpcRequest(frame, text)
    } catch (error) {
      this.#refuse(frame.u, error)
      return
    }
    if (this.user?.execute(request) === true) return
    if (this.machineCalls === undefined || this.#isNode) {
      this.#execute(request)
      return
    }
    this.#logStart(request)
    this.machineCalls.call(request, frame, text)
  }

  #execute(request: RpcRequest): void {
    this.#logStart(request)
    this.#deps.fabric.requests.execute(request, this, (answer) => this.answer(request, answer))
  }

  #logStart(request: RpcRequest): void {
    const { log } = this.#deps.records
    if (!log.debugOn) return
    const commands = request.cmds.map(({ fun }) => fun).join(',')
    loggingFor({ traceKey: traceKeyOfRequest(request, this) }, () =>
      log.debug(`request started u=${request.u} from=${this.label} commands=${commands}`),
    )
  }

  /** Sends the answer to a request, or an error if it is too large. */
  answer(request: UserRequest['request'], text: string): void {
    const { u } = request
    const { log } = this.#deps.records
    if (log.debugOn) log.debug(`request answered u=${u} to=${this.label} characters=${text.length}`)
    this.#deps.topics.batches.flush()
    try {
      const shown = this.#userErrors?.frame(text, { request, source: this }) ?? text
      this.connection.send(shown, true)
    } catch (error) {
      this.#deps.records.counters.oversizedAnswers++
      const advice =
        error instanceof MessageTooLargeError
          ? ' bytes, which is the limit for one answer here; ask for less, such as one page'
          : ''
      this.#send(
        encodeRpcError(u, {
          code: RPC_CODES.executionFailed,
          message: 'RPC execution failed',
          details: `${errorLine(error)}${advice}`,
        }),
      )
    }
  }

  /**
   * Sends a frame that is always small. If the connection's limit is even smaller, nothing is sent.
   * Unlike an answer, it is not filtered for a user, so its reason must have been filtered already.
   */
  #send(text: string): void {
    this.#deps.topics.batches.flush()
    try {
      this.connection.send(text)
    } catch (error) {
      this.#deps.records.counters.oversizedAnswers++
      this.#warnOnce('answer', `answer to ${this.label} left out: ${errorLine(error)}`)
    }
  }

  get #userErrors(): UserErrors | undefined {
    return this.user && this.#deps.forUsers.users.errors
  }

  /** Returns a refusal as this client may see it. */
  #shownRefusal(error: RpcError): RpcErrorObject {
    return this.#userErrors?.failure(error.toObject()) ?? error.toObject()
  }

  /** Returns the line of an error as this client may see it. */
  #shownLine(error: unknown): string {
    const line = errorLine(error)
    const isOwn = ABOUT_FRAME.some((kind) => error instanceof kind)
    if (isOwn || this.#userErrors === undefined) return line
    return messageForUsers(error) ?? this.#userErrors.hide(line)
  }

  #unknownRole(frame: Frame): void {
    this.#deps.records.counters.unknownRole++
    if (!this.#mayAnswerError()) return
    this.#send(
      encodeRpcError(idOf(frame.u), {
        code: RPC_CODES.timedOut,
        message: `Invalid RPC request role: ${roleText(frame.role)}`,
        details: null,
      }),
    )
  }

  /** Answers a frame that is not a valid request. */
  #refuse(u: unknown, reason: unknown): void {
    if (reason instanceof RpcError) {
      this.#deps.records.admissions?.threw('requests', this.origin?.program, reason)
      this.#send(encodeRpcError(idOf(u), this.#shownRefusal(reason)))
      return
    }
    this.#countMalformed(errorLine(reason))
    if (!this.#mayAnswerError()) return
    this.#send(
      encodeRpcError(idOf(u), {
        code: RPC_CODES.executionFailed,
        message: 'RPC execution failed',
        details: this.#shownLine(reason),
      }),
    )
  }

  /** Answers a publish, subscribe or unsubscribe frame that was not carried out. */
  #refuseOperation(frame: Frame, error: unknown): void {
    const reason = this.#reasonOf(error)
    const door = /-subscribe|^presence-/.test(roleText(frame.role)) ? 'subscriptions' : 'requests'
    this.#deps.records.admissions?.threw(door, this.origin?.program, error)
    if (error instanceof FrameError && !this.#mayAnswerError()) return
    const ack = encodeAck(idOf(frame.u), false, reason)
    this.#send(error instanceof TemporaryRefusal ? asTemporary(ack) : ack)
  }

  /**
   * Returns the reason why an operation failed, for its acknowledgement. An error that is not a
   * refusal by one of the node's rules is also counted and logged.
   */
  #reasonOf(error: unknown): string {
    if (error instanceof RpcError) {
      const { details, message } = this.#shownRefusal(error)
      return typeof details === 'string' ? details : message
    }
    if (error instanceof SubscriptionError) return error.message
    this.#countMalformed(errorLine(error))
    return this.#shownLine(error)
  }

  /** Limits error answers to a client that keeps sending invalid frames. */
  #mayAnswerError(): boolean {
    this.#errorAnswers ??= new TokenBucket(this.#deps.env.clock, ERROR_ANSWERS)
    if (this.#errorAnswers.tryTake()) return true
    this.#warnOnce(
      'unanswered',
      `malformed frames of ${this.label} are not answered: more than ${ERROR_ANSWERS.ratePerSecond} a second`,
    )
    return false
  }

  #countMalformed(line: string): void {
    this.#deps.records.counters.malformed++
    this.#warnOnce('frame', `frame refused from=${this.label} reason=${line}`)
  }

  #warnOnce(kind: string, line: string): void {
    this.#deps.records.warnOnce(kind, this.label, line)
  }
}

/** These errors describe only the client's own frame, so a user may read them. */
const ABOUT_FRAME = [FrameError, MessageTooLargeError, TopicRefusedError]

/** The maximum number of characters of an unknown role that are echoed in the reply. */
const ROLE_SHOWN_MAX = 100
const ID_MAX = 1024
/**
 * The rate limit for replies to one connection's malformed frames. It is high enough for anyone
 * debugging an application.
 */
const ERROR_ANSWERS = { ratePerSecond: 100, burst: 1000 }

function roleText(role: unknown): string {
  if (role === undefined || role === null) return 'None'
  return typeof role === 'string' ? role.slice(0, ROLE_SHOWN_MAX) : typeof role
}

/** Returns the id to use in the reply. */
function idOf(u: unknown): string {
  return typeof u === 'string' && u.length <= ID_MAX ? u : 'unknown'
}
