/**
 * Publishes this node's catalog changes to its local subscribers. Each change is published once in
 * full, and again in parts on the topics of the namespaces that it affects. Nothing is published to
 * a topic without subscribers, or for a change that only renews a TTL.
 *
 * When a change affects several namespaces, each one gets only its own part. Publishing the whole
 * change to each would grow quadratically, reaching gigabytes when a node with a thousand
 * namespaces joins.
 *
 * Subscriptions to discovery's own topics are omitted. Otherwise subscribing to the stream would
 * itself be a change, and every subscriber would see all the other subscriptions to it.
 */

import { literalPrefix } from '../../../cluster/authorization/index.ts'
import {
  CATALOG_KINDS,
  type Catalog,
  type CatalogChange,
  type DeltaDraft,
  deltaSize,
  draftDelta,
  REMOVALS_OF,
} from '../../../cluster/fabric/index.ts'
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { Exchange } from '../../../core/pubsub/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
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
} from '../../../core/wire/index.ts'

export interface DeltaStreamHost {
  readonly env: Pick<Env, 'clock' | 'random'>
  readonly settings: Pick<Settings, 'clusterId' | 'name'>
  nodeId(): string
  /** The local topic exchange. Only this node's subscribers receive the stream. */
  readonly exchange: Pick<Exchange, 'isWanted' | 'publish'>
}

/**
 * Starts publishing catalog changes.
 * @returns A function that stops the stream.
 */
export function startDeltaStream(
  { env, exchange, nodeId, settings }: DeltaStreamHost,
  catalog: Pick<Catalog, 'observe' | 'list'>,
): Cancel {
  const { clusterId, name: publisher } = settings
  /**
   * The ids of the omitted subscriptions, which are needed because a removal carries only an id.
   * The size of the catalog bounds this set.
   */
  const unspoken = new Set(catalog.list('topics').filter(isOwnTopic).map(idOf))

  function shown(delta: CatalogDelta): CatalogDelta {
    const { topic_removals: removals, topics } = delta
    if (topics.length === 0 && removals.length === 0) return delta
    // Process removals before additions, because a subscription that changes its patterns is
    // removed and added in the same delta.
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

/** Returns the sorted namespaces that a delta affects, or its cluster id if it affects none. */
function namespacesIn(delta: CatalogDelta): readonly string[] {
  const found = new Set<string>()
  splitByNamespace(delta, (namespace) => {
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
  splitByNamespace(delta, (namespace) => parts.get(namespace))
  return parts
}

/**
 * Distributes a delta's entries among its per-namespace parts. Nodes and caches belong to no
 * namespace.
 * @param partOf Returns the part for a namespace, or undefined if that namespace is not needed.
 */
function splitByNamespace(
  delta: CatalogDelta,
  partOf: (namespace: string) => DeltaDraft | undefined,
): void {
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
