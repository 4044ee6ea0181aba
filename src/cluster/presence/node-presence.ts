/**
 * Implements presence on a node. It connects the node's members and watches to the exchange, the
 * catalog and the router, and tracks each connection's watches.
 */

import { type Cancel, type PresenceReport, presenceTopicProblem } from '../../core/base/index.ts'
import {
  OwnMembers,
  type PresenceLinks,
  SubscriptionError,
  TopicWatches,
  topicProblem,
  type Watcher,
} from '../../core/pubsub/index.ts'
import {
  encodeMessage,
  encodePresenceReport,
  type FabricMessage,
  type MemberRecord,
  type Message,
  PRESENCE_TAG,
  PRESENCE_TOPIC,
  type PresencePayload,
  presencePayloads,
  type Subscription,
  type TopicEntry,
} from '../../core/wire/index.ts'
import { isCredentialRequired } from '../authorization/index.ts'
import type { FabricHost, FabricPart, SystemHost } from '../contract/index.ts'

/** The limit for all connections together. */
const WATCHES_MAX = 100_000

interface HeldWatch {
  readonly topic: string
  readonly end: Cancel
}

export class NodePresence {
  readonly #host: SystemHost
  /** Identifies this process in messages to other nodes, and as the publisher of reports. */
  readonly #run: string
  readonly #members: OwnMembers
  readonly #watches: TopicWatches
  /** The watches of each connection, keyed by watch id. */
  readonly #byOwner = new Map<object, Map<string, HeldWatch>>()
  /** A report is encoded once for all its watchers. */
  readonly #encoded = new WeakMap<object, Message>()
  readonly #stopObserving: Cancel[] = []
  /** Undefined before the node starts and after it stops. */
  #fabric: FabricHost | undefined
  #isStopped = false
  /** The number of watches that connections hold. */
  #watchCount = 0
  /** The number of joins and watches that were refused. */
  #refused = 0
  /** This counter and the next generate the ids of reports and of messages to other nodes. */
  #reports = 0
  #sent = 0

  constructor(host: SystemHost) {
    const { env, exchange } = host
    this.#host = host
    this.#run = env.random.ulid()
    const links: PresenceLinks = {
      send: (nodeId, payload) => this.#send(nodeId, payload),
      nodesWith: (topic) => this.#nodesWith(topic),
      isGone: (nodeId) => this.#fabric?.nodeProblem(nodeId) !== undefined,
      synced: () => this.#fabric?.synced(),
    }
    this.#watches = new TopicWatches(env.timers, links, (topic) => this.#members.membersOf(topic))
    this.#members = new OwnMembers(env, this.#run, links, (...change) =>
      this.#watches.changedHere(...change),
    )
    exchange.observe(this.#members)
  }

  join(fabric: FabricHost): FabricPart {
    this.#fabric = fabric
    this.#stopObserving.push(
      fabric.observeMembers(({ event }) => this.#review(fabric, event.node_id)),
      fabric.catalog.observe(({ delta }) => {
        if (!this.#watches.isEmpty) for (const entry of delta.topics) this.#noteAnnounced(entry)
      }),
    )
    const receive = (from: string, message: FabricMessage) => this.#receive(fabric, from, message)
    return {
      messages: [{ type: 'data', topicPrefix: PRESENCE_TOPIC, receive }],
      linked: (nodeId) => this.#review(fabric, nodeId),
    }
  }

  stop(): void {
    this.#isStopped = true
    for (const stop of this.#stopObserving) stop()
    this.#fabric = undefined
    this.#watches.stop()
    this.#members.stop()
  }

  /**
   * Must be called before the exchange adds a subscription.
   * @throws {SubscriptionError} If the subscription asks for presence and cannot join.
   */
  admit(subscription: Subscription): void {
    this.#refuseIf(this.#members.problem(subscription))
  }

  /**
   * Starts a watch for the application that embeds the node.
   * @returns A function that ends the watch.
   * @throws {SubscriptionError} If the topic is invalid or the node has stopped.
   */
  watch(topic: string, watcher: Watcher): Cancel {
    // Refuse after the stop, because a watch's timer would keep the process alive.
    if (this.#isStopped) throw new SubscriptionError('the node has stopped, and knows no members')
    this.#refuseIf(presenceTopicProblem(topic) ?? topicProblem(topic))
    return this.#watches.watch(topic, watcher)
  }

  /**
   * Starts a watch for a connection, which receives the reports as messages. An existing watch with
   * the same id is replaced.
   * @throws {SubscriptionError} If the topic is invalid, a limit is reached or the node has
   *   stopped.
   */
  watchFor(owner: object, id: string, topic: string, deliver: (report: Message) => void): void {
    this.unwatch(owner, id)
    const held = this.#byOwner.get(owner) ?? new Map<string, HeldWatch>()
    if (held.size >= this.#host.settings.pubsubSubscriptionsPerConnectionMax)
      this.#refuseIf(`overloaded: ${held.size} watches on this connection already; end some first`)
    if (this.#watchCount >= WATCHES_MAX)
      this.#refuseIf(`overloaded: this node has ${WATCHES_MAX} watches; use another node`)
    const end = this.watch(topic, (report) => deliver(this.#messageOf(topic, report)))
    this.#byOwner.set(owner, held.set(id, { topic, end }))
    this.#watchCount++
  }

  /** Ends a watch. Returns false if the connection has no watch with this id. */
  unwatch(owner: object, id: string): boolean {
    const held = this.#byOwner.get(owner)
    const end = held?.get(id)?.end
    if (held === undefined || end === undefined) return false
    held.delete(id)
    if (held.size === 0) this.#byOwner.delete(owner)
    this.#watchCount--
    end()
    return true
  }

  /** Returns the id and the topic of each watch that a connection holds. */
  watchesOf(owner: object): (readonly [id: string, topic: string])[] {
    return Array.from(this.#byOwner.get(owner) ?? [], ([id, { topic }]) => [id, topic])
  }

  removeOwner(owner: object): void {
    for (const id of this.#byOwner.get(owner)?.keys() ?? []) this.unwatch(owner, id)
  }

  snapshot() {
    return {
      members: this.#members.size,
      watches: this.#watchCount,
      refused: this.#refused,
      ...this.#watches.snapshot(),
    }
  }

  #refuseIf(problem: string | undefined): void {
    if (problem === undefined) return
    this.#refused++
    throw new SubscriptionError(problem)
  }

  #messageOf(topic: string, report: PresenceReport<MemberRecord>): Message {
    const known = this.#encoded.get(report)
    if (known !== undefined) return known
    const fields = {
      topic,
      timestamp: this.#host.env.clock.wall(),
      messageId: `${this.#run}-${++this.#reports}`,
      publisher: this.#run,
    }
    const text = encodeMessage({ ...fields, payload: encodePresenceReport(report) })
    const message = { ...fields, text }
    this.#encoded.set(report, message)
    return message
  }

  /**
   * Rechecks a node's entries. A node that recovers after being wrongly declared dead announces
   * nothing, because its entries stayed in the catalog.
   */
  #review({ catalog }: FabricHost, nodeId: string): void {
    if (this.#watches.isEmpty) return
    this.#watches.review(nodeId)
    for (const { entry, kind } of catalog.entriesOf(nodeId))
      if (kind === 'topics') this.#noteAnnounced(entry)
  }

  #noteAnnounced(entry: TopicEntry): void {
    if (!this.#isOtherMember(entry)) return
    for (const topic of entry.patterns) this.#watches.announced(entry.node_id, topic)
  }

  #nodesWith(topic: string): ReadonlySet<string> {
    const entries = this.#fabric?.catalog.matchTopics(topic) ?? []
    return new Set(entries.filter((one) => this.#isOtherMember(one)).map((one) => one.node_id))
  }

  #isOtherMember({ cluster_id, node_id, tags }: TopicEntry): boolean {
    const isOfCluster = cluster_id === this.#host.settings.clusterId
    return isOfCluster && node_id !== this.#fabric?.nodeId && tags.includes(PRESENCE_TAG)
  }

  #send(node: string, payload: PresencePayload): void {
    const id = `${this.#run}-m${++this.#sent}`
    this.#fabric?.router.send(
      { id, topic: PRESENCE_TOPIC, type: 'data', payload: presencePayloads.encode(payload) },
      { node },
    )
  }

  #receive(fabric: FabricHost, from: string, message: FabricMessage): void {
    const { routing_path, source_cluster } = message.headers
    const [origin = from] = routing_path
    if (this.#fabric === undefined) return
    if (source_cluster !== this.#host.settings.clusterId) {
      fabric.router.drop(message, 'cluster_not_allowed')
      return
    }
    const payload = fabric.router.read(message, presencePayloads)
    if (payload === undefined) return
    if (payload.kind === 'ask') this.#members.answer(origin, payload)
    else {
      // As with calls, a node that requires no credentials trusts every neighbour to name users.
      const isTrusted = fabric.vouches(from)
      const keepsUsers = !isCredentialRequired(this.#host.settings)
      this.#watches.receive(origin, isTrusted ? payload : withoutNames(payload, keepsUsers))
    }
  }
}

type Answer = PresencePayload<'answered' | 'change' | 'list'>

/**
 * Removes the members' identities. As with calls, identities are trusted only from a neighbour that
 * has authenticated as a node.
 */
function withoutNames(payload: Answer, keepsUsers: boolean): Answer {
  const unnamed = (member: MemberRecord) =>
    keepsUsers && member.user !== undefined
      ? member
      : { ...member, identity: null, user: undefined }
  if (payload.kind === 'list') return { ...payload, members: payload.members.map(unnamed) }
  if (payload.kind === 'change') return { ...payload, joined: payload.joined.map(unnamed) }
  return payload
}
