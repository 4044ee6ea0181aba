/**
 * Exports a cluster's service summaries in periodic rounds.
 *
 * Each round publishes all summaries in one message, which renews the TTL of the unchanged ones. A
 * namespace also gets its own message when it has changed, when a subscriber follows only that
 * namespace, and otherwise often enough for late subscribers. A service that no longer exists is
 * withdrawn with a summary that has no endpoints and expires immediately. Readers replace older
 * summaries with newer ones, and have no other way to remove one.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import {
  compareCodePoints,
  encodeMessage,
  type Message,
  namespaceMatches,
  RawJson,
  type ServiceSummary,
  type SummaryMessage,
  summaryMessage,
  summaryTopic,
} from '../../../core/wire/index.ts'
import {
  EXPORTED_NAMESPACES_MAX,
  SUMMARIES_PER_MESSAGE_MAX,
  WITHDRAWN_TTL_SECONDS,
} from '../constants.ts'
import { HoldDown } from './hold-down.ts'
import { summaryTtlSeconds } from './service-summaries.ts'
import type { StoreForward } from './store-forward.ts'

export interface SummaryExportDeps {
  readonly env: Env
  readonly settings: Settings
  nodeId(): string
  /** Returns the summaries that may currently be exported to the configured scope. */
  summaries(): readonly ServiceSummary[]
  /**
   * Publishes a message to subscribers on this node and on other nodes.
   * @param content The namespaces and summaries that the message contains.
   */
  publish(message: Message, content: Pick<SummaryMessage, 'namespaces' | 'summaries'>): void
  readonly storeForward: StoreForward
  /**
   * Whether `topic` has a subscription that does not also match `everything`, the topic that
   * carries all summaries.
   */
  isFollowedAlone(topic: string, everything: string): boolean
}

/** Export statistics for one namespace. */
export interface NamespaceExport {
  readonly namespace: string
  /** The number of rounds that included the namespace. */
  readonly exports_total: number
  readonly summaries_exported: number
  /** Time of the last export, in Unix seconds. */
  readonly last_export_at: number
  readonly last_export_count: number
}

export class SummaryExport {
  readonly #deps: SummaryExportDeps
  readonly #holdDown: HoldDown
  /**
   * An unchanged namespace is exported again after this time, which is before its summaries expire
   * and before its message leaves the store-and-forward buffer.
   */
  readonly #repeatSeconds: number
  /** When each namespace last had its own message, in Unix seconds. */
  readonly #announcedAt = new Map<string, number>()
  /** Statistics per namespace, with the least recently exported first. */
  readonly #namespaceStats = new Map<string, NamespaceExport>()
  #totals = {
    /** The number of export rounds. */
    exports_total: 0,
    summaries_exported: 0,
    last_export_count: 0,
    /** The number of times that hold-down deferred a namespace's change. */
    hold_downs_total: 0,
  }
  #lastNamespaces: readonly string[] = []
  #lastExportAt: number | undefined
  /**
   * The number of namespaces in the last round that got no statistics because the limit was
   * reached.
   */
  #uncounted = 0
  #cancel: Cancel | undefined

  constructor(deps: SummaryExportDeps) {
    const { settings } = deps
    this.#deps = deps
    this.#holdDown = new HoldDown(settings.discoverySummaryExportHoldDownSeconds)
    const storedSeconds = settings.discoverySummaryExportStoreForwardSeconds
    this.#repeatSeconds = Math.min(
      summaryTtlSeconds(settings) / 2,
      storedSeconds > 0 ? storedSeconds / 2 : Number.POSITIVE_INFINITY,
    )
  }

  /** Runs one round immediately, and then schedules the periodic rounds. */
  start(): void {
    this.round()
    const { env, settings } = this.#deps
    const intervalMs = settings.discoverySummaryExportIntervalSeconds * 1000
    if (intervalMs > 0) this.#cancel = env.timers.every(intervalMs, () => this.round())
  }

  stop(): void {
    this.#cancel?.()
  }

  /** Runs one export round. */
  round(): void {
    const { env } = this.#deps
    const now = env.clock.wall()
    const found = this.#current()
    const all: ServiceSummary[] = []
    const own = new Map<string, readonly ServiceSummary[]>()
    for (const namespace of this.#holdDown.namespaces) {
      if (found.has(namespace)) continue
      const withdrawn = this.#holdDown.forget(namespace).map((summary) => withdrawal(summary, now))
      this.#announcedAt.delete(namespace)
      all.push(...withdrawn)
      own.set(namespace, withdrawn)
    }
    let exported = 0
    const uncountedBefore = this.#uncounted
    this.#uncounted = 0
    for (const [namespace, summaries] of found) {
      const decision = this.#holdDown.decide(namespace, summaries, now)
      const announced = [
        ...decision.summaries,
        ...decision.gone.map((summary) => withdrawal(summary, now)),
      ]
      all.push(...announced)
      if (decision.verdict === 'held') this.#totals.hold_downs_total++
      const since = now - (this.#announcedAt.get(namespace) ?? Number.NEGATIVE_INFINITY)
      // A negative value means that the clock was set back.
      const isDue = since < 0 || since >= this.#repeatSeconds || this.#isFollowedAlone(namespace)
      if (isDue || decision.verdict === 'new' || decision.verdict === 'changed')
        own.set(namespace, announced)
      this.#count(namespace, decision.summaries.length, now, (other) => found.has(other))
      exported += decision.summaries.length
    }
    for (const [namespace, announced] of own) {
      if (found.has(namespace)) this.#announcedAt.set(namespace, now)
      this.#publish(this.#topics(namespace), announced, now)
    }
    if (all.length > 0) this.#publish(this.#topics(), all, now)
    if (this.#uncounted > 0 && uncountedBefore === 0)
      env.log
        .scope('cluster')
        .warn(
          `${this.#uncounted} exported namespaces have no figures: only ${EXPORTED_NAMESPACES_MAX} have`,
        )
    this.#totals = {
      ...this.#totals,
      exports_total: this.#totals.exports_total + 1,
      summaries_exported: this.#totals.summaries_exported + exported,
      last_export_count: exported,
    }
    this.#lastNamespaces = [...found.keys()].sort(compareCodePoints)
    this.#lastExportAt = now
  }

  /**
   * Returns the export totals of a namespace and its descendants, or undefined if none of them was
   * exported.
   */
  exportedOf(
    namespace: string,
  ): Pick<NamespaceExport, 'last_export_at' | 'summaries_exported'> | undefined {
    const exported = [...this.#namespaceStats.values()].filter((each) =>
      namespaceMatches(namespace, each.namespace),
    )
    if (exported.length === 0) return undefined
    return {
      summaries_exported: exported.reduce((sum, each) => sum + each.summaries_exported, 0),
      last_export_at: Math.max(...exported.map((each) => each.last_export_at)),
    }
  }

  snapshot() {
    return {
      ...this.#totals,
      last_export_namespaces: this.#lastNamespaces,
      store_forward_queued: this.#deps.storeForward.size,
      per_namespace: [...this.#namespaceStats.values()].sort((a, b) =>
        compareCodePoints(a.namespace, b.namespace),
      ),
      ...(this.#lastExportAt !== undefined && { last_export_at: this.#lastExportAt }),
    }
  }

  #topics(namespace?: string): readonly string[] {
    const { discoverySummaryExportIncludeUnscoped: isBoth, discoverySummaryExportScope: scope } =
      this.#deps.settings
    const plain = summaryTopic(null, namespace)
    if (scope === null) return [plain]
    return [summaryTopic(scope, namespace), ...(isBoth ? [plain] : [])]
  }

  #isFollowedAlone(namespace: string): boolean {
    const everything = this.#topics()
    return this.#topics(namespace).some((topic, index) =>
      this.#deps.isFollowedAlone(topic, everything[index] as string),
    )
  }

  /** Returns the current summaries of each exported namespace. */
  #current(): Map<string, ServiceSummary[]> {
    const { settings, summaries } = this.#deps
    const { discoverySummaryExportNamespaces: exported } = settings
    const wanted = summaries().filter(
      ({ namespace }) =>
        exported.length === 0 || exported.some((filter) => namespaceMatches(filter, namespace)),
    )
    return Map.groupBy(wanted, ({ namespace }) => namespace)
  }

  /**
   * Updates a namespace's statistics. At the limit, it evicts only a namespace that is no longer
   * exported, because namespaces in the same round would keep evicting one another.
   */
  #count(
    namespace: string,
    summaries: number,
    now: number,
    isExported: (namespace: string) => boolean,
  ): void {
    const before = this.#namespaceStats.get(namespace)
    if (before === undefined && this.#namespaceStats.size >= EXPORTED_NAMESPACES_MAX) {
      const [oldest = ''] = this.#namespaceStats.keys()
      if (isExported(oldest)) {
        this.#uncounted++
        return
      }
      this.#namespaceStats.delete(oldest)
    }
    this.#namespaceStats.delete(namespace)
    this.#namespaceStats.set(namespace, {
      namespace,
      exports_total: (before?.exports_total ?? 0) + 1,
      summaries_exported: (before?.summaries_exported ?? 0) + summaries,
      last_export_at: now,
      last_export_count: summaries,
    })
  }

  #publish(onTopics: readonly string[], summaries: readonly ServiceSummary[], now: number): void {
    const sorted = [...summaries].sort(byService)
    for (let at = 0; at < sorted.length; at += SUMMARIES_PER_MESSAGE_MAX)
      this.#publishSome(onTopics, sorted.slice(at, at + SUMMARIES_PER_MESSAGE_MAX), now)
  }

  #publishSome(
    onTopics: readonly string[],
    summaries: readonly ServiceSummary[],
    now: number,
  ): void {
    const { env, nodeId, publish, settings, storeForward } = this.#deps
    const { clusterId, discoverySummaryExportScope: scope, name: publisher } = settings
    const namespaces = [...new Set(summaries.map(({ namespace }) => namespace))]
    const content = { summaries, namespaces: namespaces.sort(compareCodePoints) }
    const payload = new RawJson(
      summaryMessage.write({
        ...content,
        source_node: nodeId(),
        source_cluster: clusterId,
        published_at: now,
        ...(scope !== null && { scope }),
      }),
    )
    const headers = { event: 'discovery.summary_export', cluster_id: clusterId }
    for (const topic of onTopics) {
      const fields = { topic, timestamp: now, messageId: env.random.ulid(), publisher }
      const message = { ...fields, text: encodeMessage({ ...fields, payload, headers }) }
      storeForward.add(message)
      publish(message, content)
    }
  }
}

function withdrawal(summary: ServiceSummary, now: number): ServiceSummary {
  return {
    ...summary,
    endpoint_count: 0,
    health_band: 'critical',
    generated_at: now,
    ttl_seconds: WITHDRAWN_TTL_SECONDS,
  }
}

function byService(a: ServiceSummary, b: ServiceSummary): number {
  return (
    compareCodePoints(a.namespace, b.namespace) || compareCodePoints(a.service_id, b.service_id)
  )
}
