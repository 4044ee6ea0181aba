/**
 * Publish/subscribe across nodes. A message is delivered once on every node that has a matching
 * subscription.
 *
 * The publishing node sends a copy to each such node that it has a link to. For the others it opens
 * a link (waiting-copies.ts). If that fails, it delegates them to a neighbour that may have a route
 * to them. Each receiver delivers the message, and relays it to the nodes delegated to it. Nothing
 * is flooded. Duplicate copies are dropped on receipt, before delivery, and a node in a message's
 * path never gets that message again. Each receiver plans from its own catalog, so the first node
 * that knows about a new subscriber serves it, even if the sender did not know about it.
 *
 * If a link exists, a message is sent without waiting and without a promise, because links buffer
 * everything written in one turn of the event loop.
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
  type LimitQuestion,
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
import { Copy, CopyBatches, type ForwardingLinks, type RefusedCopies } from './copy-batches.ts'
import { topicProblem } from './exchange.ts'
import { nodeToken, TOKEN_LENGTH } from './node-token.ts'
import type { Hops } from './path-limits.ts'
import { askingForReceipts, type PublicationOrigin, receiptAddress } from './receipts.ts'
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

/** Routing to nodes that this node has no link to. */
export interface ForwardingRoutes {
  /**
   * Returns the headers for the next hop of a message, whether it was published here or received.
   * Returns undefined if the message must not be forwarded.
   */
  nextHeaders(inbound: FabricHeaders | undefined, correlationId: string): FabricHeaders | undefined
  /**
   * Returns the neighbour through which a message with these headers reaches an unlinked node, or
   * undefined if there is no route.
   */
  nextHop(
    target: { readonly nodeId: string; readonly clusterId: string },
    headers: FabricHeaders,
  ): string | undefined
  /**
   * Opens a link to a node. Resolves with false if that is not possible now, and never rejects.
   * Without this function, unlinked nodes are reached only through {@link nextHop}.
   */
  readonly connect?: (nodeId: string) => Promise<boolean>
  /** Returns whether this node opens links to the nodes of a cluster. */
  connectsTo(clusterId: string): boolean
  /** Returns whether the subscribers in a cluster may receive messages. */
  allowsCluster(clusterId: string): boolean
}

export interface PubsubForwardingDeps extends RefusedCopies {
  readonly env: Pick<Env, 'clock' | 'log' | 'timers'>
  readonly nodeId: string
  readonly catalog: TopicCatalog
  readonly links: ForwardingLinks
  readonly routes: ForwardingRoutes
  /**
   * Delivers a message to this node's subscribers, and keeps it for late ones. Returns the number
   * of deliveries. It must not throw.
   */
  readonly deliver: (message: Message) => number
  /** Called for each publication that begins at this node. */
  readonly onPublished?: (topic: string, plan: TopicPlan) => void
  /** Called after the delivery of a copy that asks for a receipt, and also for a repeated one. */
  readonly onReceiptWanted?: (message: Message, origin: PublicationOrigin) => void
  readonly hubs?: {
    /**
     * Returns the hubs that relay a topic published here to subscribers that the catalog does not
     * list. The list is empty if no hub is linked or no such subscriber wants the topic. This
     * function is omitted if the catalog lists all subscribers.
     */
    readonly hubsFor?: (topic: string, isRouted?: boolean) => readonly string[]
    /** Called when a message from a neighbour has no subscriber on this node or beyond it. */
    readonly unwanted?: (from: string, topic: string) => void
  }
  readonly tracer?: Tracer
}

/** The outcome of receiving a message from another node. */
export type Reception = 'delivered' | 'loop' | 'duplicate' | 'malformed'

export interface PubsubForwardingSnapshot {
  /** The number of local publications, by the outcome of their topic's plan. */
  readonly published: Readonly<Record<PlanReason, number>>
  /** The number of messages received from other nodes, by outcome. */
  readonly received: Readonly<Record<Reception, number>>
  readonly deliveries: number
  /**
   * The number of received messages that were relayed to other nodes. `transits` counts those among
   * them that had no subscriber on this node.
   */
  readonly relayed: number
  readonly transits: number
  readonly copies_sent: number
  readonly copies_failed: number
  /**
   * The total number of copies that had to wait for a link to be opened. `copies_waiting` is the
   * number waiting now.
   */
  readonly copies_delayed: number
  readonly copies_waiting: number
  /**
   * The number of copies that were not needed, either because the next hop already had the message,
   * or because other nodes serve a subscriber that the sender did not know about.
   */
  readonly copies_spared: number
  readonly hop_budget_exhausted: number
  /** The number of subscribed nodes that could not be reached, counted once for each message. */
  readonly unreachable: number
  /** The number of messages that could not be forwarded because they have no id or no topic. */
  readonly unaddressable: number
  readonly messages_remembered: number
  readonly reply_routes: number
  readonly plans_kept: number
  readonly plans_made: number
}

/**
 * How long received messages are remembered for deduplication. This is the protocol's minimum: a
 * longer window would be harmless, but a shorter one would not.
 */
const SEEN_WINDOW_MS = 5 * 60_000
const SEEN_MAX = 100_000
const NO_HUBS: readonly string[] = []
const BAD_MESSAGE_LOG_INTERVAL_MS = 10_000

/** The details of how a message arrived from another node. */
interface Inbound {
  readonly from: string
  readonly headers: FabricHeaders
  /** The nodes that the sender delegated to this node, encoded by {@link servedText}. */
  readonly left: string | undefined
  /**
   * Whether this copy is relayed like a first one. If not, only the delegated nodes still need the
   * message.
   */
  readonly isNew: boolean
}

/** A copy that waits for a link to its node. */
interface WaitingCopy {
  readonly message: Message
  readonly headers: FabricHeaders
  readonly target: TopicTarget
  /**
   * The nodes that have the message, including the target itself, encoded by {@link servedText}.
   */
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
  readonly #onPublished: PubsubForwardingDeps['onPublished']
  readonly #onReceiptWanted: PubsubForwardingDeps['onReceiptWanted']
  readonly #hubs: PubsubForwardingDeps['hubs']
  readonly #deliver: (message: Message) => number
  readonly #tracer: Tracer | undefined
  readonly #log: LogScope
  readonly #oncePerPeer: ReturnType<typeof logOncePer>
  readonly #plans: TopicPlans
  readonly #replies: ReplyRoutes
  /** The keys of the messages that were already received from other nodes. */
  readonly #seen: RecentSet
  /** The copies that are waiting for a link. It is undefined if links are not opened on demand. */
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
    this.#batches = new CopyBatches(deps.links, deps)
    this.#routes = routes
    this.#hubs = deps.hubs
    this.#onPublished = deps.onPublished
    this.#onReceiptWanted = deps.onReceiptWanted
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
   * Forwards a message that was published on this node, by a client or in-process, to the other
   * nodes that have subscribers.
   * @param span The span of the publication, if it is traced.
   * @param wantsReceipts Whether the copies ask their receivers for a receipt.
   */
  published(message: Message, span?: TraceSpan, wantsReceipts = false): PlanReason {
    const plan = this.#plans.for(message.topic)
    this.#published[plan.reason]++
    this.#onPublished?.(message.topic, plan)
    if (message.messageId !== '' && message.topic !== '')
      this.#forward(message, plan, undefined, span?.context, wantsReceipts)
    else if (plan.targets.length > 0) this.#counts.unaddressable++
    return plan.reason
  }

  /**
   * Returns the neighbours that would get a publication from this node (see path-limits.ts).
   * @param asked The question of a neighbour. It is undefined if the publication begins here.
   */
  hopsOf(topic: string, asked?: LimitQuestion): Hops {
    const { ownToken, targets } = this.#plans.for(topic)
    const path = [...(asked?.path ?? []), this.#nodeId]
    const neighbours = new Map<string, string[]>()
    for (const target of targets) {
      const { nodeId } = target
      const isLeftOut = asked?.nodes?.includes(nodeId) === false || asked?.except.includes(nodeId)
      if (isLeftOut || path.includes(nodeId)) continue
      const hop = this.#links.isConnected(nodeId) ? nodeId : this.#hopTo(target, path)
      if (hop === undefined || path.includes(hop) || !this.#links.isConnected(hop)) continue
      const beyond = neighbours.getOrInsert(hop, [])
      if (hop !== nodeId) beyond.push(nodeId)
    }
    const hubs = (asked === undefined && this.#hubs?.hubsFor?.(topic, true)) || NO_HUBS
    return { isWantedHere: ownToken !== undefined, neighbours, hubs }
  }

  /**
   * Runs `run`, which publishes the messages of one batch, and forwards them to each node as a
   * batch.
   */
  batched(run: () => void): void {
    this.#batches.batched(run)
  }

  /** Receives a `pubsub` message from a link, delivers it locally and relays it. */
  receive(from: string, { headers, payload }: FabricMessage): Reception {
    return this.#receive(from, headers, this.#read(from, payload, readMessage))
  }

  /** Like `receive`, for each message of a batch (see copy-batches.ts). */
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

  /**
   * Explains which nodes would get a message published here on this topic now, and why the others
   * would not.
   */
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

  /** @param read The decoded message, or undefined if it is malformed. */
  #receive(from: string, headers: FabricHeaders, read: ReadMessage | undefined): Reception {
    const origin = receiptAddress(headers, from)
    const reception = this.#deliverAndRelay(from, headers, read, origin !== undefined)
    this.#received[reception]++
    if (origin !== undefined && read !== undefined && reception !== 'loop')
      this.#onReceiptWanted?.(read.message, origin)
    return reception
  }

  #deliverAndRelay(
    from: string,
    headers: FabricHeaders,
    read: ReadMessage | undefined,
    wantsReceipts: boolean,
  ): Reception {
    if (headers.routing_path.includes(this.#nodeId)) return 'loop'
    if (read === undefined) return 'malformed'
    const { message, replyTo } = read
    const isNew = this.#seen.add(messageKey(message))
    const left = readLeft(headers.metadata)
    // A publisher may ask for receipts only in a second copy, which must reach the queues too.
    const isRelayed = isNew || (wantsReceipts && this.#seen.add(`${messageKey(message)} again`))
    if (!isRelayed && left === undefined) return 'duplicate'
    const trace = this.#tracer && traceContextIn(headers.metadata)
    const deliveries = isNew ? this.#deliverHere(message, trace) : 0
    this.#counts.deliveries += deliveries
    if (isNew && replyTo !== undefined) this.#learnReplyRoute(replyTo, from, headers)
    const failedBefore = this.#batches.counts.copies_failed
    if (this.#relay(message, { from, headers, left, isNew: isRelayed }, trace)) {
      this.#counts.relayed++
      if (deliveries === 0) this.#counts.transits++
    } else if (deliveries === 0 && isNew && this.#batches.counts.copies_failed === failedBefore)
      this.#hubs?.unwanted?.(from, message.topic)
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

  /** Relays a received message. Returns false if no other node needs a copy from this one. */
  #relay(message: Message, inbound: Inbound, trace: TraceContext | undefined): boolean {
    const span = trace && relaySpan(this.#tracer as Tracer, trace, message, inbound.from)
    const plan = this.#plans.for(message.topic)
    if (this.#forward(message, plan, inbound, span?.context) === 0) return false
    span?.end()
    return true
  }

  /**
   * Sends the copies of a message that this node is responsible for, and returns how many it sent.
   */
  #forward(
    message: Message,
    plan: TopicPlan,
    inbound: Inbound | undefined,
    trace: TraceContext | undefined,
    wantsReceipts = false,
  ): number {
    const reply = this.#replyTarget(message.topic, plan)
    const hubs =
      (inbound === undefined && this.#hubs?.hubsFor?.(message.topic, wantsReceipts)) || NO_HUBS
    if (plan.targets.length === 0 && reply === undefined && hubs.length === 0) return 0
    const served = inbound && readServed(inbound.headers.metadata)
    const left = tokensOf(inbound?.left)
    if (served === plan.everyone && left === undefined && reply === undefined) return 0
    let headers = this.#nextHeaders(message, inbound, trace)
    if (headers === undefined) return 0
    if (wantsReceipts) headers = askingForReceipts(headers)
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

  /**
   * Returns the headers for the next hop. If the message must not be forwarded, it counts that and
   * returns undefined.
   */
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
   * Returns whether this node should send a copy to a target. That is the case if no other node has
   * served the target, and this node is among those chosen to serve it.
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
   * @param replyVia For a reply, the peer from which the original request arrived.
   */
  #assign(target: TopicTarget, replyVia: string | undefined, copies: Copies): void {
    const { nodeId, token } = target
    if (copies.hasPassed(nodeId)) return
    const detour = this.#waiting?.detourTo(nodeId)
    if (detour !== undefined && this.#links.isConnected(detour) && !copies.hasPassed(detour))
      return copies.addHop(detour, token)
    // If earlier copies are still waiting for the link, this one must queue behind them.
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
      // That hop has already had the message, and has forwarded it according to its own catalog.
      this.#counts.copies_spared++
    } else copies.addHop(hop, token)
  }

  #hopTo(target: TopicTarget, path: string[]): string | undefined {
    const headers = this.#routes.nextHeaders(undefined, '')
    return headers && this.#routes.nextHop(target, { ...headers, routing_path: path })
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

  /** Returns the headers of a copy for a neighbour that must also relay it to unlinked nodes. */
  #headersForHop(
    peer: string,
    headers: FabricHeaders,
    served: string,
    left: readonly string[],
  ): FabricHeaders {
    // If no node has been served yet, the neighbour has not had the message and finds the receivers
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

  /**
   * A message does not have to name its source cluster. If it names none, no rule can forbid it.
   */
  #allowsCluster(clusterId: string): boolean {
    return clusterId === '' || this.#routes.allowsCluster(clusterId)
  }

  /**
   * Returns the node that is waiting for this reply, even if its subscription is not in the catalog
   * yet.
   */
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
 * Decodes a batch. The sender has already validated each message, so one invalid message makes the
 * whole batch malformed.
 * @throws {FrameError} If the batch is malformed.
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
 * Decodes the message in a payload, and completes it so that it has all eight fields.
 * @throws {SyntaxError} If the payload is not JSON.
 * @throws {FrameError} If the message is invalid.
 */
export function readMessage({ text }: RawJson): ReadMessage {
  const fields = messageObject.parse(JSON.parse(text))
  demandTopic(fields.topic)
  const { reply_to: replyTo } = (fields.headers ?? {}) as { reply_to?: unknown }
  return { message: renderMessage(fields, copiedText(text), 0), replyTo: replyTo ?? undefined }
}
