/**
 * Handles the queues of other nodes and clusters: sends to them, subscriptions to them, and
 * incoming requests for this node's queues.
 *
 * A message for another cluster or node is forwarded with new headers, without parsing its payload.
 * A request for a queue that is not here goes to the node of this cluster that announces it. A
 * request never creates a queue. A sender that got no reply may repeat a request, and the queue
 * accepts it only once (see idempotent-sends.ts).
 */

import type { CatalogChange } from '../../../cluster/fabric/index.ts'
import { copiedText, type LogScope, matchesTopicGlob } from '../../../core/base/index.ts'
import { nearestName } from '../../../core/telemetry/index.ts'
import {
  errorLine,
  type FabricMessage,
  type FabricScan,
  namesAddressee,
  type QueueEntry,
  type QueueRefusal,
  queueAckTopic,
  queueRefusal,
  REFUSED_BY_CLUSTER_TEXT,
  type SizeLimit,
  UNKNOWN_QUEUE_TEXT,
} from '../../../core/wire/index.ts'
import {
  type DeathRecord,
  type QueueAck,
  type QueueMessageGuarantee,
  type QueueRequest,
  type QueueSendOptions,
  type QueueSendResult,
  type QueueSubscribe,
  type QueueUnsubscribe,
  queuePayloads,
} from '../../wire/index.ts'
import {
  checkGuarantee,
  checkMessageId,
  configFrom,
  defaultOptions,
  isMessageId,
  sendOptions,
} from '../front/config.ts'
import { missingQueueHint } from '../front/errors.ts'
import { remoteKeyProblem } from '../front/key-options.ts'
import { rawOf } from '../front/message-format.ts'
import type { SentMessage } from '../front/message-operations.ts'
import type { Queue } from '../front/queue.ts'
import { sendResult } from '../front/send-result.ts'
import { acknowledgesIn, GlobalSubscriptions } from './global-subscriptions.ts'
import { queueOf } from './listing.ts'
import { idMadeBy, makerOf } from './maker.ts'
import { type QueueContext, QueueDirectory } from './queue-directory.ts'
import { RemoteSends } from './remote-sends.ts'
import { RemoteSubscriptions } from './remote-subscriptions.ts'
import type { UnavailableQueue } from './unavailable-queues.ts'

export interface QueueFederationDeps extends QueueContext {
  /** Whether this node knows anything about a cluster. */
  knowsCluster(clusterId: string): boolean
  /** Claims a name for the whole cluster, just before its queue is created on this node. */
  claim(queue: string): void
  /** Returns the queues with this name in this cluster whose nodes are unreachable. */
  absent(queue: string): readonly UnavailableQueue[]
  /** Called when a send has found no queue of this name in any cluster. */
  missed?(queue: string): void
  /** Called for each message that leaves for another cluster. */
  sentAbroad?(cluster: string, queue: string, options: QueueSendOptions): void
}

export interface RemoteSendInit {
  readonly topic?: string | undefined
  readonly guarantee?: QueueMessageGuarantee | undefined
  /**
   * The cluster of the queue. The default is this cluster if it has or has had the queue, and
   * otherwise the best cluster that announces it.
   */
  readonly targetCluster?: string | undefined
  /** With 0, the send does not wait for the queue's node to confirm that it has the message. */
  readonly requiredClusterAcks?: 0 | 1 | undefined
  /**
   * The message's id. By default a new one is generated. A node of this implementation accepts each
   * id from each cluster only once in five minutes, so a send with an unknown outcome can safely be
   * repeated.
   */
  readonly messageId?: string | undefined
  readonly options?: QueueSendOptions | undefined
  /**
   * If set, the message is added as a dead letter, with the failure details from its previous
   * queue.
   */
  readonly deadLetter?: DeathRecord | undefined
}

export interface QueueFederationSnapshot extends Readonly<RemoteSends['counts']> {
  readonly sends_pending: number
  readonly active_subscriptions: number
  readonly remote_subscriptions: number
  readonly subscriptions_refused: number
  readonly deliveries_sent: number
  readonly deliveries_received: number
  readonly known_remote_queues: number
  /**
   * The number of requests from other nodes that were enqueued. `requests_refused` counts those
   * that were refused, and `requests_duplicate` counts repeated sends from any source.
   */
  readonly requests_enqueued: number
  readonly requests_refused: number
  readonly requests_duplicate: number
  readonly passed_on: number
  /**
   * The number of messages that could not be forwarded, for example because there was no route or
   * no hops were left.
   */
  readonly stopped: number
  /** The number of messages that looped back to this node. */
  readonly returned: number
  readonly malformed: number
  /** The number of acknowledgements that no send was waiting for. */
  readonly late_acknowledgments: number
  /**
   * When the latest message was sent or received, in Unix seconds, or null if there has been none.
   */
  readonly last_activity: number | null
}

/** The maximum length that is kept of the cluster id in a request. */
const CLUSTER_CHARACTERS_MAX = 256

export class QueueFederation {
  readonly #deps: QueueFederationDeps
  readonly #log: LogScope
  readonly directory: QueueDirectory
  readonly #sends: RemoteSends
  /** This node's subscriptions to the queues of other nodes. */
  readonly subscriptions: GlobalSubscriptions
  /**
   * The subscriptions of other nodes to this node's queues. It is undefined if this node has no
   * queues.
   */
  #subscribers: RemoteSubscriptions | undefined
  readonly #stopObserving: () => void
  readonly #counts = {
    deliveries_received: 0,
    requests_enqueued: 0,
    requests_refused: 0,
    requests_duplicate: 0,
    late_acknowledgments: 0,
  }
  /** When the latest message was sent or received, in Unix seconds. */
  #lastActivity: number | null = null
  /** A cached count. It is cleared when the catalog changes, and recomputed on demand. */
  #knownRemoteQueues: number | undefined

  constructor(deps: QueueFederationDeps) {
    const { catalog, env } = deps
    this.#deps = deps
    this.#log = env.log.scope('fabric.queue_federation')
    this.directory = new QueueDirectory(deps)
    this.#sends = new RemoteSends(deps, this.#log, this.directory)
    this.subscriptions = new GlobalSubscriptions(deps, this.#log)
    this.serveOwnQueues()
    this.#stopObserving = catalog.observe((change) => this.#catalogChanged(change))
    deps.fabric.router.observeOversized((message, limit) => this.#refuseOversized(message, limit))
  }

  /** Lets subscriptions reach the node's own queues. Call it again when they are turned on. */
  serveOwnQueues(): void {
    const { queues } = this.#deps
    if (queues === undefined) return
    this.#subscribers = new RemoteSubscriptions(this.#deps, this.#log, queues)
    this.subscriptions.observe(queues)
  }

  // --- send ---

  /**
   * Sends a message to a queue on any node. Resolves when that node has the message, or with the
   * reason why it does not. Rejects with `QueueOptionError` or `EncodingError`.
   * @param isVisible Whether the sender may learn of a queue, as a suggestion for a mistyped name.
   */
  async send(
    name: string,
    payload: unknown,
    init: RemoteSendInit = {},
    isVisible?: (queue: string) => boolean,
  ): Promise<QueueSendResult> {
    const { claim, clusterId, env, queues } = this.#deps
    const { messageId, options = {}, targetCluster = clusterId, topic = name } = init
    const guarantee = checkGuarantee(name, init.guarantee ?? 'at_least_once')
    const id = messageId === undefined ? env.random.ulid() : checkMessageId(name, messageId)
    if (queues !== undefined && targetCluster === clusterId && this.#isHere(name, init)) {
      const queue = queues.get(name)
      if (messageId !== undefined && queue?.isRepeated(id) === true)
        this.#counts.requests_duplicate++
      if (queue === undefined) claim(name)
      if (queue !== undefined && init.deadLetter !== undefined) {
        const sent = { id, topic, payload: rawOf(payload), guarantee, options }
        return sendResult(env.clock, id, await addDeadLetter(queue, sent, init.deadLetter), [
          clusterId,
        ])
      }
      return queues.send(name, { topic, payload, guarantee, options, id: messageId })
    }
    const cluster = init.targetCluster ?? this.directory.homeOf(name)
    const entry = this.directory.find(name, cluster)
    const problem =
      this.#problemOf(name, cluster, entry, isVisible) ?? remoteKeyProblem(name, options, entry)
    if (problem !== undefined) return sendResult(env.clock, id, problem)
    this.#lastActivity = env.clock.wall()
    const request = this.#requestFor(name, payload, id, guarantee, init, entry)
    if (request.target_cluster !== clusterId)
      this.#deps.sentAbroad?.(request.target_cluster, name, request.options)
    return this.#sends.send(request)
  }

  /** Whether this node has the queue, or would create it for the message. */
  #isHere(name: string, init: RemoteSendInit): boolean {
    const { queues } = this.#deps
    if (queues?.get(name) !== undefined) return true
    const { targetCluster = this.directory.homeOf(name) } = init
    return (
      queues?.autoCreates === true &&
      this.directory.announced(name, targetCluster).length === 0 &&
      this.#away(name, targetCluster).length === 0
    )
  }

  /**
   * Returns the queues with this name whose nodes are unreachable. While there are any, this node
   * does not create a duplicate.
   */
  #away(name: string, targetCluster: string | undefined): readonly UnavailableQueue[] {
    const { absent, clusterId } = this.#deps
    const isOwn = targetCluster === undefined || targetCluster === clusterId
    return isOwn && this.directory.announced(name, targetCluster).length === 0 ? absent(name) : []
  }

  /**
   * Returns why a message cannot be sent to another node, if there is a reason.
   * @param entry The target's catalog entry, or undefined if no node with the queue is reachable.
   */
  #problemOf(
    name: string,
    targetCluster: string | undefined,
    entry: QueueEntry | undefined,
    isVisible: (queue: string) => boolean = () => false,
  ): QueueRefusal | string | undefined {
    const { clusterId, fabric, knowsCluster, queues } = this.#deps
    const cluster = targetCluster ?? entry?.cluster_id
    if (entry === undefined) {
      const where = [
        ...this.directory
          .announced(name, targetCluster)
          .map(({ node_id }) => `${node_id} (${fabric.nodeProblem(node_id)?.text})`),
        ...this.#away(name, targetCluster).map(
          ({ entry: { node_id }, problem }) => `${node_id} (${problem})`,
        ),
      ]
      if (where.length > 0) return `Queue ${name} cannot be reached: it is on ${where.join(', ')}`
      // A stopping node no longer finds its own queues, so it cannot tell that this one is missing.
      if (queues?.isClosed) return queueRefusal('node_stopping')
    }
    // This is not `queue_not_found`, because the queue's node may have been down since this
    // started.
    if (cluster === undefined) {
      this.#deps.missed?.(name)
      const names = this.#deps.catalog.list('queues').map(({ queue_name }) => queue_name)
      const nearest = nearestName(name, names, (other) => other !== name && isVisible(other))
      return `Queue ${name} ${UNKNOWN_QUEUE_TEXT}; ${missingQueueHint(nearest)}`
    }
    if (cluster === clusterId)
      return entry === undefined ? queueRefusal('queue_not_found', name) : undefined
    if (fabric.allowsCluster(cluster)) return undefined
    return knowsCluster(cluster)
      ? `Target cluster ${cluster} not permitted`
      : `Target cluster ${cluster} is not known here`
  }

  #requestFor(
    name: string,
    payload: unknown,
    id: string,
    guarantee: QueueMessageGuarantee,
    init: RemoteSendInit,
    entry: QueueEntry | undefined,
  ): QueueRequest {
    const { clusterId, env, fabric } = this.#deps
    const { options = {}, requiredClusterAcks = 1, topic = name } = init
    return {
      kind: 'queue_request',
      request_id: id,
      queue_name: name,
      topic,
      payload: rawOf(payload),
      delivery_guarantee: guarantee,
      source_cluster: clusterId,
      target_cluster: init.targetCluster ?? (entry?.cluster_id as string),
      subscription_id: null,
      subscriber_id: null,
      ack_token: requiredClusterAcks === 0 ? null : idMadeBy(fabric.nodeId, env.random.ulid()),
      required_cluster_acks: requiredClusterAcks,
      // Fill in every option, with the queue's announced defaults if there are any, because the
      // Python implementation fails on a null.
      options: sendOptions(name, options, defaultOptions(configFrom(entry?.metadata))),
      created_at: env.clock.wall(),
      ...(init.deadLetter && { dead_letter: init.deadLetter }),
    }
  }

  // --- receive ---

  /**
   * Handles a `queue` message that arrived over a link.
   * @param scan The scan of the message's original text.
   */
  receive(from: string, message: FabricMessage, scan: FabricScan | undefined): void {
    const { clusterId, env, fabric } = this.#deps
    const { headers } = message
    this.#lastActivity = env.clock.wall()
    const payload = fabric.router.read(message, queuePayloads)
    if (payload === undefined) return
    const [origin = from] = headers.routing_path
    const fun = functionOf(payload)
    const refusal = fun && fabric.refusalOf(headers.source_cluster, fun)
    if (fun !== undefined && refusal !== undefined) {
      this.#counts.requests_refused++
      const problem = REFUSED_BY_CLUSTER_TEXT.write(clusterId, fun, refusal)
      if (payload.kind === 'queue_request') this.#acknowledge(from, origin, payload, problem)
      return
    }
    switch (payload.kind) {
      case 'queue_request':
        if (payload.subscription_id === null) this.#enqueue(from, origin, message, payload, scan)
        else this.#deliver(from, origin, message, payload, payload.subscription_id, scan)
        return
      case 'queue_ack':
        this.#acknowledged(from, message, payload, scan)
        return
      case 'queue_subscribe':
        if (!namesAddressee(headers)) this.#passToAll(from, message, payload, scan)
        this.#subscribers?.subscribe(payload, origin, acknowledgesIn(headers))
        return
      case 'queue_unsubscribe':
        if (!namesAddressee(headers)) this.#passToAll(from, message, payload, scan)
        this.#subscribers?.unsubscribe(payload.subscription_id, origin)
    }
  }

  /**
   * Enqueues an incoming message on this node, or forwards it to the node of this cluster that has
   * the queue.
   */
  #enqueue(
    from: string,
    origin: string,
    message: FabricMessage,
    request: QueueRequest,
    scan: FabricScan | undefined,
  ): void {
    const { clusterId, queues } = this.#deps
    const { options, payload, queue_name: name, request_id: id, source_cluster, topic } = request
    const queue = queues?.get(name)
    if (queue === undefined) {
      if (this.#passToQueue(from, message, name, scan)) return
      this.#counts.requests_refused++
      const where = source_cluster === clusterId ? '' : ` in cluster ${clusterId}`
      const problem = queues?.isClosed
        ? queueRefusal('queue_closed').text
        : `Queue ${name} does not exist${where}`
      this.#acknowledge(from, origin, request, problem)
      return
    }
    if (!isMessageId(id)) {
      this.#counts.requests_refused++
      const problem = 'request_id must be short and visible ASCII: it is the id of the message'
      this.#acknowledge(from, origin, request, problem)
      return
    }
    const key = source_cluster === clusterId ? copiedText(id) : keyOf(source_cluster, id)
    const isRepeated = queue.isRepeated(key)
    const answer = (error: string | null, code?: string): void => {
      if (error !== null) this.#counts.requests_refused++
      else if (isRepeated) this.#counts.requests_duplicate++
      else this.#counts.requests_enqueued++
      this.#acknowledge(from, origin, request, error, code)
    }
    const { dead_letter: death, delivery_guarantee: guarantee } = request
    if (death !== undefined) {
      const sent = { id: copiedText(id), topic: copiedText(topic), payload, guarantee, options }
      void addDeadLetter(queue, sent, death).then(answer)
      return
    }
    try {
      const result = queue.enqueue({
        topic,
        payload,
        guarantee,
        options,
        id: copiedText(id),
        repeatKey: key,
      })
      if ('success' in result) answer(result.error_message, result.error_code)
      else void result.then(({ error_code, error_message }) => answer(error_message, error_code))
    } catch (refusal) {
      answer((refusal as Error).message)
    }
  }

  /** Delivers a message from another node's queue to a subscriber of this node. */
  #deliver(
    from: string,
    origin: string,
    message: FabricMessage,
    request: QueueRequest,
    subscriptionId: string,
    scan: FabricScan | undefined,
  ): void {
    if (!this.subscriptions.has(subscriptionId)) {
      if (!this.#passToMaker(from, message, subscriptionId, scan))
        this.#acknowledge(from, origin, request, 'the subscription has ended')
      return
    }
    this.#counts.deliveries_received++
    void this.subscriptions
      .deliver(request)
      .then((error) => this.#acknowledge(from, origin, request, error))
  }

  /** Fails a send that a link cannot carry, which would otherwise be repeated until it gives up. */
  #refuseOversized(message: FabricMessage, { bytesMax, node }: SizeLimit): void {
    const { fabric } = this.#deps
    const request =
      message.message_type === 'queue' ? fabric.router.read(message, queuePayloads) : undefined
    if (request?.kind !== 'queue_request') return
    const refusal = queueRefusal('message_too_large', bytesMax, node)
    const { code, text } = refusal
    this.#deps.refusals?.record('send', request.queue_name, code, text, undefined, { node })
    const visited = message.headers.routing_path.filter((one) => one !== fabric.nodeId)
    const [origin, from] = [visited[0], visited.at(-1)]
    if (origin === undefined || from === undefined) this.#sends.refuse(request, refusal)
    else this.#acknowledge(from, origin, request, refusal.text, refusal.code)
  }

  #acknowledged(
    from: string,
    message: FabricMessage,
    ack: QueueAck,
    scan: FabricScan | undefined,
  ): void {
    if (!ack.success) this.#recordRefusal(ack, message.headers.routing_path[0] ?? from)
    if (this.#sends.acknowledged(ack) || this.#subscribers?.acknowledged(ack) === true) return
    if (!this.#passToMaker(from, message, ack.ack_token, scan)) this.#counts.late_acknowledgments++
  }

  /** The node of the queue may refuse this node's questions too, so its doctor cannot be asked. */
  #recordRefusal({ ack_token, error_message: text }: QueueAck, node: string): void {
    const queue = this.#sends.queueOf(ack_token)
    const reason = text === null ? undefined : REFUSED_BY_CLUSTER_TEXT.read(text)
    const { clusterId: cluster, refusals } = this.#deps
    if (reason !== undefined && queue !== undefined)
      refusals?.record('send', queue, reason, text ?? '', undefined, { node, cluster })
  }

  #acknowledge(
    from: string,
    origin: string,
    request: QueueRequest,
    error: string | null,
    code?: string,
  ): void {
    const { clusterId, env, fabric } = this.#deps
    const { ack_token: token, queue_name, request_id, source_cluster, subscriber_id } = request
    if (this.#log.debugOn)
      this.#log.debug(
        `request queue=${queue_name} id=${request_id} origin=${origin} from=${from} error=${error ?? '-'}`,
      )
    if (token === null) return
    const ack: QueueAck = {
      kind: 'queue_ack',
      ack_token: token,
      message_id: request_id,
      acknowledging_cluster: clusterId,
      acknowledging_subscriber: subscriber_id ?? '',
      success: error === null,
      error_message: error,
      ...(code !== undefined && { error_code: code }),
      ack_timestamp: env.clock.wall(),
    }
    const message = {
      id: token,
      topic: queueAckTopic(queue_name),
      type: 'queue',
      payload: queuePayloads.encode(ack),
    } as const
    fabric.router.send(message, { cluster: source_cluster, node: origin }, from)
  }

  // --- forward ---

  /**
   * Forwards a message to another node of this cluster that has the queue.
   * @returns False if there is no such node.
   */
  #passToQueue(
    from: string,
    message: FabricMessage,
    queue: string,
    scan: FabricScan | undefined,
  ): boolean {
    const { clusterId, fabric } = this.#deps
    const node = this.directory.otherNodeWith(queue, message.headers.routing_path)
    return (
      node !== undefined && fabric.router.passOn(from, message, scan, { cluster: clusterId, node })
    )
  }

  /**
   * Forwards a message to the node of this cluster that is waiting for it, which is the node that
   * generated the id.
   * @returns False if there is no such node.
   */
  #passToMaker(
    from: string,
    message: FabricMessage,
    id: string,
    scan: FabricScan | undefined,
  ): boolean {
    const { clusterId, fabric } = this.#deps
    if (namesAddressee(message.headers)) return false
    let isPassed = false
    for (const node of this.#possibleMakers(id))
      if (fabric.router.passOn(from, message, scan, { cluster: clusterId, node })) isPassed = true
    return isPassed
  }

  #possibleMakers(id: string): readonly string[] {
    const { catalog, fabric } = this.#deps
    const maker = makerOf(id)
    // Python nodes generate ids that do not name a node.
    if (maker === undefined) return fabric.siblings()
    return maker !== fabric.nodeId && catalog.node(maker) !== undefined ? [maker] : []
  }

  /**
   * Forwards a subscription request to every node of this cluster with a matching queue. The Python
   * implementation addresses such a request to the whole cluster.
   */
  #passToAll(
    from: string,
    message: FabricMessage,
    { queue_pattern }: QueueSubscribe | QueueUnsubscribe,
    scan: FabricScan | undefined,
  ): void {
    const { catalog, clusterId, fabric } = this.#deps
    const nodes = new Set<string>()
    for (const { cluster_id, node_id, queue_name } of catalog.list('queues')) {
      const isOther = cluster_id === clusterId && node_id !== fabric.nodeId
      if (isOther && matchesTopicGlob(queue_pattern, queue_name)) nodes.add(node_id)
    }
    for (const node of nodes)
      fabric.router.passOn(from, message, scan, { cluster: clusterId, node })
  }

  // --- links and life cycle ---

  linkMade(nodeId: string): void {
    this.#sends.linkMade(nodeId)
    if (this.#deps.fabric.links.has(nodeId, 'sync/1')) this.subscriptions.nodeLinked(nodeId)
  }

  linkLost(nodeId: string): void {
    this.#sends.linkLost(nodeId)
  }

  snapshot(): QueueFederationSnapshot {
    const { catalog, fabric } = this.#deps
    this.#knownRemoteQueues ??= new Set(
      catalog
        .list('queues')
        .filter(({ node_id }) => node_id !== fabric.nodeId)
        .map(queueOf),
    ).size
    const { cluster_not_allowed, hop_budget, loop, malformed, no_way, not_sent, passed_on } =
      fabric.router.counts.queue
    return {
      ...this.#sends.counts,
      ...this.#counts,
      passed_on,
      stopped: cluster_not_allowed + hop_budget + no_way + not_sent,
      returned: loop,
      malformed,
      sends_pending: this.#sends.size,
      active_subscriptions: this.subscriptions.size,
      remote_subscriptions: this.#subscribers?.size ?? 0,
      subscriptions_refused: this.#subscribers?.counts.subscriptions_refused ?? 0,
      deliveries_sent: this.#subscribers?.counts.deliveries_sent ?? 0,
      known_remote_queues: this.#knownRemoteQueues,
      last_activity: this.#lastActivity,
    }
  }

  close(): void {
    this.#stopObserving()
    this.directory.close()
    this.#sends.close()
    this.subscriptions.close()
    this.#subscribers?.close()
  }

  #catalogChanged({ delta }: CatalogChange): void {
    const { node_removals, queue_removals, queues: added } = delta
    const removed = node_removals.length + queue_removals.length
    for (const { node_id } of node_removals) this.#subscribers?.nodeGone(node_id)
    if (removed > 0) this.#sends.nodesChanged()
    if (removed + added.length === 0) return
    this.#knownRemoteQueues = undefined
    this.subscriptions.queuesChanged()
  }
}

/** @returns The reason if the queue refuses the dead letter, or null if it accepts it. */
async function addDeadLetter(
  queue: Queue,
  sent: SentMessage,
  death: DeathRecord,
): Promise<string | null> {
  try {
    await queue.operations.addLetter(sent, death)
    return null
  } catch (error) {
    return errorLine(error)
  }
}

/**
 * Returns the client function that is equivalent to a message, so that access rules for the
 * function apply to the message too. Returns undefined if there is none.
 */
function functionOf(payload: {
  readonly kind: string
  readonly subscription_id?: string | null
}): string | undefined {
  if (payload.kind === 'queue_subscribe') return 'queue_receive'
  return payload.kind === 'queue_request' && payload.subscription_id === null
    ? 'queue_send'
    : undefined
}

/**
 * Scopes an id by its cluster, because clusters choose ids independently. The text is copied
 * because it outlives the frame that its parts came from.
 */
function keyOf(cluster: string, id: string): string {
  return copiedText(`${cluster.slice(0, CLUSTER_CHARACTERS_MAX)}\n${id}`)
}
