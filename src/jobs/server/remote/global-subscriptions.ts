/**
 * This node's subscriptions to queues anywhere in the fabric. A subscription is sent to another
 * node as soon as that node announces a queue with a matching name. The queue's messages are then
 * sent here, and are acknowledged once the subscriber has handled them.
 */
import {
  type Cancel,
  type LogScope,
  matchesTopicGlob,
  optionProblem,
  optionRules,
} from '../../../core/base/index.ts'
import {
  errorLine,
  type FabricHeaders,
  InvalidOptionError,
  QUEUE_SUBSCRIPTION_TOPIC,
  type QueueEntry,
} from '../../../core/wire/index.ts'
import { type QueueMessageGuarantee, type QueueRequest, queuePayloads } from '../../wire/index.ts'
import { configFrom, defaultOptions, sendOptions } from '../front/config.ts'
import { TooManySubscriptionsError } from '../front/errors.ts'
import { type DeliverMessage, limitedDelivery } from '../front/handler-timeout.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueSubscriptionInit } from '../front/subscriptions.ts'
import { attemptIn } from './delivery-token.ts'
import { idMadeBy } from './maker.ts'
import type { QueueContext } from './queue-directory.ts'
import { detach } from './remote-subscriptions.ts'

export interface GlobalSubscriptionInit {
  readonly subscriberId: string
  /** The names of the queues to subscribe to. The wildcards are the same as for topics. */
  readonly queuePattern: string
  /** The topics to receive. The default is all topics. */
  readonly topicPattern?: string | undefined
  readonly guarantee?: QueueMessageGuarantee | undefined
  /**
   * The message handler. A message is acknowledged when the handler returns or its promise
   * resolves. Otherwise it is redelivered.
   */
  readonly deliver: DeliverMessage
  /**
   * How long `deliver` may take for one message. The default is the same as for
   * {@link QueueSubscriptionInit.timeoutMs}.
   */
  readonly timeoutMs?: number | undefined
  /** The clusters to subscribe in. The default is every allowed cluster. */
  readonly targetClusters?: readonly string[] | undefined
}

const OPTIONS = { timeoutMs: optionRules.positiveMilliseconds } as const
const SUBSCRIPTIONS_MAX = 10_000
/** The delay before retrying a node that could not be reached. */
const RETRY_MS = 5_000
/** Subscriptions are resent at this interval, in case one was lost in transit. */
const REPEAT_MS = 60_000

/**
 * A metadata flag of a subscription, which says that its node reports the outcome of each delivery.
 * The Python implementation does not.
 */
const ACKNOWLEDGES = '"acknowledges":true'

export function acknowledgesIn({ metadata }: FabricHeaders): boolean {
  return metadata.text.includes(ACKNOWLEDGES)
}

interface GlobalSubscription extends GlobalSubscriptionInit {
  readonly id: string
  /** The ids of the subscriptions to this node's own queues. */
  readonly here: Map<Queue, string>
  /** The nodes to which the subscription has been sent, with their clusters. */
  readonly subscribed: Map<string, string>
}

export class GlobalSubscriptions {
  readonly #context: QueueContext
  readonly #log: LogScope
  /** The subscriptions by id. */
  readonly #all = new Map<string, GlobalSubscription>()
  #stopObserving: (() => void) | undefined
  #cancelReview: Cancel | undefined
  #cancelRepeats: Cancel | undefined

  constructor(context: QueueContext, log: LogScope) {
    this.#context = context
    this.#log = log
  }

  /** Attaches the subscriptions to the node's own queues, now and whenever one is created. */
  observe(queues: NonNullable<QueueContext['queues']>): void {
    this.#stopObserving = queues.observe({
      created: (queue) => this.#attachAll(queue),
      removed: (queue) => {
        for (const { here } of this.#all.values()) detach(here, queue)
      },
    })
    if (this.#all.size > 0) for (const queue of queues.list()) this.#attachAll(queue)
  }

  get size(): number {
    return this.#all.size
  }

  /**
   * Adds a subscription.
   * @returns The subscription's id.
   * @throws {TooManySubscriptionsError} If the node or one of its queues has reached its limit.
   * @throws {InvalidOptionError} If an option is invalid.
   */
  subscribe(init: GlobalSubscriptionInit): string {
    const { catalog, env, fabric, queues } = this.#context
    if (this.#all.size >= SUBSCRIPTIONS_MAX)
      throw new TooManySubscriptionsError('this node', SUBSCRIPTIONS_MAX)
    const { deliver, timeoutMs } = init
    const problem = optionProblem('a subscription to queues', { timeoutMs }, OPTIONS)
    if (problem !== undefined) throw new InvalidOptionError(problem)
    const subscription: GlobalSubscription = {
      ...init,
      deliver: timeoutMs === undefined ? deliver : limitedDelivery(env.timers, deliver, timeoutMs),
      id: idMadeBy(fabric.nodeId, env.random.ulid()),
      here: new Map(),
      subscribed: new Map(),
    }
    this.#all.set(subscription.id, subscription)
    this.#cancelRepeats ??= env.timers.every(REPEAT_MS, () => this.#subscribeAgain())
    try {
      for (const queue of queues?.list() ?? []) this.#attach(subscription, queue)
    } catch (error) {
      // Remove the subscription, because the caller never learns its id and so could not end it.
      this.unsubscribe(subscription.id)
      throw error
    }
    if (!this.#subscribeAt(subscription, catalog.list('queues'))) this.#reviewIn(RETRY_MS)
    return subscription.id
  }

  unsubscribe(id: string): boolean {
    const subscription = this.#all.get(id)
    if (subscription === undefined) return false
    this.#all.delete(id)
    for (const [queue, local] of subscription.here) queue.unsubscribe(local)
    for (const [node, cluster] of subscription.subscribed)
      this.#send('queue_unsubscribe', subscription, node, cluster)
    if (this.#all.size === 0) {
      this.#cancelRepeats?.()
      this.#cancelRepeats = undefined
    }
    return true
  }

  has(id: string): boolean {
    return this.#all.has(id)
  }

  /**
   * Passes a message from another node's queue to its subscriber. Resolves with the error text, or
   * with null on success.
   */
  async deliver(request: QueueRequest): Promise<string | null> {
    const subscription = this.#all.get(request.subscription_id ?? '')
    if (subscription === undefined) return 'the subscription has ended'
    const defaults = defaultOptions(configFrom(undefined))
    try {
      await subscription.deliver({
        message_id: request.request_id,
        topic: request.topic,
        payload: request.payload,
        delivery_guarantee: subscription.guarantee ?? 'at_least_once',
        options: sendOptions(request.queue_name, request.options, defaults),
        created_at: request.created_at,
        attempt: attemptIn(request.ack_token) ?? 1,
      })
      return null
    } catch (error) {
      return errorLine(error)
    }
  }

  /** Called when queues have been announced or withdrawn. */
  queuesChanged(): void {
    // Defer the review, because announcements come in bursts.
    if (this.#all.size > 0) this.#reviewIn(0)
  }

  /**
   * Resubscribes after a link to a node is established, because the node may have restarted and
   * lost its subscriptions.
   */
  nodeLinked(nodeId: string): void {
    for (const { subscribed } of this.#all.values())
      if (subscribed.delete(nodeId)) this.#reviewIn(0)
  }

  close(): void {
    this.#stopObserving?.()
    this.#cancelReview?.()
    this.#cancelRepeats?.()
    for (const { here } of this.#all.values())
      for (const [queue, local] of here) queue.unsubscribe(local)
    this.#all.clear()
  }

  // --- queues of this node ---

  #attachAll(queue: Queue): void {
    for (const subscription of this.#all.values()) {
      try {
        this.#attach(subscription, queue)
      } catch (error) {
        this.#log.warn(
          `subscription id=${subscription.id} could not subscribe to queue ${queue.name}: ${errorLine(error)}`,
        )
      }
    }
  }

  #attach(subscription: GlobalSubscription, queue: Queue): void {
    const { deliver, subscriberId, topicPattern = '#' } = subscription
    if (this.#wants(subscription, this.#context.clusterId, queue.name))
      subscription.here.set(queue, queue.subscribe({ subscriberId, topicPattern, deliver }))
  }

  #wants(
    { queuePattern, targetClusters }: GlobalSubscription,
    cluster: string,
    queue: string,
  ): boolean {
    const { clusterId, fabric } = this.#context
    return (
      (targetClusters === undefined || targetClusters.includes(cluster)) &&
      (cluster === clusterId || fabric.allowsCluster(cluster)) &&
      matchesTopicGlob(queuePattern, queue)
    )
  }

  // --- queues of other nodes ---

  #reviewIn(ms: number): void {
    this.#cancelReview?.()
    this.#cancelReview = this.#context.env.timers.after(ms, () => this.#review())
  }

  /** Subscribes on the nodes that have matching queues but do not have the subscription yet. */
  #review(): void {
    this.#cancelReview = undefined
    const announced = this.#context.catalog.list('queues')
    let isIncomplete = false
    for (const subscription of this.#all.values())
      if (!this.#subscribeAt(subscription, announced)) isIncomplete = true
    if (isIncomplete) this.#reviewIn(RETRY_MS)
  }

  /**
   * Resends the subscriptions, but not to nodes of other implementations, which do not accept a
   * subscription that they already have.
   */
  #subscribeAgain(): void {
    for (const subscription of this.#all.values()) {
      for (const [node, cluster] of subscription.subscribed)
        if (this.#context.catalog.isVersioned(node))
          this.#send('queue_subscribe', subscription, node, cluster)
    }
  }

  /** @returns False if some node could not be reached. */
  #subscribeAt(subscription: GlobalSubscription, announced: readonly QueueEntry[]): boolean {
    const { id, queuePattern, subscribed } = subscription
    const matching = this.#nodesWith(subscription, announced)
    for (const node of subscribed.keys()) if (!matching.has(node)) subscribed.delete(node)
    let isDone = true
    for (const [node, cluster] of matching) {
      if (subscribed.has(node)) continue
      if (this.#send('queue_subscribe', subscription, node, cluster)) subscribed.set(node, cluster)
      else isDone = false
    }
    if (this.#log.debugOn)
      this.#log.debug(
        `subscription id=${id} queues=${queuePattern} nodes=${[...subscribed.keys()].join(',') || '-'} complete=${isDone}`,
      )
    return isDone
  }

  /** Returns the other nodes that have matching queues, with their clusters. */
  #nodesWith(
    subscription: GlobalSubscription,
    announced: readonly QueueEntry[],
  ): Map<string, string> {
    const nodes = new Map<string, string>()
    for (const { cluster_id: cluster, node_id: node, queue_name: queue } of announced)
      if (node !== this.#context.fabric.nodeId && this.#wants(subscription, cluster, queue))
        nodes.set(node, cluster)
    return nodes
  }

  /** @returns False if there is no route to the node. */
  #send(
    kind: 'queue_subscribe' | 'queue_unsubscribe',
    subscription: GlobalSubscription,
    node: string,
    cluster: string,
  ): boolean {
    const { clusterId, env, fabric } = this.#context
    const { id, queuePattern, subscriberId } = subscription
    const record = {
      subscription_id: id,
      subscriber_id: subscriberId,
      queue_pattern: queuePattern,
      topic_pattern: subscription.topicPattern ?? '#',
      delivery_guarantee: subscription.guarantee ?? 'at_least_once',
      auto_acknowledge: true,
      source_cluster: clusterId,
      target_cluster: cluster,
      created_at: env.clock.wall(),
    } as const
    const payload = queuePayloads.encode(
      kind === 'queue_subscribe' ? { kind, ...record } : { kind, ...record },
    )
    const message = {
      id,
      topic: QUEUE_SUBSCRIPTION_TOPIC,
      type: 'queue',
      payload,
      metadata: `,${ACKNOWLEDGES}`,
    } as const
    return fabric.router.send(message, { cluster, node }) !== undefined
  }
}
