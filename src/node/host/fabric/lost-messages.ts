/**
 * Records why publications and queue messages do not arrive. Unlike a call, they get no answer that
 * could carry the reason, so the node that sends or drops them has to note what it knows.
 */
import type { Catalog, MessageLosses } from '../../../cluster/fabric/index.ts'
import { type Cancel, patternsOverlap, withoutUser } from '../../../core/base/index.ts'
import type { TopicPlan } from '../../../core/pubsub/index.ts'
import {
  type Refusal,
  type RefusalParticulars,
  SETTLING_SECONDS,
} from '../../../core/telemetry/index.ts'
import { queueOfTopic, type TopicEntry } from '../../../core/wire/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import { DepartedSubscriptions } from './departed-subscriptions.ts'

type Host = Pick<NodeHost, 'env' | 'foreign' | 'refusals' | 'settings' | 'visibility'>
type Sources = Pick<Catalog, 'matchTopics' | 'node' | 'observe'>

interface Loss extends RefusalParticulars {
  readonly topic: string
  /** The pattern of a subscription that misses the publication. */
  readonly pattern: string
  readonly reason: string
  readonly detail?: string
}

/** Most publications without a subscriber are ordinary, and must not each search the refusals. */
const HIDDEN_LOOK_MS = 1_000
/** More patterns would tell nothing new, and would displace other refusals from the ledger. */
const PATTERNS_PER_REASON_MAX = 5
/** A pattern keeps its place among those for this long after its latest loss. */
const PATTERN_KEPT_MS = 60_000
const REFUSERS_MAX = 1_000
/** Nodes ask each other for their problems every five seconds, which renews a refusal. */
const REFUSER_KEPT_MS = 15_000

export class LostMessages implements MessageLosses {
  readonly #host: Host
  readonly #catalog: Sources
  readonly #nodeId: string
  readonly #departed: DepartedSubscriptions
  /** The nodes that do not allow this cluster, each with the time of its latest refusal. */
  readonly #refusers = new Map<string, number>()
  /** For each reason, the patterns that are being recorded, with the time of their latest loss. */
  readonly #recorded = new Map<string, Map<string, number>>()
  /** The subscriptions that this node's namespace rules have lately kept out of its catalog. */
  #hidden: readonly Refusal[] = []
  #nextHiddenLookMs = Number.NEGATIVE_INFINITY
  readonly stop: Cancel

  constructor(host: Host, catalog: Sources, nodeId: string) {
    this.#host = host
    this.#catalog = catalog
    this.#nodeId = nodeId
    this.#departed = new DepartedSubscriptions(host.env.clock, (pattern) =>
      host.refusals.forget?.('delivery', pattern, 'gone'),
    )
    this.stop = catalog.observe((change) => this.#departed.note(change))
  }

  /** A node that refuses the calls of this cluster drops its messages too, without an answer. */
  refusedBy(node: string): void {
    this.#refusers.delete(node)
    this.#refusers.set(node, this.#host.env.clock.monotonic())
    if (this.#refusers.size > REFUSERS_MAX)
      this.#refusers.delete(this.#refusers.keys().next().value as string)
  }

  /** Takes each publication that begins at this node. */
  published(topic: string, { reason, targets }: TopicPlan): void {
    const isHeard = reason !== 'no_subscribers'
    if (!this.#host.settings.fabricRoutingEnabled) this.#recordUnrelayed(topic, [])
    if (!isHeard) this.#recordHidden(topic)
    if (this.#departed.size > 0) this.#recordDeparted(topic, isHeard)
    if (this.#refusers.size === 0) return
    const node = targets.find(({ nodeId }) => this.#isRefuser(nodeId))?.nodeId
    const pattern = node && this.#patternOf(topic, ({ node_id }) => node_id === node)
    const { clusterId: cluster } = this.#host.settings
    if (pattern) this.#record({ topic, pattern, reason: 'cluster_not_admitted', node, cluster })
  }

  /**
   * Takes a neighbour's publication that has no subscriber on this node or beyond it. That
   * neighbour has served its own cluster and this one.
   */
  unwanted(topic: string, fromCluster: string | undefined): void {
    const { clusterId, fabricRoutingEnabled } = this.#host.settings
    this.#recordHidden(topic)
    if (!fabricRoutingEnabled) this.#recordUnrelayed(topic, [clusterId, fromCluster])
  }

  tooLarge(topic: string, node: string, detail: string): void {
    const pattern = this.#patternOf(topic, ({ node_id }) => node_id !== this.#nodeId) ?? topic
    this.#record({ topic, pattern, reason: 'message_too_large', detail, node })
  }

  sent(topic: string, node: string): void {
    const queue = this.#isRefuser(node) ? queueOfTopic(topic) : undefined
    const { refusals, settings } = this.#host
    if (queue === undefined) return
    const particulars = { node, cluster: settings.clusterId }
    refusals.record('send', queue, 'cluster_not_admitted', '', undefined, particulars)
  }

  barred(topic: string, cluster: string): void {
    const { foreign, refusals, settings } = this.#host
    const queue = queueOfTopic(topic)
    const reason = settings.fabricRoutingEnabled ? foreign.reason : 'sends_not_relayed'
    if (queue !== undefined) refusals.record('send', queue, reason, '', undefined, { cluster })
  }

  #isRefuser(node: string): boolean {
    const refusedMs = this.#refusers.get(node)
    if (refusedMs === undefined) return false
    const isRecent = this.#host.env.clock.monotonic() - refusedMs <= REFUSER_KEPT_MS
    if (!isRecent) this.#refusers.delete(node)
    return isRecent
  }

  #recordDeparted(topic: string, isHeard: boolean): void {
    for (const { atMs, cluster, node, pattern } of this.#departed.matching(topic)) {
      if (isHeard || this.#catalog.node(node) !== undefined) this.#departed.forget(pattern)
      // A node that restarts is back by then.
      else if (this.#host.env.clock.monotonic() - atMs >= SETTLING_SECONDS * 1000)
        // A scale-down is routine, so its publications must not each pay for a record.
        this.#record({ topic, pattern, reason: 'gone', node, cluster }, 1_000)
    }
  }

  /** A node drops a publication if its rules have kept the only subscription out of its catalog. */
  #recordHidden(topic: string): void {
    const { env, refusals, settings, visibility } = this.#host
    if (!visibility.policy.enabled) return
    if (env.clock.monotonic() >= this.#nextHiddenLookMs) {
      this.#nextHiddenLookMs = env.clock.monotonic() + HIDDEN_LOOK_MS
      const since = env.clock.wall() - settings.fabricCatalogTtlSeconds
      this.#hidden = refusals
        .list()
        .filter(
          ({ kind, last_at, particulars }) =>
            kind === 'catalog' && particulars?.code === 'topics' && last_at > since,
        )
    }
    for (const { detail, reason, subject } of this.#hidden) {
      const pattern = subject.split(' ').find((one) => patternsOverlap(one, topic))
      if (pattern === undefined) continue
      this.#record({ topic, pattern, reason, detail })
      return
    }
  }

  /** @param served The clusters whose subscribers have got the publication from another node. */
  #recordUnrelayed(topic: string, served: readonly (string | undefined)[]): void {
    const pattern = this.#patternOf(
      topic,
      ({ cluster_id, node_id }) => node_id !== this.#nodeId && !served.includes(cluster_id),
    )
    if (pattern !== undefined) this.#record({ topic, pattern, reason: 'not_relayed' })
  }

  #patternOf(topic: string, isMeant: (subscription: TopicEntry) => boolean): string | undefined {
    const subscription = this.#catalog.matchTopics(topic).find(isMeant)
    return subscription?.patterns.find((pattern) => patternsOverlap(pattern, topic))
  }

  /** @param pauseMs The least time between two records of this pattern. */
  #record({ detail, pattern, reason, topic, ...particulars }: Loss, pauseMs = 0): void {
    const { env, refusals } = this.#host
    const [subject, nowMs] = [withoutUser(pattern), env.clock.monotonic()]
    const recorded = this.#recorded.get(reason) ?? new Map<string, number>()
    const lastMs = recorded.get(subject)
    if (lastMs === undefined) {
      for (const [other, atMs] of recorded)
        if (nowMs - atMs > PATTERN_KEPT_MS) recorded.delete(other)
      if (recorded.size >= PATTERNS_PER_REASON_MAX) return
    } else if (nowMs - lastMs < pauseMs) return
    this.#recorded.set(reason, recorded.set(subject, nowMs))
    const work = withoutUser(topic)
    refusals.record('delivery', subject, reason, detail, undefined, { ...particulars, work })
  }
}
