/**
 * The stream of changes of this node's catalog, for subscribers of this node: each change as one
 * message, and again in parts under the namespaces it concerns. Nothing is published to a topic
 * without subscribers, nor for a change that only renews a lifetime.
 *
 * Of a change that concerns several namespaces, each gets its own part: the whole under each of
 * them would be as large as its square, some gigabytes when a node with a thousand namespaces
 * joins.
 *
 * Subscriptions to discovery's own topics are left out: following the stream would be a change, and
 * every stream would show everybody else's following it.
 */

import { literalPrefix } from '../../../authorization/index.ts'
import type { Cancel, Env } from '../../../base/index.ts'
import {
  CATALOG_KINDS,
  type Catalog,
  type CatalogChange,
  type DeltaDraft,
  deltaSize,
  draftDelta,
  REMOVALS_OF,
} from '../../../fabric/index.ts'
import type { Exchange } from '../../../pubsub/index.ts'
import type { Settings } from '../../../settings/index.ts'
import {
  type CatalogDelta,
  catalogDeltaMessage,
  compareCodePoints,
  DISCOVERY_PREFIX,
  deltaTopic,
  encodeMessage,
  namespaceOf,
  RawJson,
  type TopicEntry,
} from '../../../wire/index.ts'

export interface DeltaStreamHost {
  readonly env: Pick<Env, 'clock' | 'random'>
  readonly settings: Pick<Settings, 'clusterId' | 'name'>
  nodeId(): string
  /** Only subscribers of this node get the stream. */
  readonly exchange: Pick<Exchange, 'isWanted' | 'publish'>
}

/** @returns ends it */
export function startDeltaStream(
  { env, exchange, nodeId, settings }: DeltaStreamHost,
  catalog: Pick<Catalog, 'observe' | 'list'>,
): Cancel {
  const { clusterId, name: publisher } = settings
  /**
   * Subscriptions that are left out: their removal names nothing but the id. As many as the catalog
   * has.
   */
  const unspoken = new Set(catalog.list('topics').filter(isOwnTopic).map(idOf))

  function shown(delta: CatalogDelta): CatalogDelta {
    const { topic_removals: removals, topics } = delta
    if (topics.length === 0 && removals.length === 0) return delta
    // Before the additions: a subscription that changes its patterns is removed and added at once.
    const removed = removals.filter((id) => !unspoken.delete(id))
    const added: TopicEntry[] = []
    for (const entry of topics) {
      if (isOwnTopic(entry)) unspoken.add(idOf(entry))
      else {
        unspoken.delete(idOf(entry))
        added.push(entry)
      }
    }
    return { ...delta, topics: added, topic_removals: removed }
  }

  return catalog.observe((change: CatalogChange) => {
    const delta = shown(change.delta)
    if (!change.isNoticeable || deltaSize(delta) === 0) return
    const namespaces = namespacesIn(delta)
    if (exchange.isWanted(deltaTopic())) publish(deltaTopic(), delta, namespaces, delta.update_id)
    const wanted = namespaces.filter((namespace) => exchange.isWanted(deltaTopic(namespace)))
    if (wanted.length === 0) return
    const parts = namespaces.length === 1 ? undefined : partsOf(delta, wanted)
    for (const namespace of wanted) {
      const part = parts?.get(namespace)?.finish(delta) ?? delta
      publish(deltaTopic(namespace), part, [namespace], env.random.ulid())
    }
  })

  function publish(
    topic: string,
    delta: CatalogDelta,
    namespaces: readonly string[],
    messageId: string,
  ): void {
    const now = env.clock.wall()
    const source = { source_node: nodeId(), source_cluster: clusterId, published_at: now }
    const payload = new RawJson(
      catalogDeltaMessage.write({ delta, counts: countsIn(delta), namespaces, ...source }),
    )
    const headers = { event: 'discovery.catalog_delta', cluster_id: clusterId }
    const fields = { topic, timestamp: now, messageId, publisher }
    exchange.publish({ ...fields, text: encodeMessage({ ...fields, payload, headers }) })
  }
}

function isOwnTopic({ patterns }: TopicEntry): boolean {
  return patterns.length > 0 && patterns.every((pattern) => pattern.startsWith(DISCOVERY_PREFIX))
}

function idOf({ subscription_id }: TopicEntry): string {
  return subscription_id
}

/** In order; the cluster when a delta concerns no namespace. */
function namespacesIn(delta: CatalogDelta): readonly string[] {
  const found = new Set<string>()
  share(delta, (namespace) => {
    found.add(namespace)
    return undefined
  })
  return found.size === 0 ? [delta.cluster_id] : [...found].sort(compareCodePoints)
}

function partsOf(
  delta: CatalogDelta,
  namespaces: readonly string[],
): ReadonlyMap<string, DeltaDraft> {
  const parts = new Map(namespaces.map((namespace) => [namespace, draftDelta()]))
  share(delta, (namespace) => parts.get(namespace))
  return parts
}

/**
 * Puts what a delta has into the parts of its namespaces. Nodes and caches belong to none.
 * @param partOf undefined: not asked for
 */
function share(delta: CatalogDelta, partOf: (namespace: string) => DeltaDraft | undefined): void {
  const of = (namespace: string) => (namespace === '' ? undefined : partOf(namespace))
  const named = (name: string) => of(namespaceOf(name) || name)
  for (const entry of delta.functions) named(entry.identity.name)?.add('functions', entry)
  for (const key of delta.function_removals) named(key.identity.name)?.remove('functions', key)
  for (const entry of delta.queues) named(entry.queue_name)?.add('queues', entry)
  for (const key of delta.queue_removals) named(key.queue_name)?.remove('queues', key)
  for (const entry of delta.services) of(entry.namespace || entry.name)?.add('services', entry)
  for (const key of delta.service_removals) of(key.namespace || key.name)?.remove('services', key)
  for (const entry of delta.topics)
    for (const prefix of new Set(entry.patterns.map(literalPrefix)))
      of(prefix)?.add('topics', entry)
}

function countsIn(delta: CatalogDelta): Readonly<Record<string, number>> {
  return Object.fromEntries(
    CATALOG_KINDS.flatMap((kind) => [
      [`${kind}_added`, delta[kind].length],
      [`${kind}_removed`, delta[REMOVALS_OF[kind]].length],
    ]),
  )
}
