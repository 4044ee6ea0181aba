/**
 * Finds the queues of the fabric that a topic is routed to, by the patterns that each announces.
 * The subscription of a route ends with its node, but the route does not, so this also finds the
 * queues of this cluster whose nodes are down.
 */
import type { FabricHost } from '../../../cluster/contract/index.ts'
import { type Cancel, TopicTrie, validatePattern } from '../../../core/base/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'
import { queueOf } from './listing.ts'
import type { UnavailableQueues } from './unavailable-queues.ts'

export interface RoutedQueue {
  readonly name: string
  /** The reachable nodes that fill the queue from the topic. In PostgreSQL, every replica does. */
  readonly nodes: readonly string[]
}

interface Route {
  readonly queue: string
  readonly pattern: string
}

type Fabric = Pick<FabricHost, 'allowsCluster' | 'catalog' | 'nodeId' | 'nodeProblem'>

const NONE: readonly RoutedQueue[] = []

export class AnnouncedRoutes {
  readonly #clusterId: string
  readonly #fabric: Fabric
  readonly #absent: Pick<UnavailableQueues, 'of'>
  /** The routes by queue name and pattern. One that has ended stays until it is next looked at. */
  readonly #routes = new Map<string, Map<string, Route>>()
  readonly #trie = new TopicTrie<Route>()
  readonly #patterns = new WeakMap<QueueEntry, readonly string[]>()
  readonly stop: Cancel

  constructor(clusterId: string, fabric: Fabric, absent: Pick<UnavailableQueues, 'of'>) {
    this.#clusterId = clusterId
    this.#fabric = fabric
    this.#absent = absent
    for (const entry of fabric.catalog.list('queues')) this.note(entry)
    this.stop = fabric.catalog.observe(({ delta }) => {
      for (const entry of delta.queues) this.note(entry)
      for (const { queue_name: name } of delta.queue_removals)
        for (const route of this.#routes.get(name)?.values() ?? []) this.#entriesWith(route)
    })
  }

  note(entry: QueueEntry): void {
    const { queue_name: queue } = entry
    for (const pattern of this.#patternsOf(entry)) {
      const routes = this.#routes.getOrInsertComputed(queue, () => new Map())
      if (routes.has(pattern)) continue
      const route = { queue, pattern }
      routes.set(pattern, route)
      this.#trie.add(pattern, route)
    }
  }

  queuesOf(topic: string): readonly RoutedQueue[] {
    const routes = this.#routes.size === 0 ? undefined : this.#trie.match(topic)
    if (routes === undefined || routes.length === 0) return NONE
    const entries = new Set(routes.flatMap((route) => this.#entriesWith(route)))
    return Array.from(Map.groupBy(entries, queueOf).values(), (same) => ({
      name: (same[0] as QueueEntry).queue_name,
      nodes: same.filter((entry) => this.#isReachable(entry)).map(({ node_id }) => node_id),
    })).filter(({ name, nodes }) => nodes.length > 0 || !this.#isReplaced(name, entries))
  }

  /** Returns the entries that have a route, and forgets the route if there is none. */
  #entriesWith(route: Route): QueueEntry[] {
    const { pattern, queue } = route
    const { allowsCluster, catalog } = this.#fabric
    const away = this.#absent.of(queue).map(({ entry }) => entry)
    const entries = [...catalog.queues(queue), ...away].filter((entry) =>
      this.#patternsOf(entry).includes(pattern),
    )
    if (entries.length === 0) this.#forget(route)
    return entries.filter(({ cluster_id: id }) => id === this.#clusterId || allowsCluster(id))
  }

  /** Whether each unreachable queue of this name has a successor in its cluster. */
  #isReplaced(name: string, entries: ReadonlySet<QueueEntry>): boolean {
    const isServed = ({ cluster_id: cluster }: QueueEntry) =>
      this.#fabric.catalog.queues(name, cluster).some((entry) => this.#isReachable(entry))
    return entries.values().every((entry) => entry.queue_name !== name || isServed(entry))
  }

  #isReachable({ node_id: node }: QueueEntry): boolean {
    const fabric = this.#fabric
    if (node === fabric.nodeId) return true
    return fabric.catalog.node(node) !== undefined && fabric.nodeProblem(node) === undefined
  }

  #forget(route: Route): void {
    const routes = this.#routes.get(route.queue)
    routes?.delete(route.pattern)
    if (routes?.size === 0) this.#routes.delete(route.queue)
    this.#trie.remove(route.pattern, route)
  }

  #patternsOf(entry: QueueEntry): readonly string[] {
    const { routes } = entry.metadata
    if (typeof routes !== 'string') return []
    return this.#patterns.getOrInsertComputed(entry, () =>
      routes
        .split(' ')
        .map(unescaped)
        .filter((pattern) => validatePattern(pattern).ok),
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
