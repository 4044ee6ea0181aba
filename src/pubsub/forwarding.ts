/**
 * Publish/subscribe across nodes: a message goes to every node with a matching subscription, once.
 *
 * The publishing node sends a copy to each of these nodes that it has a link with. For the others
 * it makes a link (waiting-copies.ts). If that fails, it leaves them to a neighbour that may lead
 * there; each receiver delivers the message, and passes it on to the nodes left to it. Nothing is
 * flooded. Duplicate copies are dropped on receipt, before delivery, and a node in the path of a
 * message never gets it again. A receiver plans by its own catalog, so the first node that knows of
 * a new subscriber serves it, even if the sender did not know.
 *
 * With a link, a message waits for nothing and needs no promise: the links collect what one turn
 * writes.
 */
import {
  copiedText,
  type Env,
  type LogScope,
  RecentSet,
  type TraceContext,
  type Tracer,
  type TraceSpan,
} from '../base/index.ts'
import { logOncePer } from '../telemetry/index.ts'
import {
  decodePublishBatch,
  errorLine,
  type FabricHeaders,
  type FabricMessage,
  FrameError,
  type Message,
  messageObject,
  NO_HEADERS_TEXT,
  parseFrame,
  type RawJson,
  renderMessage,
  traceContextIn,
  withTraceContext,
} from '../wire/index.ts'
import { Copies } from './copies.ts'
import { Copy, CopyBatches, type ForwardingLinks } from './copy-batches.ts'
import { topicProblem } from './exchange.ts'
import { nodeToken, TOKEN_LENGTH } from './node-token.ts'
import { type ReplyRoute, ReplyRoutes } from './reply-routes.ts'
import { messageKey } from './seen-messages.ts'
import {
  readLeft,
  readServed,
  servedText,
  servesNewcomer,
  tokensIn,
  withServed,
} from './served-nodes.ts'
import { deliverTraced, relaySpan } from './spans.ts'
import { explainTopic, type TopicExplanation, type TopicNodeRoute } from './topic-explanation.ts'
import {
  type PlanReason,
  type TopicCatalog,
  type TopicPlan,
  TopicPlans,
  type TopicTarget,
} from './topic-plan.ts'
import { WaitingCopies } from './waiting-copies.ts'

/** The ways to nodes without a link. */
export interface ForwardingRoutes {
  /**
   * Headers for the next hop, of a message published here or of one that came in; undefined: it
   * must not be passed on.
   */
  nextHeaders(inbound: FabricHeaders | undefined, correlationId: string): FabricHeaders | undefined
  /**
   * The neighbour that leads to a node without a link, given the message's headers; undefined: no
   * route.
   */
  nextHop(
    target: { readonly nodeId: string; readonly clusterId: string },
    headers: FabricHeaders,
  ): string | undefined
  /**
   * Makes a link to a node; false: not possible now. Never rejects. Without this, nodes without a
   * link are reached by {@link nextHop} alone.
   */
  readonly connect?: (nodeId: string) => Promise<boolean>
  /** Whether links are made to nodes of a cluster. */
  connectsTo(clusterId: string): boolean
  /** Clusters whose subscribers may get messages. */
  allowsCluster(clusterId: string): boolean
}

export interface PubsubForwardingDeps {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly nodeId: string
  readonly catalog: TopicCatalog
  readonly links: ForwardingLinks
  readonly routes: ForwardingRoutes
  /**
   * Delivers to subscribers of this node, and keeps the message for late ones; returns the number
   * of deliveries. Must not throw.
   */
  readonly deliver: (message: Message) => number
  readonly hubs?: {
    /**
     * Hubs, which send what is published here on a topic to the subscribers that the catalog does
     * not list; empty: none is linked, or nobody else wants it. Absent: the catalog lists all.
     */
    readonly hubsFor?: (topic: string) => readonly string[]
    /** Called when a message of a neighbour has no subscriber here or beyond. */
    readonly unwanted?: (from: string, topic: string) => void
  }
  readonly tracer?: Tracer
}

/** What was done with an inbound message. */
export type Reception = 'delivered' | 'loop' | 'duplicate' | 'malformed'

export interface PubsubForwardingSnapshot {
  /** Local publications, by the outcome of their topic's plan. */
  readonly published: Readonly<Record<PlanReason, number>>
  /** Inbound messages, by what was done with them. */
  readonly received: Readonly<Record<Reception, number>>
  readonly deliveries: number
  /**
   * Inbound messages that were passed on to other nodes, and those of them without a subscriber
   * here.
   */
  readonly relayed: number
  readonly transits: number
  readonly copies_sent: number
  readonly copies_failed: number
  /** Copies that waited for a link to be made, and those waiting now. */
  readonly copies_delayed: number
  readonly copies_waiting: number
  /**
   * Copies that were not made: the node that leads on has had the message, or others serve a
   * subscriber that the sender did not know.
   */
  readonly copies_spared: number
  readonly hop_budget_exhausted: number
  /** Nodes with a subscriber that could not be reached, counted for each message. */
  readonly unreachable: number
  /** Messages without an id or topic, which can not be sent. */
  readonly unaddressable: number
  readonly messages_remembered: number
  readonly reply_routes: number
  readonly plans_kept: number
  readonly plans_made: number
}

/** The protocol's minimum. A longer time would do no harm; a shorter one would. */
const SEEN_WINDOW_MS = 5 * 60_000
const SEEN_MAX = 100_000
const NO_HUBS: readonly string[] = []
const BAD_MESSAGE_LOG_INTERVAL_MS = 10_000

/** An inbound message. */
interface Inbound {
  readonly from: string
  readonly headers: FabricHeaders
  /** The nodes left to this one, as {@link servedText}. */
  readonly left: string | undefined
  /** False: another copy came before, and only the nodes left to this one still need it. */
  readonly isNew: boolean
}

/** A copy that waits for a link to its node. */
interface WaitingCopy {
  readonly message: Message
  readonly headers: FabricHeaders
  readonly target: TopicTarget
  /** As {@link servedText}, the node itself included. */
  readonly served: string
}

type ReplyTarget = TopicTarget & { readonly via: string }

export class PubsubForwarding {
  readonly #nodeId: string
  readonly #ownToken: string
  readonly #catalog: TopicCatalog
  readonly #links: ForwardingLinks
  readonly #batches: CopyBatches
  readonly #routes: ForwardingRoutes
  readonly #hubs: PubsubForwardingDeps['hubs']
  readonly #deliver: (message: Message) => number
  readonly #tracer: Tracer | undefined
  readonly #log: LogScope
  readonly #oncePerPeer: ReturnType<typeof logOncePer>
  readonly #plans: TopicPlans
  readonly #replies: ReplyRoutes
  /** Keys of messages that have already come in from other nodes. */
  readonly #seen: RecentSet
  /** Undefined: no links are made on demand. */
  readonly #waiting: WaitingCopies<WaitingCopy> | undefined
  readonly #published: Record<PlanReason, number> = {
    no_subscribers: 0,
    local_only: 0,
    remote_only: 0,
    local_and_remote: 0,
  }
  readonly #received: Record<Reception, number> = {
    delivered: 0,
    loop: 0,
    duplicate: 0,
    malformed: 0,
  }
  readonly #counts = {
    deliveries: 0,
    relayed: 0,
    transits: 0,
    copies_delayed: 0,
    copies_spared: 0,
    hop_budget_exhausted: 0,
    unreachable: 0,
    unaddressable: 0,
  }

  constructor(deps: PubsubForwardingDeps) {
    const { catalog, env, nodeId, routes } = deps
    const { clock } = env
    this.#nodeId = nodeId
    this.#ownToken = nodeToken(nodeId)
    this.#catalog = catalog
    this.#links = deps.links
    this.#batches = new CopyBatches(deps.links)
    this.#routes = routes
    this.#hubs = deps.hubs
    this.#deliver = deps.deliver
    this.#tracer = deps.tracer
    this.#log = env.log.scope('pubsub')
    this.#oncePerPeer = logOncePer({ clock, intervalMs: BAD_MESSAGE_LOG_INTERVAL_MS })
    const allowsCluster = (id: string): boolean => this.#allowsCluster(id)
    this.#plans = new TopicPlans(clock, nodeId, catalog, allowsCluster)
    this.#replies = new ReplyRoutes(clock)
    this.#seen = new RecentSet(clock, { windowMs: SEEN_WINDOW_MS, keysMax: SEEN_MAX })
    const { connect } = routes
    if (connect !== undefined)
      this.#waiting = new WaitingCopies(env, {
        connect,
        detourFor: (_node, { headers, target }) => {
          const hop = routes.nextHop(target, headers)
          return hop !== undefined && this.#links.isConnected(hop) ? hop : undefined
        },
        release: (node, copies, peer) => this.#release(node, copies, peer),
      })
  }

  /**
   * Sends a message that was published here, by a client or in-process, to the other nodes with
   * subscribers.
   * @param span if it is traced
   */
  published(message: Message, span?: TraceSpan): PlanReason {
    const plan = this.#plans.for(message.topic)
    this.#published[plan.reason]++
    if (message.messageId !== '' && message.topic !== '')
      this.#forward(message, plan, undefined, span?.context)
    else if (plan.targets.length > 0) this.#counts.unaddressable++
    return plan.reason
  }

  /** The messages of one batch that `run` publishes reach each other node together. */
  batched(run: () => void): void {
    this.#batches.batched(run)
  }

  /** Receives a `pubsub` message from a link, delivers it and passes it on. */
  receive(from: string, { headers, payload }: FabricMessage): Reception {
    return this.#receive(from, headers, this.#read(from, payload, readMessage))
  }

  /** The same for each message of a batch (copy-batches.ts). */
  receiveBatch(from: string, { headers, payload }: FabricMessage): void {
    const batch = this.#read(from, payload, readBatch) ?? [undefined]
    this.batched(() => {
      for (const read of batch)
        this.#receive(from, { ...headers, correlation_id: read?.message.messageId ?? '' }, read)
    })
  }

  /** Whether a topic may have a subscriber on another node that the catalog does not list. */
  reachesUnlisted(topic: string): boolean {
    return (this.#hubs?.hubsFor?.(topic).length ?? 0) > 0 || this.#replies.find(topic) !== undefined
  }

  /** Who would get a message published here on this topic now, and why others would not. */
  explainTopic(topic: string): TopicExplanation {
    const headers = this.#routes.nextHeaders(undefined, 'explanation')
    const reply = this.#replies.find(topic)
    return explainTopic(topic, {
      catalog: this.#catalog,
      nodeId: this.#nodeId,
      hubs: this.#hubs?.hubsFor?.(topic) ?? NO_HUBS,
      reply: reply && { ...reply, route: this.#explainReply(reply, headers) },
      routeTo: (nodeId, clusterId) => this.#explainRoute({ nodeId, clusterId }, headers),
    })
  }

  snapshot(): PubsubForwardingSnapshot {
    return {
      published: { ...this.#published },
      received: { ...this.#received },
      ...this.#counts,
      ...this.#batches.counts,
      copies_waiting: this.#waiting?.size ?? 0,
      messages_remembered: this.#seen.size,
      reply_routes: this.#replies.size,
      ...this.#plans.snapshot(),
    }
  }

  /** @param read undefined: the message is malformed */
  #receive(from: string, headers: FabricHeaders, read: ReadMessage | undefined): Reception {
    const reception = this.#deliverAndPassOn(from, headers, read)
    this.#received[reception]++
    return reception
  }

  #deliverAndPassOn(
    from: string,
    headers: FabricHeaders,
    read: ReadMessage | undefined,
  ): Reception {
    if (headers.routing_path.includes(this.#nodeId)) return 'loop'
    if (read === undefined) return 'malformed'
    const { message, replyTo } = read
    const isNew = this.#seen.add(messageKey(message))
    const left = readLeft(headers.metadata)
    if (!isNew && left === undefined) return 'duplicate'
    const trace = this.#tracer && traceContextIn(headers.metadata)
    const deliveries = isNew ? this.#deliverHere(message, trace) : 0
    this.#counts.deliveries += deliveries
    if (isNew && replyTo !== undefined) this.#learnReplyRoute(replyTo, from, headers)
    if (this.#passOn(message, { from, headers, left, isNew }, trace)) {
      this.#counts.relayed++
      if (deliveries === 0) this.#counts.transits++
    } else if (deliveries === 0 && isNew) this.#hubs?.unwanted?.(from, message.topic)
    return isNew ? 'delivered' : 'duplicate'
  }

  #read<T>(from: string, payload: RawJson, read: (payload: RawJson) => T): T | undefined {
    try {
      return read(payload)
    } catch (error) {
      this.#oncePerPeer.log(from, (more) =>
        this.#log.warn(`message skipped from=${from} reason=${errorLine(error)}${more}`),
      )
      return undefined
    }
  }

  #deliverHere(message: Message, trace: TraceContext | undefined): number {
    if (trace === undefined) return this.#deliver(message)
    return deliverTraced(
      (init) => this.#tracer?.start(trace, init),
      () => this.#deliver(message),
      message,
    )
  }

  /** False: no other node needs it from here. */
  #passOn(message: Message, inbound: Inbound, trace: TraceContext | undefined): boolean {
    const span = trace && relaySpan(this.#tracer as Tracer, trace, message, inbound.from)
    const plan = this.#plans.for(message.topic)
    if (this.#forward(message, plan, inbound, span?.context) === 0) return false
    span?.end()
    return true
  }

  /**
   * Sends the copies of a message that this node is responsible for; returns how many were sent.
   */
  #forward(
    message: Message,
    plan: TopicPlan,
    inbound: Inbound | undefined,
    trace: TraceContext | undefined,
  ): number {
    const reply = this.#replyTarget(message.topic, plan)
    const hubs = (inbound === undefined && this.#hubs?.hubsFor?.(message.topic)) || NO_HUBS
    if (plan.targets.length === 0 && reply === undefined && hubs.length === 0) return 0
    const served = inbound && readServed(inbound.headers.metadata)
    const left = tokensOf(inbound?.left)
    if (served === plan.everyone && left === undefined && reply === undefined) return 0
    let headers = this.#nextHeaders(message, inbound, trace)
    if (headers === undefined) return 0
    if (left !== undefined) headers = { ...headers, metadata: withServed(headers.metadata, served) }
    const servedBefore = tokensOf(served)
    const copies = new Copies(message, plan, headers, inbound?.from, servedBefore)
    const isNew = inbound?.isNew !== false
    for (const target of plan.targets)
      if (left?.has(target.token) === true || (isNew && this.#serves(target, servedBefore)))
        this.#assign(target, undefined, copies)
    if (reply !== undefined && isNew) this.#assign(reply, reply.via, copies)
    for (const hub of hubs) if (!copies.direct.includes(hub)) copies.direct.push(hub)
    return this.#send(copies)
  }

  /** Undefined, which is counted: the message must not be passed on. */
  #nextHeaders(
    message: Message,
    inbound: Inbound | undefined,
    trace: TraceContext | undefined,
  ): FabricHeaders | undefined {
    const headers = this.#routes.nextHeaders(inbound?.headers, message.messageId)
    if (headers === undefined) this.#counts.hop_budget_exhausted++
    if (headers === undefined || trace === undefined) return headers
    return { ...headers, metadata: withTraceContext(headers.metadata, trace) }
  }

  /**
   * Whether this node sends a target its copy: no other node has, and others that know of it do
   * not.
   */
  #serves({ token }: TopicTarget, servedBefore: ReadonlySet<string> | undefined): boolean {
    if (servedBefore === undefined) return true
    if (servedBefore.has(token)) return false
    if (servesNewcomer(this.#ownToken, token, servedBefore)) return true
    this.#counts.copies_spared++
    return false
  }

  /**
   * Decides how a target gets its copy.
   * @param replyVia the peer that the message came from which asked for this reply
   */
  #assign(target: TopicTarget, replyVia: string | undefined, copies: Copies): void {
    const { nodeId, token } = target
    if (copies.hasPassed(nodeId)) return
    const detour = this.#waiting?.detourTo(nodeId)
    if (detour !== undefined && this.#links.isConnected(detour) && !copies.hasPassed(detour))
      return copies.addHop(detour, token)
    // Copies that wait for the link go first.
    const isWaitedFor = this.#waiting?.has(nodeId) === true
    if (!isWaitedFor && this.#links.isConnected(nodeId)) {
      copies.direct.push(nodeId)
      return
    }
    const isReplyRoute = replyVia !== undefined && this.#links.isConnected(replyVia)
    if (!isReplyRoute && this.#canWait(target)) {
      copies.unlinked.push(target)
      return
    }
    const hop = isReplyRoute ? replyVia : this.#routes.nextHop(target, copies.headers)
    if (hop === undefined || !this.#links.isConnected(hop)) {
      this.#counts.unreachable++
      copies.unserved.push(token)
      if (this.#log.debugOn)
        this.#log.debug(
          `no route topic subscriber=${nodeId} cluster=${target.clusterId} hop=${hop ?? '-'}`,
        )
    } else if (copies.hasPassed(hop)) {
      // That node plans by its own catalog, and has done so already.
      this.#counts.copies_spared++
    } else copies.addHop(hop, token)
  }

  #canWait({ clusterId, nodeId }: Pick<TopicTarget, 'nodeId' | 'clusterId'>): boolean {
    return this.#waiting?.hasRoom(nodeId) === true && this.#routes.connectsTo(clusterId)
  }

  #send(copies: Copies): number {
    const { direct, headers, hops, message, unlinked } = copies
    if (copies.count === 0) return 0
    const plain = new Copy(message, headers)
    const { hasOneReceiver } = copies
    let withServedNodes: Copy | undefined
    let sent = 0
    for (const peer of direct) {
      if (hops.has(peer)) continue
      let copy = plain
      if (!hasOneReceiver && this.#links.has(peer, 'sync/1')) {
        withServedNodes ??= new Copy(message, {
          ...headers,
          metadata: withServed(headers.metadata, copies.served()),
        })
        copy = withServedNodes
      }
      if (this.#batches.send(peer, copy)) sent++
    }
    for (const [peer, left] of hops) {
      const ofHop = this.#headersForHop(peer, headers, copies.served(), left)
      if (this.#batches.send(peer, new Copy(message, ofHop))) sent++
    }
    for (const target of unlinked)
      this.#waiting?.add(target.nodeId, { message, headers, target, served: copies.served() })
    this.#counts.copies_delayed += unlinked.length
    if (this.#log.debugOn) this.#logCopies(copies, sent)
    return sent + unlinked.length
  }

  #logCopies({ direct, headers, hops, message, unlinked }: Copies, sent: number): void {
    const receivers = [
      ...direct,
      ...[...hops].map(([peer, tokens]) => `${peer}(for ${tokens.length})`),
      ...unlinked.map(({ nodeId }) => `${nodeId}(link first)`),
    ]
    this.#log.debug(
      `forwarded topic=${message.topic} id=${message.messageId} to=${receivers.join(',')} sent=${sent} path=${headers.routing_path.join(',')}`,
    )
  }

  /** Headers of a copy for a neighbour that must also serve nodes without a link. */
  #headersForHop(
    peer: string,
    headers: FabricHeaders,
    served: string,
    left: readonly string[],
  ): FabricHeaders {
    // If no node is served yet, the neighbour has not had the message, and finds the receivers by
    // itself.
    if (!this.#links.has(peer, 'sync/1') || left.length * TOKEN_LENGTH === served.length)
      return headers
    return { ...headers, metadata: withServed(headers.metadata, served, servedText(left)) }
  }

  /** Sends copies that have waited for a link: over that link, or else through a neighbour. */
  #release(node: string, copies: readonly WaitingCopy[], via: string | undefined): void {
    const isLinked = via === node
    for (const { headers, message, served, target } of copies) {
      // The copies may have come different ways, and none goes back to a node that it has passed.
      const mayGoVia = via !== undefined && !headers.routing_path.includes(via)
      const peer = mayGoVia ? via : this.#routes.nextHop(target, headers)
      if (peer === undefined) {
        this.#counts.unreachable++
        continue
      }
      let copy = headers
      if (!isLinked) copy = this.#headersForHop(peer, headers, served, [target.token])
      else if (this.#links.has(peer, 'sync/1'))
        copy = { ...headers, metadata: withServed(headers.metadata, served) }
      this.#batches.send(peer, new Copy(message, copy))
    }
  }

  /** A message need not name the cluster it comes from; then no rule can forbid it. */
  #allowsCluster(clusterId: string): boolean {
    return clusterId === '' || this.#routes.allowsCluster(clusterId)
  }

  /** A node that waits for this reply, even if the catalog does not know its subscription yet. */
  #replyTarget(topic: string, plan: TopicPlan): ReplyTarget | undefined {
    const route = this.#replies.find(topic)
    if (route === undefined || !this.#allowsCluster(route.clusterId)) return undefined
    if (plan.targets.some((target) => target.nodeId === route.nodeId)) return undefined
    return { ...route, token: nodeToken(route.nodeId) }
  }

  #learnReplyRoute(replyTo: unknown, from: string, headers: FabricHeaders): void {
    const [origin] = headers.routing_path
    if (typeof replyTo !== 'string' || origin === undefined || topicProblem(replyTo) !== undefined)
      return
    // A topic with regular subscribers needs no reply route.
    if (this.#plans.for(replyTo).reason !== 'no_subscribers') return
    this.#replies.learn(replyTo, {
      nodeId: origin,
      clusterId: headers.federation_path[0] ?? headers.source_cluster ?? '',
      via: from,
    })
  }

  #explainRoute(
    target: Pick<TopicTarget, 'nodeId' | 'clusterId'>,
    headers: FabricHeaders | undefined,
  ): TopicNodeRoute {
    const { clusterId, nodeId } = target
    if (nodeId === this.#nodeId) return { reason: 'local', via: null }
    if (!this.#allowsCluster(clusterId)) return { reason: 'cluster_not_allowed', via: null }
    if (this.#links.isConnected(nodeId)) return { reason: 'direct', via: nodeId }
    if (this.#canWait(target)) return { reason: 'dial_on_demand', via: nodeId }
    const hop = headers && this.#routes.nextHop(target, headers)
    if (hop === undefined) return { reason: 'no_route', via: null }
    return this.#links.isConnected(hop)
      ? { reason: 'next_hop', via: hop }
      : { reason: 'next_hop_not_connected', via: null }
  }

  #explainReply(reply: ReplyRoute, headers: FabricHeaders | undefined): TopicNodeRoute {
    const route = this.#explainRoute(reply, headers)
    if (route.reason === 'direct') return { reason: 'reply_route', via: route.via }
    const isReplyRoute =
      route.reason !== 'cluster_not_allowed' && this.#links.isConnected(reply.via)
    const via = isReplyRoute ? reply.via : route.via
    return via === null ? route : { reason: 'reply_route', via }
  }
}

function tokensOf(served: string | undefined): ReadonlySet<string> | undefined {
  return served === undefined ? undefined : tokensIn(served)
}

interface ReadMessage {
  readonly message: Message
  readonly replyTo: unknown
}

/**
 * Its sender has checked each message, so one that is unfit makes the whole batch malformed.
 * @throws FrameError
 */
function readBatch({ text }: RawJson): ReadMessage[] {
  return decodePublishBatch(parseFrame(text), text).messages.map((message) => {
    if (message instanceof FrameError) throw message
    demandTopic(message.topic)
    const { headersText } = message
    const replyTo = headersText === NO_HEADERS_TEXT ? undefined : JSON.parse(headersText).reply_to
    return { message, replyTo: replyTo ?? undefined }
  })
}

function demandTopic(topic: string): void {
  const problem = topicProblem(topic)
  if (problem !== undefined) throw new FrameError('', problem)
}

/**
 * The message in a payload, complete with all eight fields.
 * @throws FrameError, SyntaxError
 */
export function readMessage({ text }: RawJson): ReadMessage {
  const fields = messageObject.parse(JSON.parse(text))
  demandTopic(fields.topic)
  const { reply_to: replyTo } = (fields.headers ?? {}) as { reply_to?: unknown }
  return { message: renderMessage(fields, copiedText(text), 0), replyTo: replyTo ?? undefined }
}
