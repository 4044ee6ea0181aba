/**
 * Records why publications and queue messages do not arrive. Unlike a call, they get no answer that
 * could carry the reason, so the node that sends or drops them has to note what it knows.
 */
import type { Catalog, MessageLosses } from '../../../cluster/fabric/index.ts'
import { copiedText, patternsOverlap } from '../../../core/base/index.ts'
import type { TopicPlan } from '../../../core/pubsub/index.ts'
import { SETTLING_SECONDS } from '../../../core/telemetry/index.ts'
import { queueOfTopic } from '../../../core/wire/index.ts'
import type { NodeHost } from '../core/node-host.ts'

type Host = Pick<NodeHost, 'env' | 'foreign' | 'refusals' | 'settings' | 'visibility'>

interface Receiver {
  readonly node: string
  readonly cluster: string
  /** When a publication first found no subscriber. It is undefined while there is one. */
  unheardSinceMs: number | undefined
}

/** Most publications without a subscriber are ordinary, and must not each search the refusals. */
const PAUSE_MS = 1_000
const TOPICS_MAX = 1_000
const RECEIVER_KEPT_MS = 3_600_000
const REFUSERS_MAX = 1_000
/** Nodes ask each other for their problems every five seconds, which renews a refusal. */
const REFUSER_KEPT_MS = 15_000

export class LostMessages implements MessageLosses {
  readonly #host: Host
  readonly #catalog: Pick<Catalog, 'matchTopics' | 'node'>
  readonly #nodeId: string
  /** For each topic, a node that had a subscriber when it was last published here. */
  readonly #receivers = new Map<string, Receiver>()
  /** The nodes that do not allow this cluster, each with the time of its latest refusal. */
  readonly #refusers = new Map<string, number>()
  #nextEvictionMs = Number.NEGATIVE_INFINITY
  #nextHiddenLookMs = Number.NEGATIVE_INFINITY

  constructor(host: Host, catalog: Pick<Catalog, 'matchTopics' | 'node'>, nodeId: string) {
    this.#host = host
    this.#catalog = catalog
    this.#nodeId = nodeId
  }

  /** A node that refuses the calls of this cluster drops its messages too, without an answer. */
  refusedBy(node: string): void {
    this.#refusers.delete(node)
    this.#refusers.set(node, this.#host.env.clock.monotonic())
    if (this.#refusers.size > REFUSERS_MAX) removeOldest(this.#refusers)
  }

  /** Takes each publication that begins at this node. */
  published(topic: string, { reason, targets }: TopicPlan): void {
    if (!this.#host.settings.fabricRoutingEnabled) this.#recordUnrelayed(topic, [])
    const [first] = targets
    if (first !== undefined) this.#remember(topic, first.nodeId, first.clusterId)
    else if (reason === 'no_subscribers') this.#recordUnheard(topic)
    if (this.#refusers.size > 0)
      for (const { nodeId } of targets) this.#recordRefuser('publication', topic, nodeId)
  }

  /**
   * Takes a neighbour's publication that has no subscriber on this node or beyond it. That
   * neighbour has served its own cluster and this one.
   */
  unwanted(topic: string, fromCluster: string | undefined): void {
    const { clusterId, fabricRoutingEnabled } = this.#host.settings
    this.#recordHiddenSubscriber(topic)
    if (!fabricRoutingEnabled) this.#recordUnrelayed(topic, [clusterId, fromCluster])
  }

  sent(topic: string, node: string): void {
    const queue = this.#refusers.size > 0 ? queueOfTopic(topic) : undefined
    if (queue !== undefined) this.#recordRefuser('send', queue, node)
  }

  barred(topic: string, cluster: string): void {
    const { foreign, refusals, settings } = this.#host
    const queue = queueOfTopic(topic)
    const reason = settings.fabricRoutingEnabled ? foreign.reason : 'sends_not_relayed'
    if (queue !== undefined) refusals.record('send', queue, reason, '', undefined, { cluster })
  }

  #recordRefuser(kind: 'publication' | 'send', name: string, node: string): void {
    const refusedMs = this.#refusers.get(node)
    if (refusedMs === undefined) return
    const { env, refusals, settings } = this.#host
    const particulars = { node, cluster: settings.clusterId }
    if (env.clock.monotonic() - refusedMs > REFUSER_KEPT_MS) this.#refusers.delete(node)
    else refusals.record(kind, name, 'cluster_not_admitted', `for ${node}`, undefined, particulars)
  }

  #remember(topic: string, node: string, cluster: string): void {
    const known = this.#receivers.get(topic)
    if (known?.node === node) {
      known.unheardSinceMs = undefined
      return
    }
    // A user's own topics come and go with that user, and their names are personal data.
    if (topic.startsWith('user.') || (known === undefined && !this.#makeRoom())) return
    this.#receivers.set(copiedText(topic), { node, cluster, unheardSinceMs: undefined })
  }

  /** Topics that are used only once must not cost an eviction each, or displace all others. */
  #makeRoom(): boolean {
    if (this.#receivers.size < TOPICS_MAX) return true
    const nowMs = this.#host.env.clock.monotonic()
    if (nowMs < this.#nextEvictionMs) return false
    this.#nextEvictionMs = nowMs + PAUSE_MS
    removeOldest(this.#receivers)
    return true
  }

  #recordUnheard(topic: string): void {
    this.#recordHiddenSubscriber(topic)
    const receiver = this.#receivers.get(topic)
    if (receiver === undefined) return
    const { env, refusals } = this.#host
    const nowMs = env.clock.monotonic()
    receiver.unheardSinceMs ??= nowMs
    const unheardMs = nowMs - receiver.unheardSinceMs
    // A node that restarts is back by then, and one that is still there has only unsubscribed.
    if (unheardMs < SETTLING_SECONDS * 1000) return
    const { cluster, node } = receiver
    if (unheardMs > RECEIVER_KEPT_MS || this.#catalog.node(node) !== undefined) {
      this.#receivers.delete(topic)
      return
    }
    const detail = `last subscribed on ${node}`
    refusals.record('publication', topic, 'gone', detail, undefined, { node, cluster })
  }

  /** A node drops a publication if its rules have kept the only subscription out of its catalog. */
  #recordHiddenSubscriber(topic: string): void {
    const { env, refusals, settings, visibility } = this.#host
    if (!visibility.policy.enabled) return
    const nowMs = env.clock.monotonic()
    if (nowMs < this.#nextHiddenLookMs) return
    const since = env.clock.wall() - settings.fabricCatalogTtlSeconds
    const hidden = refusals
      .list()
      .find(
        ({ kind, last_at, particulars, subject }) =>
          kind === 'catalog' &&
          particulars?.code === 'topics' &&
          last_at > since &&
          subject.split(' ').some((pattern) => patternsOverlap(pattern, topic)),
      )
    if (hidden === undefined) this.#nextHiddenLookMs = nowMs + PAUSE_MS
    else refusals.record('publication', topic, hidden.reason, hidden.detail)
  }

  /** @param served The clusters whose subscribers have got the publication from another node. */
  #recordUnrelayed(topic: string, served: readonly (string | undefined)[]): void {
    const isMissed = this.#catalog
      .matchTopics(topic)
      .some(({ cluster_id, node_id }) => node_id !== this.#nodeId && !served.includes(cluster_id))
    if (isMissed) this.#host.refusals.record('publication', topic, 'not_relayed')
  }
}

function removeOldest(map: Map<string, unknown>): void {
  map.delete(map.keys().next().value as string)
}
