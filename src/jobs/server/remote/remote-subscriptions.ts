/**
 * The subscriptions of other nodes to this node's queues. Each subscribes to every queue with a
 * matching name, including queues created later, and forwards the deliveries to its node. A node of
 * this implementation acknowledges each delivery. For other nodes, a message counts as acknowledged
 * once it has been sent.
 */
import { isThenable, type LogScope, matchesTopicGlob } from '../../../core/base/index.ts'
import { errorLine, queueTopic } from '../../../core/wire/index.ts'
import {
  type QueueAck,
  type QueueRequest,
  type QueueSubscribe,
  queuePayloads,
  type ReceivedQueueMessage,
} from '../../wire/index.ts'
import type { Queue } from '../front/queue.ts'
import type { QueueRegistry } from '../registry/queue-registry.ts'
import { deliveryToken, readDeliveryToken } from './delivery-token.ts'
import type { QueueContext } from './queue-directory.ts'

const SUBSCRIPTIONS_MAX = 10_000

interface RemoteSubscription {
  readonly record: QueueSubscribe
  readonly node: string
  readonly acknowledges: boolean
  /**
   * The subscriber id that is used with the local queues. It is unique across nodes and
   * subscriptions.
   */
  readonly subscriber: string
  readonly here: Map<Queue, string>
}

/** Thrown when there is no route to a subscriber's node, so that the message stays in its queue. */
const UNSENT = new Error('fabric_queue_send_failed')

export class RemoteSubscriptions {
  readonly #context: QueueContext
  readonly #log: LogScope
  readonly #queues: QueueRegistry
  /** The subscriptions by id. */
  readonly #all = new Map<string, RemoteSubscription>()
  readonly counts = { deliveries_sent: 0, subscriptions_refused: 0 }
  readonly #stopObserving: () => void

  constructor(context: QueueContext, log: LogScope, queues: QueueRegistry) {
    this.#context = context
    this.#log = log
    this.#queues = queues
    this.#stopObserving = queues.observe({
      created: (queue) => {
        for (const subscription of this.#all.values()) this.#attach(subscription, queue)
      },
      removed: (queue) => {
        for (const { here } of this.#all.values()) detach(here, queue)
      },
    })
  }

  get size(): number {
    return this.#all.size
  }

  /**
   * @param node The node that has the subscriber.
   * @param acknowledges Whether that node reports when the subscriber has handled a message.
   */
  subscribe(record: QueueSubscribe, node: string, acknowledges: boolean): void {
    const { source_cluster, subscriber_id, subscription_id: id } = record
    const known = this.#all.get(id)
    // The request is either a repeat, or uses the id of another node's subscription.
    if (known !== undefined) {
      if (known.node !== node) this.counts.subscriptions_refused++
      return
    }
    if (this.#all.size >= SUBSCRIPTIONS_MAX) {
      this.counts.subscriptions_refused++
      this.#log.warn(
        `subscription refused id=${id} from=${node}: other nodes have reached the limit of ${SUBSCRIPTIONS_MAX} subscriptions`,
      )
      return
    }
    const subscriber = `${source_cluster}/${subscriber_id}/${id}`
    const here = new Map<Queue, string>()
    const subscription: RemoteSubscription = { record, node, acknowledges, subscriber, here }
    this.#all.set(id, subscription)
    for (const queue of this.#queues.list()) this.#attach(subscription, queue)
    this.#log.info(
      `subscription made id=${id} subscriber=${subscriber} node=${node} queues=${record.queue_pattern} topics=${record.topic_pattern}`,
    )
  }

  unsubscribe(id: string, node: string): boolean {
    if (this.#all.get(id)?.node !== node) return false
    this.#end(id, 'it was ended by its subscriber', false)
    return true
  }

  /**
   * Handles another node's report of the outcome of a delivery.
   * @returns False if the acknowledgement does not refer to a delivery.
   */
  acknowledged({ ack_token, error_message, success }: QueueAck): boolean {
    const token = readDeliveryToken(ack_token)
    if (token === undefined) return false
    const { attempt, messageId, queue, subscriber } = token
    const found = this.#queues.get(queue)
    const answer = success
      ? found?.durably.acknowledge(messageId, subscriber, attempt)
      : found?.durably.reject(messageId, subscriber, { attempt, detail: error_message })
    // A storage error cannot be reported to the remote subscriber. The queue logs it.
    if (isThenable(answer)) answer.then(undefined, () => {})
    return true
  }

  /** Ends the subscriptions of a node that is down, and requeues their messages in flight. */
  nodeGone(nodeId: string): void {
    for (const [id, { node }] of this.#all)
      if (node === nodeId) this.#end(id, 'its node has gone', true)
  }

  close(): void {
    this.#stopObserving()
    for (const id of [...this.#all.keys()]) this.#end(id, 'this node stops', false)
  }

  #attach(subscription: RemoteSubscription, queue: Queue): void {
    const { acknowledges, here, record, subscriber: subscriberId } = subscription
    if (!matchesTopicGlob(record.queue_pattern, queue.name)) return
    try {
      const id = queue.subscribe({
        subscriberId,
        topicPattern: record.topic_pattern,
        autoAcknowledge: !acknowledges,
        countsAs: `${record.source_cluster}/${record.subscriber_id}`,
        deliver: (message) => this.#send(subscription, queue.name, message),
      })
      here.set(queue, id)
    } catch (error) {
      this.counts.subscriptions_refused++
      this.#log.warn(
        `subscription refused id=${record.subscription_id} queue=${queue.name}: ${errorLine(error)}`,
      )
    }
  }

  #send(
    { acknowledges, node, record, subscriber }: RemoteSubscription,
    queue: string,
    message: ReceivedQueueMessage,
  ): void {
    const { catalog, clusterId, fabric } = this.#context
    const { message_id: id } = message
    const request: QueueRequest = {
      kind: 'queue_request',
      request_id: id,
      queue_name: queue,
      topic: message.topic,
      payload: message.payload,
      delivery_guarantee: record.delivery_guarantee,
      source_cluster: clusterId,
      target_cluster: record.source_cluster,
      subscription_id: record.subscription_id,
      subscriber_id: record.subscriber_id,
      ack_token: acknowledges
        ? deliveryToken({ queue, messageId: id, subscriber, attempt: message.attempt })
        : null,
      required_cluster_acks: acknowledges ? 1 : 0,
      options: message.options,
      created_at: message.created_at,
    }
    const outgoing = {
      id,
      topic: queueTopic(queue),
      type: 'queue',
      payload: queuePayloads.encode(request),
    } as const
    const to = { cluster: record.source_cluster, node: node === '' ? undefined : node }
    const hop = fabric.router.send(outgoing, to)
    if (this.#log.debugOn)
      this.#log.debug(
        `delivery queue=${queue} id=${id} subscriber=${subscriber} next=${hop ?? 'none'}`,
      )
    if (hop !== undefined) {
      this.counts.deliveries_sent++
      return
    }
    // If the subscriber's node is down, end the subscription, so that the queue serves the other
    // subscribers.
    if (!fabric.links.isConnected(node) && catalog.node(node) === undefined)
      this.#end(record.subscription_id, 'its node is gone', true)
    throw UNSENT
  }

  #end(id: string, why: string, isGone: boolean): void {
    const subscription = this.#all.get(id)
    if (subscription === undefined) return
    this.#all.delete(id)
    for (const [queue, local] of subscription.here) queue.unsubscribe(local, isGone)
    this.#log.info(
      `subscription ended id=${id} subscriber=${subscription.subscriber} reason=${why}`,
    )
  }
}

/**
 * Ends a subscription to a queue that this node no longer has. This is needed because the queue can
 * come back, if its move is abandoned.
 */
export function detach(here: Map<Queue, string>, queue: Queue): void {
  const id = here.get(queue)
  if (id !== undefined) queue.unsubscribe(id)
  here.delete(queue)
}
