/**
 * Imitates how a node of the Python implementation handles messages from other nodes. It replies to
 * a cluster over its first link to that cluster, regardless of which node asked. It enqueues every
 * copy of a message, and it forwards a publication to every node that is not in the routing path of
 * its copy.
 */
import { type Json, ScriptedPeer, type ScriptedPeerOptions } from './scripted-peer.ts'

export class PythonNode extends ScriptedPeer {
  /** The requests that this node has enqueued, with one entry per copy. */
  readonly enqueued: Json[] = []
  readonly #clusterId: string

  constructor(options: ScriptedPeerOptions & { readonly clusterId: string }) {
    super({ ...options, onMessage: (frame) => this.#received(frame) })
    this.#clusterId = options.clusterId
  }

  /** Delivers a queue message to a subscriber in another cluster. */
  deliver(subscription: Json, payload: unknown): void {
    const request = {
      request_id: 'd-1',
      queue_name: 'invoices',
      topic: 'invoice.new',
      payload,
      subscriber_id: subscription.subscriber_id,
    }
    const more = {
      delivery_guarantee: 'at_least_once',
      ack_token: null,
      required_cluster_acks: 0,
      options: {},
      created_at: 0,
    }
    const clusters = {
      source_cluster: this.#clusterId,
      target_cluster: subscription.source_cluster,
    }
    const { subscription_id } = subscription
    this.#sayToCluster('mpreg.queue.invoices', 'd-1', {
      kind: 'queue_request',
      ...request,
      ...more,
      ...clusters,
      subscription_id,
    })
  }

  #received(frame: Json): void {
    if (frame.role !== 'fabric-message') return
    const message = frame.payload as Json
    const payload = message.payload as Json
    if (message.message_type === 'pubsub') this.#passOn(message)
    if (payload.kind !== 'queue_request') return
    this.enqueued.push(payload)
    const ack = {
      kind: 'queue_ack',
      ack_token: payload.ack_token,
      message_id: payload.request_id,
      acknowledging_cluster: this.#clusterId,
    }
    const outcome = {
      acknowledging_subscriber: '',
      success: true,
      error_message: null,
      ack_timestamp: 0,
    }
    this.#sayToCluster(`mpreg.queue.ack.${payload.queue_name}`, payload.ack_token as string, {
      ...ack,
      ...outcome,
    })
  }

  #sayToCluster(topic: string, id: string, payload: Json): void {
    const headers = {
      correlation_id: id,
      source_cluster: this.#clusterId,
      target_cluster: payload.target_cluster ?? null,
      routing_path: [this.url],
      federation_path: [this.#clusterId],
      hop_budget: 5,
      priority: 'normal',
      metadata: {},
    }
    const [first] = this.linked
    const message = {
      message_id: id,
      topic,
      message_type: 'queue',
      delivery: 'at_least_once',
      payload,
      headers,
      timestamp: 0,
    }
    if (first !== undefined) this.sayTo(first, { role: 'fabric-message', payload: message })
  }

  #passOn(message: Json): void {
    const headers = message.headers as Json
    const path = headers.routing_path as string[]
    const next = {
      ...headers,
      routing_path: [...path, this.url],
      federation_path: [...(headers.federation_path as string[]), this.#clusterId],
    }
    for (const node of this.linked) {
      if (!path.includes(node))
        this.sayTo(node, { role: 'fabric-message', payload: { ...message, headers: next } })
    }
  }
}
