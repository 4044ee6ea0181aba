/**
 * The catalog's queries. Results contain only entries that are visible and have not expired,
 * although an expired entry may stay in storage until the next pruning.
 */
import { parseVersion, satisfies, type Version } from '../../../core/base/index.ts'
import type {
  CacheProfileEntry,
  CacheRole,
  CacheRoleEntry,
  CatalogSnapshot,
  FunctionEntry,
  NodeEntry,
  QueueEntry,
  ServiceEntry,
  TopicEntry,
} from '../../../core/wire/index.ts'
import type { FunctionQuery, NodeQuery, ServiceQuery } from './catalog-api.ts'
import type { EntryStore } from './entry-store.ts'
import {
  type AnyEntry,
  CATALOG_KINDS,
  type CatalogEntry,
  type CatalogKind,
  type EntryOfKind,
} from './kinds.ts'
import type { OwnerRecord } from './owner-record.ts'

export function createCatalogQueries(store: EntryStore) {
  const { env, index, owners } = store
  return {
    findFunctions: (query: FunctionQuery): FunctionEntry[] => findFunctions(store, query),
    functionsNamed: (name: string): FunctionEntry[] =>
      live(store, index.functions.all(name), isAny),
    functionNames: () => index.functions.names,
    functionConflict: (name: string, functionId: string) => index.conflict(name, functionId),
    matchTopics(topic: string): TopicEntry[] {
      const now = env.clock.wall()
      return index.matchTopics(topic).filter((entry) => store.isLive(entry, now))
    },
    topic(subscriptionId: string): TopicEntry | undefined {
      const entry = index.topic(subscriptionId)
      return entry !== undefined && store.isLive(entry, env.clock.wall()) ? entry : undefined
    },
    queues: (name: string, clusterId?: string): QueueEntry[] =>
      live(store, index.queues.all(name), isOfCluster(clusterId)),
    services: (query: ServiceQuery = {}): ServiceEntry[] => findServices(store, query),
    cacheRoles: (role: CacheRole, clusterId?: string): CacheRoleEntry[] =>
      live(store, index.caches.all(role), isOfCluster(clusterId)),
    cacheProfiles(query: Pick<NodeQuery, 'clusterId' | 'nodeId'> = {}): CacheProfileEntry[] {
      const { clusterId: cluster, nodeId } = query
      const isWanted = (entry: CacheProfileEntry): boolean =>
        nodeId === undefined || entry.node_id === nodeId
      return cluster === undefined
        ? list(store, 'cache_profiles').filter(isWanted)
        : live(store, index.cache_profiles.all(cluster), isWanted)
    },
    nodes: (query: NodeQuery = {}): NodeEntry[] => findNodes(store, query),
    node: (nodeId: string): NodeEntry | undefined => findNodes(store, { nodeId })[0],
    offersFunctions(nodeId: string): boolean {
      const record = owners.get(nodeId)
      if (record === undefined) return false
      const now = env.clock.wall()
      for (let at = 0; at < record.size; at++)
        if (record.kindAt(at) === 'functions' && isShown(store, record, at, now)) return true
      return false
    },
    entriesOf(nodeId: string): AnyEntry[] {
      const found: AnyEntry[] = []
      const record = owners.get(nodeId)
      if (record !== undefined)
        visitLive(store, record, env.clock.wall(), (entry) => found.push(entry))
      return found
    },
    list: <K extends CatalogKind>(kind: K): EntryOfKind[K][] => list(store, kind),
    each: (visit: (entry: AnyEntry) => void, isWanted?: (nodeId: string) => boolean) =>
      each(store, visit, isWanted),
    announced: <E extends CatalogEntry>(entry: E) => announced(store, entry),
    snapshotDocument: (now: number) => snapshotDocument(store, now),
  }
}

// Lookups by name

function live<E extends CatalogEntry>(
  store: EntryStore,
  entries: Iterable<E>,
  isWanted: (entry: E) => boolean,
): E[] {
  const now = store.env.clock.wall()
  const found: E[] = []
  for (const entry of entries) if (isWanted(entry) && store.isLive(entry, now)) found.push(entry)
  return found
}

function findFunctions(store: EntryStore, query: FunctionQuery): FunctionEntry[] {
  const { functionId, constraint, resources, clusterId: cluster, nodeId } = query
  const { index } = store
  const name = query.name ?? (functionId === undefined ? undefined : index.nameOf(functionId))
  const isWanted = (entry: FunctionEntry): boolean =>
    (functionId === undefined || entry.identity.function_id === functionId) &&
    (cluster === undefined || entry.cluster_id === cluster) &&
    (nodeId === undefined || entry.node_id === nodeId) &&
    (constraint === undefined ||
      constraint === null ||
      satisfies(versionOf(entry.identity.version), constraint)) &&
    (resources === undefined || isSubset(resources, entry.resources))
  if (name !== undefined) return live(store, index.functions.all(name), isWanted)
  return functionId === undefined ? list(store, 'functions').filter(isWanted) : []
}

function findServices(store: EntryStore, query: ServiceQuery): ServiceEntry[] {
  const { namespace, name, protocol, port, clusterId: cluster, nodeId } = query
  const isWanted = (entry: ServiceEntry): boolean =>
    (namespace === undefined || entry.namespace === namespace) &&
    (protocol === undefined || entry.protocol === protocol) &&
    (port === undefined || entry.port === port) &&
    (cluster === undefined || entry.cluster_id === cluster) &&
    (nodeId === undefined || entry.node_id === nodeId)
  return name === undefined
    ? list(store, 'services').filter(isWanted)
    : live(store, store.index.services.all(name), isWanted)
}

function findNodes(store: EntryStore, query: NodeQuery): NodeEntry[] {
  const { clusterId: cluster, nodeId, resources, capabilities } = query
  const now = store.env.clock.wall()
  const found: NodeEntry[] = []
  const look = (record: OwnerRecord | undefined): void => {
    const entry = record?.descriptor
    if (
      record !== undefined &&
      entry !== undefined &&
      (cluster === undefined || entry.cluster_id === cluster) &&
      (resources === undefined || isSubset(resources, entry.resources)) &&
      (capabilities === undefined || isSubset(capabilities, entry.capabilities)) &&
      store.isLiveIn(record, entry, now)
    ) {
      found.push(entry)
    }
  }
  if (nodeId !== undefined) look(store.owners.get(nodeId))
  else for (const record of store.owners.values()) look(record)
  return found
}

// Scans over all records

function isShown(store: EntryStore, record: OwnerRecord, at: number, now: number): boolean {
  return !record.isHiddenAt(at) && store.isLiveIn(record, record.entryAt(at), now)
}

function list<K extends CatalogKind>(store: EntryStore, kind: K): EntryOfKind[K][] {
  const now = store.env.clock.wall()
  const found: EntryOfKind[K][] = []
  for (const record of store.owners.values()) {
    for (let at = 0; at < record.size; at++)
      if (record.kindAt(at) === kind && isShown(store, record, at, now))
        found.push(record.entryAt(at) as EntryOfKind[K])
  }
  return found
}

function each(
  store: EntryStore,
  visit: (entry: AnyEntry) => void,
  isWanted?: (nodeId: string) => boolean,
): void {
  const now = store.env.clock.wall()
  for (const record of store.owners.values())
    if (isWanted?.(record.node_id) !== false) visitLive(store, record, now, visit)
}

function visitLive(
  store: EntryStore,
  record: OwnerRecord,
  now: number,
  visit: (entry: AnyEntry) => void,
): void {
  for (let at = 0; at < record.size; at++)
    if (isShown(store, record, at, now))
      visit({ kind: record.kindAt(at), entry: record.entryAt(at) } as AnyEntry)
}

function announced<E extends CatalogEntry>(store: EntryStore, entry: E): E {
  const record = store.owners.get(entry.node_id)
  if (record === undefined || record.epoch === 0) return entry
  const seenAt = store.env.clock.wall() - store.ageMs(record) / 1000
  return seenAt > entry.advertised_at ? { ...entry, advertised_at: seenAt } : entry
}

function snapshotDocument(store: EntryStore, now: number): CatalogSnapshot {
  const tables = Object.fromEntries(
    CATALOG_KINDS.map((kind) => [kind, [] as CatalogEntry[]]),
  ) as Record<CatalogKind, CatalogEntry[]>
  each(store, ({ kind, entry }) => tables[kind].push(announced(store, entry)))
  return { generated_at: now, ...tables } as unknown as CatalogSnapshot
}

const isAny = (): boolean => true

function isOfCluster(clusterId: string | undefined): (entry: CatalogEntry) => boolean {
  return ({ cluster_id }) => clusterId === undefined || cluster_id === clusterId
}

function isSubset(wanted: readonly string[], offered: readonly string[]): boolean {
  for (const item of wanted) if (!offered.includes(item)) return false
  return true
}

/**
 * The size limit of the cache of parsed versions. Caching pays off because there are few distinct
 * versions and every call compares some of them.
 */
const VERSIONS_CACHED_MAX = 4096
const versions = new Map<string, Version>()

function versionOf(text: string): Version {
  const known = versions.get(text)
  if (known !== undefined) return known
  const version = parseVersion(text)
  if (versions.size >= VERSIONS_CACHED_MAX) versions.clear()
  versions.set(text, version)
  return version
}
