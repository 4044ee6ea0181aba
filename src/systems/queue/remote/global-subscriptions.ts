/**
 * Subscriptions of this node to queues anywhere in the fabric. Another node gets the subscription
 * once, as soon as it announces a queue whose name matches. Its messages are sent here, and
 * acknowledged when the subscriber has taken them.
 */
import {
  type Cancel,
  type LogScope,
  matchesTopicGlob,
  optionProblem,
  optionRules,
} from '../../../base/index.ts'
import {
  errorLine,
  type FabricHeaders,
  InvalidOptionError,
  type QueueEntry,
  type QueueMessageGuarantee,
  type QueueRequest,
  queuePayloads,
} from '../../../wire/index.ts'
import { configFrom, defaultOptions, sendOptions } from '../core/config.ts'
import { TooManySubscriptionsError } from '../core/errors.ts'
import { type DeliverMessage, limitedDelivery } from '../core/handler-timeout.ts'
import type { Queue } from '../core/queue.ts'
import type { QueueSubscriptionInit } from '../core/subscriptions.ts'
import { attemptIn } from './delivery-token.ts'
import { idMadeBy } from './maker.ts'
import type { QueueContext } from './queue-directory.ts'
import { detach } from './remote-subscriptions.ts'

export interface GlobalSubscriptionInit {
  readonly subscriberId: string
  /** Of names of queues; wildcards as for topics. */
  readonly queuePattern: string
  /** Default: all. */
  readonly topicPattern?: string | undefined
  readonly guarantee?: QueueMessageGuarantee | undefined
  /**
   * A message is acknowledged when this has returned, or its promise has resolved; else it comes
   * back.
   */
  readonly deliver: DeliverMessage
  /**
   * Longest time for `deliver` to handle a message; default: as of
   * {@link QueueSubscriptionInit.timeoutMs}.
   */
  readonly timeoutMs?: number | undefined
  /** Default: every cluster that is admitted. */
  readonly targetClusters?: readonly string[] | undefined
}

const OPTIONS = { timeoutMs: optionRules.positiveMilliseconds } as const
const SUBSCRIPTIONS_MAX = 10_000
/** Before a node that could not be reached is tried again. */
const RETRY_MS = 5_000
/** A subscription that got lost on its way is missing for so long at most. */
const REPEAT_MS = 60_000

/**
 * In the metadata of a subscription: its node reports what becomes of deliveries. Nodes of the
 * Python implementation do not.
 */
const ACKNOWLEDGES = '"acknowledges":true'

export function acknowledgesIn({ metadata }: FabricHeaders): boolean {
  return metadata.text.includes(ACKNOWLEDGES)
}

interface GlobalSubscription extends GlobalSubscriptionInit {
  readonly id: string
  /** Subscription ids at queues of this node. */
  readonly here: Map<Queue, string>
  /** Nodes that have the subscription, with their clusters. */
  readonly subscribed: Map<string, string>
}

export class GlobalSubscriptions {
  readonly #context: QueueContext
  readonly #log: LogScope
  /** By id. */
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
   * @returns its id.
   * @throws TooManySubscriptionsError, InvalidOptionError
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
      // Its id would be unknown, so it could not be ended.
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
   * Delivers a message that another node's queue has sent to its subscriber. Resolves with what
   * went wrong; null: nothing.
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

  /** Queues were announced or withdrawn. */
  queuesChanged(): void {
    // Announcements come in bursts.
    if (this.#all.size > 0) this.#reviewIn(0)
  }

  /** A link to a node was made: the node may be another process than before, and know nothing. */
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
          `subscription id=${subscription.id} does not hear queue ${queue.name}: ${errorLine(error)}`,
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

  /** Subscribes at nodes that have matching queues and no such subscription yet. */
  #review(): void {
    this.#cancelReview = undefined
    const announced = this.#context.catalog.list('queues')
    let isIncomplete = false
    for (const subscription of this.#all.values())
      if (!this.#subscribeAt(subscription, announced)) isIncomplete = true
    if (isIncomplete) this.#reviewIn(RETRY_MS)
  }

  /** Nodes of other implementations do not accept a subscription that they have already. */
  #subscribeAgain(): void {
    for (const subscription of this.#all.values()) {
      for (const [node, cluster] of subscription.subscribed)
        if (this.#context.catalog.isVersioned(node))
          this.#send('queue_subscribe', subscription, node, cluster)
    }
  }

  /** @returns false: a node could not be reached */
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

  /** Other nodes with matching queues, and their clusters. */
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

  /** @returns false: there is no route to the node */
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
      topic: 'mpreg.queue.subscription',
      type: 'queue',
      payload,
      metadata: `,${ACKNOWLEDGES}`,
    } as const
    return fabric.router.send(message, { cluster, node }) !== undefined
  }
}
