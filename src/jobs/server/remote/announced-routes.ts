/**
 * Finds the queues of the fabric that a topic is routed to. Each queue announces its patterns in
 * the catalog, but the catalog lacks the queues behind a hub, and drops those whose nodes are down.
 * So this table keeps a route until it is seen to end, and also takes the reports of linked nodes
 * (see route-reports.ts).
 *
 * What this node or its hub can reach overrides any report. Among other reports, the latest wins.
 */
import type { FabricHost } from '../../../cluster/contract/index.ts'
import { type Cancel, type Env, TopicTrie, validatePattern } from '../../../core/base/index.ts'
import { DRAINED_LABEL } from '../../../core/telemetry/index.ts'
import { type QueueEntry, REPORT_FUNCTION } from '../../../core/wire/index.ts'
import type { RouteReport } from '../../wire/index.ts'
import { queueOf } from './listing.ts'
import { isStored } from './merging/ownership.ts'
import { IN_MEMORY_MS, LEFT } from './unavailable-queues.ts'

export interface AnnouncedRoutesDeps {
  readonly env: Pick<Env, 'clock'>
  readonly clusterId: string
  readonly fabric: Pick<
    FabricHost,
    'allowsCluster' | 'catalog' | 'nodeId' | 'nodeProblem' | 'observeMembers'
  >
  /** Called with the queues whose patterns or reachable nodes have changed. */
  changed(reports: readonly RouteReport[]): void
}

export interface RoutedQueue {
  readonly name: string
  readonly isForeign: boolean
  /** The reachable nodes that fill the queue from the topic. In PostgreSQL, every replica does. */
  readonly nodes: readonly string[]
}

/** The routes to the queues of one name in one cluster. */
interface Routed {
  report: RouteReport
  routes: readonly Route[]
  /** The reports of the hubs that reach the queue, by hub, with the latest one last. */
  readonly ofHubs: Map<string, RouteReport>
  /** Since when the queue is unreachable, on the monotonic clock. */
  goneMs: number | undefined
}

interface Route {
  readonly key: string
  readonly pattern: string
}

const NONE: readonly RoutedQueue[] = []
/** Beyond this number of queues, only the catalog adds more. */
const ROUTED_MAX = 100_000
/** Beyond this number of ended routes, the oldest is forgotten. */
const ENDED_MAX = 10_000

export class AnnouncedRoutes {
  readonly #deps: AnnouncedRoutesDeps
  /** This map and the next have the keys of {@link keyOf}. */
  readonly #routed = new Map<string, Routed>()
  /** The ends of routes are kept, so that an outdated report does not bring a route back. */
  readonly #ended = new Map<string, RouteReport>()
  /** The ended routes that the catalog may still list, for a node that is unreachable. */
  readonly #dormant = new Map<string, RouteReport>()
  readonly #trie = new TopicTrie<Route>()
  readonly #patterns = new WeakMap<QueueEntry, readonly string[]>()
  /** The keys that await a review, which is deferred so that it sees a whole announcement. */
  readonly #outdated = new Set<string>()
  readonly #changes = new Map<string, RouteReport>()
  readonly #stopObserving: readonly Cancel[]
  #isReviewDue = false
  #isStopped = false

  constructor(deps: AnnouncedRoutesDeps) {
    const { catalog } = deps.fabric
    this.#deps = deps
    for (const entry of catalog.list('queues')) this.note(entry)
    this.#stopObserving = [
      catalog.observe(({ delta, isNoticeable, source }) => {
        for (const entry of delta.queues) this.note(entry)
        for (const { cluster_id, queue_name } of delta.queue_removals)
          this.#reviewSoon(keyOf(cluster_id, queue_name))
        // When a node expires, the change does not list the queues that it had.
        const isOfNodes = delta.nodes.length + delta.node_removals.length > 0
        if (isNoticeable && (isOfNodes || source.kind === 'expiry')) this.reviewAll()
      }),
      deps.fabric.observeMembers(() => this.reviewAll()),
    ]
  }

  queuesOf(topic: string): readonly RoutedQueue[] {
    if (this.#routed.size === 0 || this.#trie.match(topic).length === 0) return NONE
    for (const { key } of this.#trie.match(topic)) this.#outdated.add(key)
    this.#review()
    const matches = Map.groupBy(this.#trie.match(topic), ({ key }) => key)
    return [...matches].flatMap(([key, routes]) => {
      const { cluster, queue: name, served } = (this.#routed.get(key) as Routed).report
      if (!this.allows(cluster)) return []
      const isForeign = cluster !== this.#deps.clusterId
      if (served.length === 0) return { name, isForeign, nodes: [] }
      return served
        .filter(({ patterns }) => routes.some(({ pattern }) => patterns.includes(pattern)))
        .map(({ nodes }) => ({ name, isForeign, nodes }))
    })
  }

  list(): RouteReport[] {
    this.reviewAll()
    this.#review()
    return Array.from(this.#routed.values(), ({ report }) => report)
  }

  allows(cluster: string): boolean {
    return cluster === this.#deps.clusterId || this.#deps.fabric.allowsCluster(cluster)
  }

  /** Whether this node can reach the queue of a report. */
  isServed({ cluster, queue }: RouteReport): boolean {
    return (this.#routed.get(keyOf(cluster, queue))?.report.served.length ?? 0) > 0
  }

  /** Takes an entry of the catalog, or one that an earlier run of this node has stored. */
  note(entry: QueueEntry): void {
    const key = keyOf(entry.cluster_id, entry.queue_name)
    if (!this.#routed.has(key) && this.#patternsOf(entry).length > 0) {
      const report = { ...this.#reportOf([entry]), as_of: entry.advertised_at, served: [] }
      const isListed = this.#reachableEntries(report).length > 0
      if (isListed || !this.#knowsBetter(report)) this.#set(key, report)
      else this.#dormant.set(key, report)
    }
    this.#reviewSoon(key)
  }

  /**
   * Takes the report of a linked node.
   * @param hub The sender, if it is a hub through which this node reaches the queue.
   * @returns This node's own report if the sender's is outdated.
   */
  learn(report: RouteReport, hub: string | undefined): RouteReport | undefined {
    const key = keyOf(report.cluster, report.queue)
    if (!this.#routed.has(key) && this.#routed.size >= ROUTED_MAX) return undefined
    const correction = this.#merge(key, report, hub)
    this.#reviewSoon(key)
    return correction
  }

  #merge(key: string, report: RouteReport, hub: string | undefined): RouteReport | undefined {
    if (hub !== undefined) this.#routed.get(key)?.ofHubs.delete(hub)
    if (report.served.length > 0) {
      if (hub === undefined) return undefined
      if (!this.#routed.has(key)) this.#set(key, report)
      this.#routed.get(key)?.ofHubs.set(hub, report)
      return undefined
    }
    const routed = this.#routed.get(key)
    if (routed !== undefined && this.#reached(routed) !== undefined) return undefined
    const own = routed?.report ?? this.#ended.get(key)
    if (!this.#knowsBetter(report)) this.#set(key, report)
    else if (own !== undefined && !hasSamePatterns(own, report)) return { ...own, served: [] }
    return undefined
  }

  has({ cluster, queue }: RouteReport): boolean {
    const key = keyOf(cluster, queue)
    return this.#routed.has(key) || this.#ended.has(key)
  }

  /** Returns the end of a reported route, if this node knows of a later one than the report. */
  endOf(report: RouteReport): RouteReport | undefined {
    const end = this.#ended.get(keyOf(report.cluster, report.queue))
    return report.patterns.length > 0 && this.#knowsBetter(report) ? end : undefined
  }

  /** Drops the reports of all other hubs. */
  keepHubs(hubs: readonly string[]): void {
    for (const [key, { ofHubs }] of this.#routed)
      for (const hub of ofHubs.keys())
        if (!hubs.includes(hub) && ofHubs.delete(hub)) this.#reviewSoon(key)
  }

  reviewAll(): void {
    // A node that becomes reachable again does not announce its queues anew.
    for (const [key, { cluster, queue }] of [...this.#dormant]) {
      this.#dormant.delete(key)
      for (const entry of this.#deps.fabric.catalog.queues(queue, cluster)) this.note(entry)
    }
    for (const key of this.#routed.keys()) this.#reviewSoon(key)
  }

  stop(): void {
    this.#isStopped = true
    for (const stop of this.#stopObserving) stop()
  }

  #reviewSoon(key: string): void {
    if (this.#routed.has(key)) this.#outdated.add(key)
    if (this.#isReviewDue || this.#outdated.size + this.#changes.size === 0) return
    this.#isReviewDue = true
    void Promise.resolve().then(() => {
      this.#isReviewDue = false
      this.#review()
    })
  }

  #review(): void {
    // A node that stops loses its own view of the catalog, which says nothing about the queues.
    if (this.#isStopped) return
    for (const key of this.#outdated) {
      const routed = this.#routed.get(key)
      if (routed !== undefined) this.#reviewOne(key, routed)
    }
    this.#outdated.clear()
    if (this.#changes.size === 0) return
    const reports = [...this.#changes.values()]
    this.#changes.clear()
    this.#deps.changed(reports)
  }

  #reviewOne(key: string, routed: Routed): void {
    const { clock } = this.#deps.env
    const { report } = routed
    const reached = this.#reached(routed)
    routed.goneMs = reached === undefined ? (routed.goneMs ?? clock.monotonic()) : undefined
    const now = reached ?? this.#unreached(report, clock.monotonic() - (routed.goneMs ?? 0))
    const isNews = !hasSamePatterns(report, now) || (reached && report.served.length === 0)
    this.#set(key, { ...now, as_of: isNews ? Math.max(clock.wall(), report.as_of) : report.as_of })
  }

  /** Returns the routes of a queue that this node can reach, or else undefined. */
  #reached({ ofHubs, report }: Routed): RouteReport | undefined {
    const ofHub = [...ofHubs.values()].at(-1)
    if (ofHub !== undefined) return ofHub
    const entries = this.#reachableEntries(report)
    if (entries.length === 0) return undefined
    const now = this.#reportOf(entries)
    if (now.shared_id === null || now.shared_id !== report.shared_id) return now
    // A replica that has withdrawn the queue stays a holder, because it is either drained or a
    // witness of the deletion.
    const staying = report.holders.filter((node) => this.#isReachable(node))
    return { ...now, holders: [...new Set([...now.holders, ...staying])] }
  }

  /** Decides what has become of the routes of a queue that no reachable node announces. */
  #unreached(report: RouteReport, goneForMs: number): RouteReport {
    const { catalog, nodeProblem } = this.#deps.fabric
    const { holders, is_stored: isDurable, patterns, shared_id: sharedId } = report
    const ended = { ...report, patterns: [], served: [] }
    const running = holders.filter((node) => this.#isReachable(node))
    if (sharedId !== null) {
      // A drained replica no longer announces the queue, but it still fills it.
      const isInService = catalog
        .functionsNamed(REPORT_FUNCTION)
        .some(({ node_id, tags }) => running.includes(node_id) && !tags.includes(DRAINED_LABEL))
      const served = running.length === 0 ? [] : [{ nodes: running, patterns }]
      return isInService ? ended : { ...report, served }
    }
    const hasLeft = (node: string) => LEFT.includes(nodeProblem(node)?.code ?? '')
    const isLost = !isDurable && (goneForMs > IN_MEMORY_MS || holders.every(hasLeft))
    return isLost || running.length === holders.length ? ended : { ...report, served: [] }
  }

  #reachableEntries({ cluster, queue }: RouteReport): QueueEntry[] {
    const entries = this.#deps.fabric.catalog.queues(queue, cluster)
    return entries.filter(({ node_id }) => this.#isReachable(node_id))
  }

  /** @param entries The entries of one name in one cluster. There is at least one. */
  #reportOf(entries: readonly QueueEntry[]): RouteReport {
    const routed = entries.filter((entry) => this.#patternsOf(entry).length > 0)
    const patternsOf = (some: readonly QueueEntry[]) =>
      [...new Set(some.flatMap((entry) => this.#patternsOf(entry)))].sort()
    const { cluster_id, metadata, queue_name } = routed[0] ?? (entries[0] as QueueEntry)
    const sharedId = typeof metadata.shared_id === 'string' ? metadata.shared_id : null
    return {
      cluster: cluster_id,
      queue: queue_name,
      patterns: patternsOf(routed),
      as_of: 0,
      holders: routed.map(({ node_id }) => node_id),
      shared_id: sharedId,
      is_stored: sharedId !== null || routed.some(isStored),
      is_behind_hub: false,
      served: Array.from(Map.groupBy(routed, queueOf).values(), (same) => ({
        nodes: same.map(({ node_id }) => node_id),
        patterns: patternsOf(same),
      })),
    }
  }

  /** At equal times, the order of the patterns decides, so that an end wins. */
  #knowsBetter(report: RouteReport): boolean {
    const key = keyOf(report.cluster, report.queue)
    const own = this.#routed.get(key)?.report ?? this.#ended.get(key)
    if (own === undefined) return false
    if (own.as_of !== report.as_of) return own.as_of > report.as_of
    return routesText(own.patterns) <= routesText(report.patterns)
  }

  #set(key: string, given: RouteReport): void {
    const routed = this.#routed.get(key)
    const before = routed?.report ?? this.#ended.get(key)
    const report = { ...given, as_of: Math.max(given.as_of, before?.as_of ?? 0) }
    const isSame = before !== undefined && hasSamePatterns(before, report)
    const isChanged = !isSame || JSON.stringify(before.served) !== JSON.stringify(report.served)
    if (isChanged || this.#changes.has(key)) this.#changes.set(key, report)
    if (routed !== undefined && isSame) {
      routed.report = report
      return
    }
    for (const route of routed?.routes ?? []) this.#trie.remove(route.pattern, route)
    this.#ended.delete(key)
    if (report.patterns.length === 0) {
      this.#routed.delete(key)
      this.#ended.set(key, report)
      const listed = this.#deps.fabric.catalog.queues(report.queue, report.cluster)
      if (listed.some((entry) => this.#patternsOf(entry).length > 0)) this.#dormant.set(key, report)
      const [oldest = ''] = this.#ended.keys()
      if (this.#ended.size > ENDED_MAX) this.#ended.delete(oldest)
      return
    }
    const routes = report.patterns.filter(isPattern).map((pattern) => ({ key, pattern }))
    for (const route of routes) this.#trie.add(route.pattern, route)
    this.#routed.set(key, { ofHubs: new Map(), goneMs: undefined, ...routed, report, routes })
  }

  #isReachable(node: string): boolean {
    const { fabric } = this.#deps
    if (node === fabric.nodeId) return true
    return fabric.catalog.node(node) !== undefined && fabric.nodeProblem(node) === undefined
  }

  #patternsOf(entry: QueueEntry): readonly string[] {
    const { routes } = entry.metadata
    if (typeof routes !== 'string') return []
    return this.#patterns.getOrInsertComputed(entry, () =>
      routes.split(' ').map(unescaped).filter(isPattern),
    )
  }
}

/** Returns the member `routes` of a queue's metadata. */
export function routesText(patterns: readonly string[]): string {
  return patterns.map((pattern) => pattern.replaceAll('%', '%25').replaceAll(' ', '%20')).join(' ')
}

function unescaped(pattern: string): string {
  return pattern.replaceAll('%20', ' ').replaceAll('%25', '%')
}

function isPattern(pattern: string): boolean {
  return validatePattern(pattern).ok
}

function hasSamePatterns(a: RouteReport, b: RouteReport): boolean {
  return routesText(a.patterns) === routesText(b.patterns)
}

function keyOf(cluster: string, queue: string): string {
  return JSON.stringify([cluster, queue])
}
