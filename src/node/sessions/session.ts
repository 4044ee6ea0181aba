/**
 * One connection, and what its frames ask for.
 *
 * Every frame is parsed once, here, and its members are checked by the decoders of `wire`. An invalid one is counted, logged once per peer and
 * interval, and answered where the protocol has an answer. It affects no other frame: only a broken stream ends a connection. Requests run at the same
 * time and are answered as they finish; publish and subscribe frames of a connection keep their order.
 */
import { type Env, LinkedList, TokenBucket } from '../../base/index.ts'
import type { AcceptedPeer } from '../../fabric/index.ts'
import type { Exchange, SharedBacklog, Subscriber } from '../../pubsub/index.ts'
import { type Caller, knownIdentity, RemoteCaller, type RequestSource } from '../../rpc/index.ts'
import type { Settings } from '../../settings/index.ts'
import {
  CLOSE_POLICY_VIOLATION,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  MessageTooLargeError,
  SlowConsumerError,
} from '../../transport/index.ts'
import type { Visibility } from '../../visibility/index.ts'
import {
  BATCH_LIMIT_BYTES,
  decodePresenceJoin,
  decodePresenceWatch,
  decodePublish,
  decodePublishBatch,
  decodeRpcRequest,
  decodeSubscribe,
  decodeUnsubscribe,
  encodeAck,
  encodeBatchAck,
  encodeJson,
  encodeNotification,
  encodeRpcError,
  errorLine,
  type Frame,
  FrameError,
  glanceAtFrame,
  type Message,
  notificationTail,
  offeringBatches,
  parseFrame,
  type RefusedRow,
  RPC_CODES,
  RpcError,
  type RpcRequest,
  type Subscription,
  scanRpcRequest,
} from '../../wire/index.ts'
import type { NodePresence } from '../presence/node-presence.ts'
import type { ClientCalls } from '../processes/calls/client-calls.ts'
import type { Systems } from '../wiring/systems.ts'
import { isCredentialRequired } from './admitted-peers.ts'
import type { AdmittedRequests } from './admitted-requests.ts'
import { SubscriptionError } from './in-process-subscriptions.ts'
import type { NotificationBatches } from './notification-batches.ts'
import { Notifier } from './notifier.ts'
import type { Publications } from './publications.ts'
import { Replay } from './replay.ts'
import type { SessionRecords } from './session-records.ts'

/** What the sessions of one node share. */
export interface SessionDeps {
  readonly env: Env
  readonly settings: Settings
  readonly topics: SessionTopics
  readonly visibility: Pick<Visibility, 'rights' | 'viewers'>
  /** What systems do with frames of clients, by role. */
  readonly roles: Systems['roles']
  readonly records: SessionRecords
  readonly fabric: SessionFabric
}

/** Publish and subscribe at this node. */
interface SessionTopics {
  readonly exchange: Exchange
  readonly publications: Publications
  readonly batches: NotificationBatches
}

/** The rest of the fabric, as sessions use it. */
export interface SessionFabric {
  readonly presence: NodePresence
  /** Runs requests, those of other clusters by the rules for them. */
  readonly requests: Pick<AdmittedRequests, 'abandon' | 'execute'>
  /** Called when a connection brings a frame that only nodes send. */
  acceptPeer(connection: Connection, isTenant: boolean): AcceptedPeer
  /** Resolves when linked nodes know of what has changed here; undefined: there are none. */
  synced(): Promise<void> | undefined
  /** The backlog that other nodes have for a subscription which they know. */
  readonly backlog: Pick<SharedBacklog, 'ask'>
}

/** Roles that make a connection a candidate for a link to another node. */
const PEER_ROLES: ReadonlySet<unknown> = new Set([
  'server',
  'fabric-gossip',
  'fabric-message',
  'fabric-bundle',
  'fabric-sync',
])

/** A replay rests while so much is waiting in the connection, far below what makes a slow consumer, bytes. */
const REPLAY_BUFFER_BYTES = 256 * 1024
const REPLAY_PAUSE_MS = 5

export class Session implements ConnectionHandlers, Subscriber, RequestSource {
  readonly connection: Connection
  readonly inFlight = new LinkedList<object>()
  readonly connectedAt: number
  /** Takes the calls of a client, where the node is one of several processes of a machine. */
  machineCalls: ClientCalls | undefined
  readonly #deps: SessionDeps
  #caller: Caller
  #peer: AcceptedPeer | undefined
  /** The caller is that of a link. */
  #isNode = false
  /** Made for the first subscription. */
  #notifier: Notifier | undefined
  #replays: Map<string, Replay> | undefined
  /** Limits the answers to invalid frames; made for the first one. */
  #errorAnswers: TokenBucket | undefined
  /** Why this side closed the connection, where the connection itself does not know. */
  #closeError: SlowConsumerError | undefined

  constructor(connection: Connection, clusterId: string, deps: SessionDeps) {
    this.connection = connection
    this.connectedAt = deps.env.clock.wall()
    this.#deps = deps
    const { isAdmin, tenantId } = deps.visibility.viewers.identify(connection.headers)
    const name = connection.identity.name ?? null
    this.#caller = {
      connectionId: connection.id,
      remote: connection.remote,
      viewerCluster: clusterId,
      viewerTenant: tenantId,
      credential: name,
      identity: name,
      isAdmin,
    }
  }

  /** The connection is that of a node. Requests on it come from clients that the node does not name. */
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

  /** Which node it is, or the address of a client. */
  get remote(): string {
    return this.#peer?.link?.nodeId ?? this.connection.remote
  }

  /** What waits for the other side, in the connection and behind a replay. */
  get bufferedBytes(): number {
    let bytes = this.connection.bufferedBytes
    if (this.#replays !== undefined)
      for (const { liveCharacters } of this.#replays.values()) bytes += liveCharacters
    return bytes
  }

  /** On a link of another node, requests see the catalog as that node's cluster does. */
  get caller(): Caller {
    return this.#caller
  }

  /** Whether the other side is a node, and has said so. */
  get isPeer(): boolean {
    return this.#peer?.link !== undefined
  }

  disconnect(reason: string): void {
    // The close takes a moment: until then, a request that waits could still get a message of a queue.
    this.#deps.fabric.requests.abandon(this)
    this.machineCalls?.close()
    this.#deps.topics.batches.flush()
    this.connection.close(CLOSE_POLICY_VIOLATION, reason)
  }

  message(text: string): void {
    const plain = this.machineCalls === undefined ? scanRpcRequest(text) : undefined
    if (plain !== undefined) {
      this.#deps.records.counters.rpc++
      this.#execute(plain)
      return
    }
    let frame: Frame
    try {
      frame = this.#peer?.link === undefined ? parseFrame(text) : glanceAtFrame(text)
    } catch (error) {
      this.#refuse(undefined, error)
      return
    }
    this.serve(frame, text)
  }

  /** A message that has been parsed. */
  serve(frame: Frame, text: string): void {
    switch (frame.role) {
      case 'rpc':
        this.#rpc(frame, text)
        break
      case 'pubsub-publish':
        this.#publish(frame, text)
        break
      case 'pubsub-publish-batch':
        this.#publishBatch(frame, text)
        break
      case 'pubsub-subscribe':
      case 'presence-join':
        this.#subscribe(frame, text)
        break
      case 'presence-watch':
        this.#watchPresence(frame)
        break
      case 'pubsub-unsubscribe':
        this.#unsubscribe(frame)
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
      if (!PEER_ROLES.has(frame.role)) {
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

  /** False: the frame is none between a client and a machine. */
  #machineFrame(frame: Frame): boolean {
    try {
      return this.machineCalls?.serve(frame) === true
    } catch (error) {
      this.#refuse(frame.u, error)
      return true
    }
  }

  /** A frame for a system, or of an unknown type. */
  #systemFrame(frame: Frame, text = encodeJson(frame)): void {
    const serve = this.#deps.roles.get(frame.role)
    if (serve === undefined) {
      this.#unknownRole(frame)
      return
    }
    this.#deps.records.counters.system++
    try {
      this.#deps.visibility.rights?.demandFrame(this.#caller, frame)
      serve(frame, {
        caller: this.#caller,
        source: this,
        text,
        answer: (answer) => this.answer(idOf(frame.u), answer),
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
    fabric.presence.removeOwner(this)
    const subscriptions = exchange.removeOwner(this)
    const inFlight = this.inFlight.size
    const nodeId = this.#peer?.link?.nodeId
    fabric.requests.abandon(this)
    this.machineCalls?.close()
    this.#peer?.closed(info)
    records.closed(this, this.#closeError ?? info.error, nodeId)
    if (records.log.debugOn) {
      const why = info.error === undefined ? info.reason || 'orderly' : info.error.message
      records.log.debug(
        `connection closed id=${this.connection.id} remote=${this.label} code=${info.code} reason=${why} in_flight=${inFlight} subscriptions=${subscriptions}`,
      )
    }
  }

  deliver(message: Message, subscription: Subscription): void {
    const replay = this.#replays?.get(subscription.subscriptionId)
    if (replay === undefined) {
      this.#deps.topics.batches.add(this.#notifications(), message, subscription)
      return
    }
    if (replay.addLive(message, this.#deps.settings.sendBufferBytesMax)) return
    this.#closeError ??= new SlowConsumerError(
      this.bufferedBytes,
      'too slow for the backlog it asked for',
    )
    this.connection.close(1013, this.#closeError.message)
  }

  /** From now on, live messages of the subscription wait until those it missed are sent. */
  #holdBack(subscription: Subscription, missed: Message[]): Replay {
    const replay = new Replay(subscription, missed)
    this.#replays ??= new Map()
    this.#replays.set(subscription.subscriptionId, replay)
    return replay
  }

  /** Sends missed messages as fast as the connection takes them. */
  #continueReplay(replay: Replay): void {
    const { subscription } = replay
    // Ended, or replaced by a subscription of the same id.
    if (this.#replays?.get(subscription.subscriptionId) !== replay) return
    this.#deps.topics.batches.flush()
    while (!replay.isDone) {
      if (!this.connection.isOpen) return
      if (this.connection.bufferedBytes > REPLAY_BUFFER_BYTES) {
        this.#deps.env.timers.after(REPLAY_PAUSE_MS, () => this.#continueReplay(replay))
        return
      }
      const { message, origin } = replay.next()
      this.#notifications().send(message, subscription, origin)
    }
    this.#replays.delete(subscription.subscriptionId)
  }

  #rpc(frame: Frame, text: string): void {
    this.#deps.records.counters.rpc++
    let request: RpcRequest
    try {
      request = decodeRpcRequest(frame, text)
    } catch (error) {
      this.#refuse(frame.u, error)
      return
    }
    if (this.machineCalls === undefined || this.#isNode) {
      this.#execute(request)
      return
    }
    this.#logStart(request)
    this.machineCalls.call(request, frame, text)
  }

  #execute(request: RpcRequest): void {
    this.#logStart(request)
    this.#deps.fabric.requests.execute(request, this, (answer) => this.answer(request.u, answer))
  }

  #logStart({ cmds, u }: RpcRequest): void {
    const { log } = this.#deps.records
    if (log.debugOn)
      log.debug(
        `request started u=${u} from=${this.label} commands=${cmds.map(({ fun }) => fun).join(',')}`,
      )
  }

  /** Sends the answer to a request, or an error if it is too large. */
  answer(u: string, text: string): void {
    const { log } = this.#deps.records
    if (log.debugOn) log.debug(`request answered u=${u} to=${this.label} characters=${text.length}`)
    this.#deps.topics.batches.flush()
    try {
      this.connection.send(text)
    } catch (error) {
      this.#deps.records.counters.oversizedAnswers++
      const advice =
        error instanceof MessageTooLargeError
          ? ' bytes, which is what one answer may have here; ask for less, such as a page'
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

  /** Sends what is small by nature; a connection whose limit is smaller still gets nothing. */
  #send(text: string): void {
    this.#deps.topics.batches.flush()
    try {
      this.connection.send(text)
    } catch (error) {
      this.#deps.records.counters.oversizedAnswers++
      this.#warnOnce('answer', `answer to ${this.label} left out: ${errorLine(error)}`)
    }
  }

  #publish(frame: Frame, text: string): void {
    const { records } = this.#deps
    const { publications } = this.#deps.topics
    records.counters.publish++
    try {
      const { message, u } = decodePublish(frame, text)
      const ack = encodeAck(u, true, null)
      const answer = this.#agreesToBatches(frame) ? offeringBatches(ack) : ack
      publications.publish(message, this.caller, () => this.#send(answer))
    } catch (error) {
      this.#refuseOperation(frame, error)
    }
  }

  #publishBatch(frame: Frame, text: string): void {
    const { records } = this.#deps
    const { publications } = this.#deps.topics
    try {
      const { messages, u } = decodePublishBatch(frame, text)
      const refused: RefusedRow[] = []
      records.counters.publish += messages.length
      publications.publishBatch(messages, this.caller, (index, error) =>
        refused.push([index, this.#reasonOf(error)]),
      )
      this.#send(encodeBatchAck(u, refused))
    } catch (error) {
      this.#refuseOperation(frame, error)
    }
  }

  /** Whether a frame offers batches, and the largest batch fits into a message. */
  #agreesToBatches(frame: Frame): boolean {
    return frame.batches === true && this.#deps.settings.clientMessageBytesMax >= BATCH_LIMIT_BYTES
  }

  #subscribe(frame: Frame, text: string): void {
    const { fabric, records, visibility } = this.#deps
    const { exchange } = this.#deps.topics
    records.counters.subscribe++
    try {
      const { u, subscription } =
        frame.role === 'presence-join'
          ? decodePresenceJoin(frame, text, knownIdentity(this.#caller))
          : decodeSubscribe(frame)
      const outcome = exchange.subscribe(this, subscription, () => {
        visibility.rights?.demandSubscribe(this.#caller, subscription.patterns)
        fabric.presence.admit(subscription)
      })
      records.subscribed(outcome.ok)
      if (!outcome.ok) {
        this.#send(encodeAck(u, false, outcome.error))
        return
      }
      this.#notifications().takesBatches ||= this.#agreesToBatches(frame)
      const missed = subscription.getBacklog ? exchange.backlogFor(this, subscription) : []
      const synced = fabric.synced()
      if (synced === undefined) {
        this.#send(encodeAck(u, true, null))
        if (missed.length > 0) this.#continueReplay(this.#holdBack(subscription, missed))
        return
      }
      // The client's next publication may go to another node: that must know the subscription before the answer. Live messages wait until then.
      const replay = this.#holdBack(subscription, missed)
      void synced.then(() => {
        this.#send(encodeAck(u, true, null))
        const others = fabric.backlog.ask(subscription)
        if (others === undefined) {
          this.#continueReplay(replay)
          return
        }
        void others.then((messages) => {
          replay.addMissed(messages)
          this.#continueReplay(replay)
        })
      })
    } catch (error) {
      this.#refuseOperation(frame, error)
    }
  }

  /** The acknowledgement follows the first report, which has all members. */
  #watchPresence(frame: Frame): void {
    const { fabric, records, visibility } = this.#deps
    records.counters.subscribe++
    try {
      const { subscription_id: id, topic, u } = decodePresenceWatch(frame)
      visibility.rights?.demandSubscribe(this.#caller, [{ pattern: topic, exact: true }])
      const tail = notificationTail(id)
      let isFirst = true
      fabric.presence.watchFor(this, id, topic, (report) => {
        this.#deps.topics.batches.flush()
        try {
          this.connection.send(encodeNotification(report, tail, 'live'))
          if (isFirst) this.#send(encodeAck(u, true, null))
        } catch (error) {
          // A watch must have no gap. A client that reconnects asks for all members, and learns why it can not have them.
          fabric.presence.unwatch(this, id)
          const why = `the members of ${topic} do not fit into one message: ${errorLine(error)}`
          if (isFirst) this.#send(encodeAck(u, false, why))
          else this.connection.close(CLOSE_POLICY_VIOLATION, 'a change of presence is too large')
        }
        isFirst = false
      })
    } catch (error) {
      this.#refuseOperation(frame, error)
    }
  }

  #unsubscribe(frame: Frame): void {
    const { fabric, records } = this.#deps
    const { exchange } = this.#deps.topics
    records.counters.unsubscribe++
    try {
      const { u, subscriptionId } = decodeUnsubscribe(frame)
      const known =
        exchange.unsubscribe(this, subscriptionId) || fabric.presence.unwatch(this, subscriptionId)
      this.#replays?.delete(subscriptionId)
      this.#send(encodeAck(u, known, null))
      this.#notifier?.forget(subscriptionId)
      records.subscribed(known)
    } catch (error) {
      this.#refuseOperation(frame, error)
    }
  }

  #notifications(): Notifier {
    this.#notifier ??= new Notifier(this.connection, this.#deps.records)
    return this.#notifier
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

  /** Answers a frame that is no valid request. */
  #refuse(u: unknown, reason: unknown): void {
    if (reason instanceof RpcError) {
      this.#send(encodeRpcError(idOf(u), reason.toObject()))
      return
    }
    const line = errorLine(reason)
    this.#countMalformed(line)
    if (!this.#mayAnswerError()) return
    this.#send(
      encodeRpcError(idOf(u), {
        code: RPC_CODES.executionFailed,
        message: 'RPC execution failed',
        details: line,
      }),
    )
  }

  /** Answers a publish, subscribe or unsubscribe frame that was not carried out. */
  #refuseOperation(frame: Frame, error: unknown): void {
    const reason = this.#reasonOf(error)
    if (error instanceof FrameError && !this.#mayAnswerError()) return
    this.#send(encodeAck(idOf(frame.u), false, reason))
  }

  /** Why an operation was not carried out, for its acknowledgement. Counts and logs what no rule of the node explains. */
  #reasonOf(error: unknown): string {
    if (error instanceof RpcError) return String(error.details ?? error.message)
    if (error instanceof SubscriptionError) return error.message
    const line = errorLine(error)
    this.#countMalformed(line)
    return line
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

/** Characters of an unknown role that are repeated in the answer. */
const ROLE_SHOWN_MAX = 100
const ID_MAX = 1024
/** Answers to malformed frames of one connection: enough for any program that a person debugs. */
const ERROR_ANSWERS = { ratePerSecond: 100, burst: 1000 }

function roleText(role: unknown): string {
  if (role === undefined || role === null) return 'None'
  return typeof role === 'string' ? role.slice(0, ROLE_SHOWN_MAX) : typeof role
}

/** The id to answer under. */
function idOf(u: unknown): string {
  return typeof u === 'string' && u.length <= ID_MAX ? u : 'unknown'
}
