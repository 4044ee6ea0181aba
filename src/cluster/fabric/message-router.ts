/**
 * Routes the messages of systems, such as queues and caches, between nodes, either over a direct
 * link or through other nodes.
 *
 * Every node forwards messages that are addressed to another node, even if it does not run the
 * system itself. A message is dropped if it returns to a node that it has already visited, runs out
 * of hops, or has no route. Each drop is counted by reason and logged. The router never retries;
 * that is up to the systems.
 */
import { comparableNodeUrl, type Env, type LogScope } from '../../core/base/index.ts'
import { type HeaderPlace, nextHeaders, originHeaders } from '../../core/rpc/index.ts'
import { logOncePer } from '../../core/telemetry/index.ts'
import {
  addressedTo,
  addresseeOf,
  exceededLimit,
  type FabricMessage,
  type FabricScan,
  fabricFrame,
  isAddressedInPayload,
  type MessageType,
  metadataNaming,
  type PayloadCodec,
  type RawJson,
  type SizeLimit,
} from '../../core/wire/index.ts'
import type { PeerSender } from './peers/links.ts'

/** Is told about queue messages that may not arrive, so that it can record why. */
export interface MessageLosses {
  /** This node has sent a message of its own, which the target node may refuse. */
  sent(topic: string, nodeId: string): void
  /** This node has dropped a message, because it may not send to that cluster. */
  barred(topic: string, clusterId: string): void
}

export interface MessageRouterDeps {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly place: HeaderPlace
  readonly links: Pick<PeerSender, 'has' | 'isConnected' | 'send'> &
    Partial<Pick<PeerSender, 'sizeLimit'>>
  readonly losses?: MessageLosses
  /** Returns the node id for a URL that the settings may spell differently. */
  resolve(url: string): string
  /** Returns a node's cluster, or undefined if the node is unknown. */
  clusterOf(nodeId: string): string | undefined
  /** Returns true if messages may be sent to the cluster. */
  allowsCluster(clusterId: string): boolean
  /**
   * Returns the neighbour that leads to a node, or to any node of a cluster, excluding those in
   * `visited`. Returns undefined if there is none.
   */
  nextHop(target: string, visited: readonly string[], clusterId?: string): string | undefined
  /** Called when a message for a cluster is dropped because it ran out of hops. */
  outOfHops(clusterId: string, message: FabricMessage): void
}

/** A message as a system hands it to the router. */
export interface SystemMessage {
  readonly id: string
  readonly topic: string
  readonly type: SystemMessageType
  readonly payload: RawJson
  /**
   * Additional JSON members for the message's metadata, besides the target node. Each is preceded
   * by a comma.
   */
  readonly metadata?: string
}

export type SystemMessageType = Exclude<MessageType, 'rpc' | 'pubsub'>

export interface Destination {
  /** The target node. If it is undefined, any node of the cluster may receive the message. */
  readonly node?: string | undefined
  /** The target cluster. Defaults to the cluster of `node`. */
  readonly cluster?: string | undefined
}

export type MessageCounts = Readonly<ReturnType<typeof noMessages>>

export type MessageEnd = Exclude<keyof MessageCounts, 'sent' | 'passed_on'>

const LOGGED_EVERY_MS = 60_000

export class MessageRouter {
  readonly #counts = {
    queue: noMessages(),
    cache: noMessages(),
    control: noMessages(),
    data: noMessages(),
  }
  readonly counts: Readonly<Record<SystemMessageType, MessageCounts>> = this.#counts

  readonly #deps: MessageRouterDeps
  readonly #links: MessageRouterDeps['links']
  readonly #log: LogScope
  readonly #clusterId: string
  readonly #nodeId: string
  /** This node's id, normalised for comparing URLs. */
  readonly #comparableId: string
  /**
   * The metadata text of nearly all messages addressed to this node. Comparing against it avoids
   * parsing their metadata.
   */
  readonly #ownMetadata: string
  readonly #oncePerNode: ReturnType<typeof logOncePer>
  readonly #sizeObservers: ((message: FabricMessage, limit: SizeLimit) => void)[] = []

  constructor(deps: MessageRouterDeps) {
    this.#deps = deps
    this.#links = deps.links
    this.#log = deps.env.log.scope('fabric.router')
    this.#clusterId = deps.place.clusterId
    this.#nodeId = deps.place.nodeId
    this.#comparableId = comparableNodeUrl(this.#nodeId)
    this.#ownMetadata = metadataNaming(this.#nodeId).text
    this.#oncePerNode = logOncePer({ clock: deps.env.clock, intervalMs: LOGGED_EVERY_MS })
  }

  /**
   * Sends a message that originates at this node.
   * @param via The neighbour to try if there is no direct link to the target. It lets a reply go
   *   back the way that its request came.
   * @returns The neighbour that the message was sent to, or undefined if it could not be sent.
   */
  send(message: SystemMessage, to: Destination, via?: string): string | undefined {
    const { id, metadata, payload, topic, type } = message
    const { cluster = null, node } = to
    const isNamed = node !== undefined && !isAddressedInPayload({ message_type: type, topic })
    const outbound: FabricMessage = {
      message_id: id,
      topic,
      message_type: type,
      delivery: 'at_least_once',
      payload,
      headers: originHeaders(this.#deps.place, id, {
        target_cluster: cluster,
        ...(isNamed && { metadata: metadataNaming(node, metadata) }),
      }),
      timestamp: this.#deps.env.clock.wall(),
    }
    const hop = this.#transmit(outbound, undefined, to, outbound.headers.routing_path, via)
    if (hop === undefined) return undefined
    this.#count(outbound, 'sent')
    if (type === 'queue' && node !== undefined) this.#deps.losses?.sent(topic, node)
    if (this.#log.debugOn)
      this.#log.debug(`message sent topic=${topic} id=${id} target=${node ?? cluster} next=${hop}`)
    return hop
  }

  /**
   * Returns true if an incoming message is for this node. Otherwise the message is forwarded or
   * dropped.
   * @param scan The scan of the text that the message arrived as.
   */
  receive(from: string, message: FabricMessage, scan: FabricScan | undefined): boolean {
    const { metadata, routing_path, target_cluster: cluster } = message.headers
    const node = metadata.text === this.#ownMetadata ? this.#nodeId : addresseeOf(message, scan)
    if (routing_path.includes(this.#nodeId)) {
      this.drop(message, 'loop', node ?? cluster)
      return false
    }
    if (
      node === undefined ? cluster === null || cluster === this.#clusterId : this.#isThisNode(node)
    )
      return true
    this.#passOn(from, message, scan, { node, cluster: cluster ?? undefined })
    return false
  }

  /**
   * Decodes a message's payload. Returns undefined if it is malformed, which is counted and logged
   * at most once a minute for each sender.
   */
  read<P>(message: FabricMessage, payloads: PayloadCodec<P>): P | undefined {
    const result = payloads.decode(message.payload, this.#deps.env.clock.wall())
    if ('payload' in result) return result.payload
    this.#count(message, 'malformed')
    const [origin = 'a node'] = message.headers.routing_path
    this.#oncePerNode.log(origin, (more) =>
      this.#log.warn(
        `ignored a message of ${origin} topic=${message.topic}: ${result.rejected}${more}`,
      ),
    )
    return undefined
  }

  /**
   * Forwards a message that was addressed to this node or cluster but has to be answered by another
   * node. Returns false if the message was dropped instead.
   */
  passOn(
    from: string,
    message: FabricMessage,
    scan: FabricScan | undefined,
    to: Destination,
  ): boolean {
    const isNamed = to.node !== undefined && !isAddressedInPayload(message)
    return this.#passOn(
      from,
      isNamed ? { ...message, headers: addressedTo(to.node, message.headers) } : message,
      scan,
      to,
    )
  }

  /** Reports each own or forwarded message that is too large for the link to its next hop. */
  observeOversized(observer: (message: FabricMessage, limit: SizeLimit) => void): void {
    this.#sizeObservers.push(observer)
  }

  /** Counts and logs a message that is dropped at this node. */
  drop(message: FabricMessage, end: MessageEnd, target: string | null = this.#nodeId): void {
    this.#count(message, end)
    if (!this.#log.debugOn) return
    const { headers, message_id: id, topic } = message
    this.#log.debug(
      `message dropped reason=${end} topic=${topic} id=${id} target=${target} path=${headers.routing_path.join('>')}`,
    )
  }

  /** Returns the counts summed over all message types. */
  snapshot(): MessageCounts {
    const all = noMessages()
    for (const ofType of Object.values(this.#counts))
      for (const what of Object.keys(all) as (keyof MessageCounts)[]) all[what] += ofType[what]
    return all
  }

  #isThisNode(node: string): boolean {
    return (
      node === this.#nodeId ||
      (this.#deps.clusterOf(node) === undefined && comparableNodeUrl(node) === this.#comparableId)
    )
  }

  /**
   * Sends a message to its next hop. Returns that hop, or undefined if the message was dropped.
   * @param visited The nodes that must not receive the message again.
   */
  #transmit(
    message: FabricMessage,
    scan: FabricScan | undefined,
    { cluster, node }: Destination,
    visited: readonly string[],
    via?: string,
  ): string | undefined {
    const id = node === undefined ? undefined : this.#deps.resolve(node)
    const home = (id === undefined ? undefined : this.#deps.clusterOf(id)) ?? cluster
    const isAllowed =
      home === undefined || home === this.#clusterId || this.#deps.allowsCluster(home)
    let hop: string | undefined
    let end: MessageEnd = 'no_way'
    if (id !== undefined && visited.includes(id)) end = 'loop'
    else if (id !== undefined && isAllowed && this.#links.isConnected(id)) hop = id
    else if (via !== undefined && this.#links.isConnected(via)) hop = via
    else if (isAllowed) hop = this.#nextHop(message, id, home, visited)
    else end = 'cluster_not_allowed'
    if (hop !== undefined) {
      if (this.#send(hop, message, scan)) return hop
      end = 'not_sent'
    }
    if (end === 'cluster_not_allowed' && message.message_type === 'queue')
      this.#deps.losses?.barred(message.topic, home as string)
    this.drop(message, end, node ?? cluster)
    return undefined
  }

  #send(hop: string, message: FabricMessage, scan: FabricScan | undefined): boolean {
    const frame = fabricFrame(message, scan)
    if (this.#links.send(hop, frame)) return true
    const limit = exceededLimit(this.#links.sizeLimit?.(hop), frame.text)
    if (limit !== undefined) for (const observer of this.#sizeObservers) observer(message, limit)
    return false
  }

  #nextHop(
    message: FabricMessage,
    id: string | undefined,
    home: string | undefined,
    visited: readonly string[],
  ): string | undefined {
    const hop = this.#deps.nextHop(id ?? '', visited, home)
    if (hop === undefined || home !== this.#clusterId || isAddressedInPayload(message)) return hop
    // A Python node ignores the metadata that names the target, so it would treat the message as
    // its own.
    return this.#links.has(hop, 'sync/1') ? hop : undefined
  }

  #count(message: FabricMessage, what: keyof MessageCounts): void {
    this.#counts[message.message_type as SystemMessageType][what]++
  }

  #passOn(
    from: string,
    message: FabricMessage,
    scan: FabricScan | undefined,
    to: Destination,
  ): boolean {
    const headers = nextHeaders(this.#deps.place, message.headers)
    if (typeof headers === 'string') {
      this.drop(message, headers, to.node ?? to.cluster)
      if (headers === 'hop_budget') this.#deps.outOfHops(to.cluster ?? this.#clusterId, message)
      return false
    }
    const hop = this.#transmit({ ...message, headers }, scan, to, [...headers.routing_path, from])
    if (hop === undefined) return false
    this.#count(message, 'passed_on')
    if (this.#log.debugOn)
      this.#log.debug(
        `message passed on topic=${message.topic} id=${message.message_id} from=${from} next=${hop}`,
      )
    return true
  }
}

function noMessages() {
  return {
    sent: 0,
    passed_on: 0,
    loop: 0,
    hop_budget: 0,
    cluster_not_allowed: 0,
    no_way: 0,
    /** The number of messages that the link to the next hop failed to send. */
    not_sent: 0,
    malformed: 0,
    /** The number of messages addressed to this node for a system that is disabled here. */
    no_system: 0,
  }
}
