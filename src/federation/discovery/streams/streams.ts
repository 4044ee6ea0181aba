/**
 * Owns the discovery streams that a node publishes and follows: its catalog changes, its service
 * summaries, the summaries of other clusters, and the resolver if one is configured.
 */

import { exportDenial } from '../../../cluster/authorization/index.ts'
import type { FabricHost, SystemHost } from '../../../cluster/contract/index.ts'
import type { Cancel } from '../../../core/base/index.ts'
import type { RuledTopics } from '../../../core/pubsub/index.ts'
import {
  encodeJson,
  type Message,
  type ServiceSummary,
  SUMMARY_TOPIC,
  type SummaryMessage,
  summaryTopic,
} from '../../../core/wire/index.ts'
import { Resolver } from '../resolver/resolver.ts'
import { explain } from '../summaries/diagnostics.ts'
import {
  type HostingNodes,
  type NodeHealth,
  type SummariesOf,
  summarise,
  summaryTtlSeconds,
} from '../summaries/service-summaries.ts'
import { StoreForward } from '../summaries/store-forward.ts'
import { SummaryExport } from '../summaries/summary-export.ts'
import { SummaryStore } from '../summaries/summary-store.ts'
import { startDeltaStream } from './delta-stream.ts'
import { StreamGuard } from './stream-guard.ts'

/** A snapshot of all streams. Disabled components are undefined. */
export type DiscoveryStreamsSnapshot = ReturnType<DiscoveryStreams['snapshot']>

export class DiscoveryStreams {
  /** The resolver, if the node runs in resolver mode. */
  resolver: Resolver | undefined
  /** The summaries of other clusters, or undefined if this node does not follow them. */
  readonly store: SummaryStore | undefined
  readonly exporter: SummaryExport
  readonly ruledTopics: Pick<RuledTopics, 'replay' | 'shownTo'>
  readonly #host: SystemHost
  /** Returns the fabric. Throws if the node has not started yet. */
  readonly #fabric: () => FabricHost
  readonly #storeForward: StoreForward
  readonly #nodes: HostingNodes = {
    regionOf: (id) => this.#fabric().catalog.node(id)?.region ?? '',
    healthOf: (id) => this.#healthOf(id),
    roundTripMs: (id) => this.#fabric().links.roundTripMs(id),
  }
  #running: readonly Cancel[] = []

  constructor(host: SystemHost, fabric: () => FabricHost) {
    const { env, refusals, settings, visibility } = host
    this.#host = host
    this.#fabric = fabric
    this.#storeForward = new StoreForward(
      env.clock,
      settings.discoverySummaryExportStoreForwardSeconds,
      settings.discoverySummaryExportStoreForwardMaxMessages,
    )
    this.exporter = new SummaryExport({
      env,
      settings,
      nodeId: host.nodeId,
      storeForward: this.#storeForward,
      summaries: () => this.#exportedSummaries(),
      isFollowedAlone: (topic, everything) => this.#isFollowedAlone(topic, everything),
      publish: (message, content) => this.#publish(message, content),
    })
    if (settings.discoverySummaryResolverMode)
      this.store = new SummaryStore(env.clock, {
        namespaces: settings.discoverySummaryResolverNamespaces,
        scopes: settings.discoverySummaryResolverScopes,
        onFull: ({ namespace, service_id, source_cluster }) =>
          refusals.record(
            'discovery',
            namespace,
            'summaries_max',
            `${service_id} of cluster ${source_cluster}: no room for more summaries`,
          ),
      })
    const { policy } = visibility
    const guard = new StreamGuard(env.clock, policy)
    this.ruledTopics = {
      replay: ({ backlogSeconds, patterns }) => this.#storeForward.replay(patterns, backlogSeconds),
      shownTo(message, subscriber) {
        const viewer = policy.enabled ? host.viewerOf(subscriber) : undefined
        return viewer === undefined ? message : guard.shownTo(message, viewer)
      },
    }
  }

  readonly summariesOf: SummariesOf = (functions, scope) => {
    const { env, settings, visibility } = this.#host
    return summarise(functions, this.#nodes, {
      now: env.clock.wall(),
      ttlSeconds: summaryTtlSeconds(settings),
      scope,
      policyVersion: (namespace) => visibility.policy.ruleFor(namespace)?.policy_version,
    })
  }

  /**
   * Starts following the catalog. If there is a resolver or a subscriber, call it before the fabric
   * starts, so that they miss no change.
   */
  follow(): void {
    const { env, nodeId, settings } = this.#host
    const { catalog } = this.#fabric()
    this.#running = [startDeltaStream(this.#host, catalog)]
    if (settings.discoveryResolverMode) {
      const resolver = new Resolver(env, nodeId(), catalog, settings)
      this.resolver = resolver
      resolver.start()
      this.#running = [...this.#running, () => resolver.stop()]
    }
    if (this.store !== undefined)
      this.#running = [...this.#running, ...this.#followSummaries(this.store)]
  }

  /** Starts exporting summaries. Call it once the node has announced what it offers. */
  startExport(): void {
    if (!this.#host.settings.discoverySummaryExportEnabled) return
    this.exporter.start()
    this.#running = [...this.#running, () => this.exporter.stop()]
  }

  stop(): void {
    for (const cancel of this.#running) cancel()
    this.#running = []
  }

  snapshot() {
    const isExporting = this.#host.settings.discoverySummaryExportEnabled
    return {
      resolver: this.resolver?.snapshot(),
      summaries: this.store?.snapshot(),
      exported: isExporting ? this.exporter.snapshot() : undefined,
    }
  }

  #followSummaries(store: SummaryStore): Cancel[] {
    const { env, settings } = this.#host
    const {
      discoverySummaryResolverPruneIntervalSeconds: pruneSeconds,
      discoverySummaryResolverScopes: scopes,
    } = settings
    const topics = scopes.length === 0 ? [SUMMARY_TOPIC] : scopes.map((each) => summaryTopic(each))
    const receive = (message: Message): void => {
      const received = store.receive(message)
      if (received === undefined) return
      const { applied, message: summary } = received
      explain(this.#host, 'discovery_summary', () => {
        const from = `scope=${summary.scope ?? 'None'} source_cluster=${summary.source_cluster} summaries=${summary.summaries.length}`
        const kept = store.snapshot().entry_counts.summaries
        return `resolver_notification_applied topic=${message.topic} ${from} applied=${applied} entry_count=${kept}`
      })
    }
    store.prune()
    return [
      this.#host.subscribe(
        topics.flatMap((topic) => [topic, `${topic}.#`]),
        receive,
      ),
      env.timers.every(pruneSeconds * 1000, () => store.prune()),
    ]
  }

  /**
   * Returns a node's health for use in summaries. Failure detection takes precedence over the
   * node's last reported status.
   */
  #healthOf(id: string): NodeHealth {
    if (id === this.#host.nodeId()) return 'up'
    const { membership, peers } = this.#fabric()
    const state = membership.stateOf(id)
    if (state === 'failed' || state === 'left') return 'down'
    if (state === 'suspect') return 'doubtful'
    const status = peers.statusOf(id)?.status ?? 'ok'
    // Losing this node's own link to a peer does not mean that the peer is down, if other nodes
    // find it alive.
    if (status === 'disconnected') return state === 'alive' ? 'up' : 'down'
    return status === 'ok' ? 'up' : 'doubtful'
  }

  #exportedSummaries(): readonly ServiceSummary[] {
    const { env, isBuiltin, settings, visibility } = this.#host
    const { clusterId, discoverySummaryExportScope: scope } = settings
    const now = env.clock.wall()
    const target = { clusterId, scope, now }
    const functions = this.#fabric()
      .catalog.list('functions')
      .filter(
        (entry) =>
          !isBuiltin(entry.identity.name) &&
          exportDenial(visibility.policy, entry, target) === undefined,
      )
    return this.summariesOf(functions, scope ?? undefined)
  }

  #isFollowedAlone(topic: string, everything: string): boolean {
    const { catalog } = this.#fabric()
    const followers = catalog.matchTopics(topic)
    if (followers.length === 0) return false
    const ofAll = new Set(catalog.matchTopics(everything).map((entry) => entry.subscription_id))
    return followers.some(({ subscription_id }) => !ofAll.has(subscription_id))
  }

  #publish(message: Message, content: Pick<SummaryMessage, 'namespaces' | 'summaries'>): void {
    const { settings } = this.#host
    const scope = settings.discoverySummaryExportScope ?? 'None'
    const summaries = content.summaries.length
    const namespaces = encodeJson(content.namespaces)
    const log = (text: string) => explain(this.#host, 'discovery_summary', () => text)
    log(
      `publish_prepare scope=${scope} include_unscoped=${settings.discoverySummaryExportIncludeUnscoped} summaries=${summaries} namespaces=${namespaces}`,
    )
    const notifications = this.#host.publishEverywhere(message)
    log(
      `publish topic=${message.topic} scope=${scope} namespaces=${namespaces} summaries=${summaries} notifications=${notifications} store_forward=${this.#storeForward.isOn}`,
    )
  }
}
