/**
 * Messages of systems from node to node: over the link between two, or by way of others.
 *
 * Each node passes on what is for another one, whether it has the system or not. A message ends
 * where it was before, where it has no hops left, and where no way leads on. Each end is counted by
 * its reason and logged. Nothing is repeated: systems do that.
 */
import { comparableNodeUrl, type Env, type LogScope } from '../../base/index.ts'
import { logOncePer } from '../../telemetry/index.ts'
import {
  addressedTo,
  addresseeOf,
  type FabricMessage,
  type FabricScan,
  fabricFrame,
  isAddressedInPayload,
  type MessageType,
  metadataNaming,
  type PayloadCodec,
  type RawJson,
} from '../../wire/index.ts'
import type { PeerSender } from '../peers/links.ts'
import { type HeaderPlace, nextHeaders, originHeaders } from './headers.ts'

export interface MessageRouterDeps {
  readonly env: Pick<Env, 'clock' | 'log'>
  readonly place: HeaderPlace
  readonly links: Pick<PeerSender, 'has' | 'isConnected' | 'send'>
  /** The id of a node that settings spell in another way. */
  resolve(url: string): string
  /** Undefined: nothing is known of the node. */
  clusterOf(nodeId: string): string | undefined
  /** Whether messages may go to a cluster. */
  allowsCluster(clusterId: string): boolean
  /**
   * The neighbour that leads to a node, or to any of a cluster, none of `visited`; undefined: there
   * is none.
   */
  nextHop(target: string, visited: readonly string[], clusterId?: string): string | undefined
  /** A message for a cluster had no hops left. */
  outOfHops(clusterId: string, message: FabricMessage): void
}

/** A message as a system has it. */
export interface SystemMessage {
  readonly id: string
  readonly topic: string
  readonly type: SystemMessageType
  readonly payload: RawJson
  /** Members of its metadata besides the node that it is for, each with a comma before it. */
  readonly metadata?: string
}

export type SystemMessageType = Exclude<MessageType, 'rpc' | 'pubsub'>

export interface Destination {
  /** Undefined: any node of the cluster. */
  readonly node?: string | undefined
  /** Undefined: that of the node. */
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
  /** The node id in the form in which URLs are compared. */
  readonly #comparableId: string
  /** As nearly all messages for this node have them: they need not be parsed. */
  readonly #ownMetadata: string
  readonly #oncePerNode: ReturnType<typeof logOncePer>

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
   * Sends a message that sets out here.
   * @param via the neighbour to try when there is no link to the node: an answer may go back the
   *   way that its question came
   * @returns the neighbour it went to; undefined: it did not leave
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
    if (this.#log.debugOn)
      this.#log.debug(`message sent topic=${topic} id=${id} target=${node ?? cluster} next=${hop}`)
    return hop
  }

  /**
   * Whether a message that came in is for this node. If not, it is passed on.
   * @param scan of the text it came as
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
   * What a message says. Undefined: it can not be used, which is counted, and logged once a minute
   * for each sender.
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
   * Passes on a message that came in for this node or cluster, but that another node has to answer.
   * False: it ends here.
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

  /** Counts and logs that nothing comes of a message that was for this node. */
  drop(message: FabricMessage, end: MessageEnd, target: string | null = this.#nodeId): void {
    this.#count(message, end)
    if (!this.#log.debugOn) return
    const { headers, message_id: id, topic } = message
    this.#log.debug(
      `message dropped reason=${end} topic=${topic} id=${id} target=${target} path=${headers.routing_path.join('>')}`,
    )
  }

  /** All types together. */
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

  /** @param visited nodes that do not get it again */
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
      if (this.#links.send(hop, fabricFrame(message, scan))) return hop
      end = 'not_sent'
    }
    this.drop(message, end, node ?? cluster)
    return undefined
  }

  #nextHop(
    message: FabricMessage,
    id: string | undefined,
    home: string | undefined,
    visited: readonly string[],
  ): string | undefined {
    const hop = this.#deps.nextHop(id ?? '', visited, home)
    if (hop === undefined || home !== this.#clusterId || isAddressedInPayload(message)) return hop
    // A Python node would take it for its own: it skips the metadata.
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
    /** The link to the next node did not take it. */
    not_sent: 0,
    malformed: 0,
    /** It was for this node, where the system is switched off. */
    no_system: 0,
  }
}
