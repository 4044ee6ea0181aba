/**
 * Defines the seven kinds of catalog entries, their keys, and the names of their lists in a delta.
 *
 * An entry's key consists of its owner (`cluster_id`, `node_id`) and the fields that distinguish it
 * from the owner's other entries of that kind. Only subscriptions have a global key, which is their
 * id. A removal carries the fields of the key and nothing else.
 */
import {
  type CacheProfileEntry,
  type CacheRoleEntry,
  type CacheRoleRemoval,
  type CatalogDelta,
  catalogRecords,
  type FunctionEntry,
  type FunctionRemoval,
  type NodeEntry,
  type NodeRemoval,
  type QueueEntry,
  type QueueRemoval,
  type ServiceEntry,
  type ServiceRemoval,
  type TopicEntry,
} from '../../../core/wire/index.ts'

export interface EntryOfKind {
  functions: FunctionEntry
  topics: TopicEntry
  queues: QueueEntry
  services: ServiceEntry
  caches: CacheRoleEntry
  cache_profiles: CacheProfileEntry
  nodes: NodeEntry
}

export interface KeyOfKind {
  functions: FunctionRemoval
  /** Subscription id. */
  topics: string
  queues: QueueRemoval
  services: ServiceRemoval
  caches: CacheRoleRemoval
  cache_profiles: NodeRemoval
  nodes: NodeRemoval
}

/** Names of the tables, in the order in which deltas list them. */
export const CATALOG_KINDS = [
  'functions',
  'topics',
  'queues',
  'services',
  'caches',
  'cache_profiles',
  'nodes',
] as const
export type CatalogKind = (typeof CATALOG_KINDS)[number]
export type CatalogEntry = EntryOfKind[CatalogKind]
export type CatalogKey = KeyOfKind[CatalogKind]
/** An entry tagged with its kind. */
export type AnyEntry = {
  [K in CatalogKind]: { readonly kind: K; readonly entry: EntryOfKind[K] }
}[CatalogKind]
export type AnyKey = {
  [K in CatalogKind]: { readonly kind: K; readonly key: KeyOfKind[K] }
}[CatalogKind]

type RemovalList = Extract<keyof CatalogDelta, `${string}_removals`>

/** For each kind, the name of the list in a delta that holds its removals. */
export const REMOVALS_OF: { readonly [K in CatalogKind]: RemovalList } = {
  functions: 'function_removals',
  topics: 'topic_removals',
  queues: 'queue_removals',
  services: 'service_removals',
  caches: 'cache_removals',
  cache_profiles: 'cache_profile_removals',
  nodes: 'node_removals',
}

/**
 * The fields that distinguish entries of the same kind and owner. Subscriptions are omitted,
 * because their key is their id.
 */
const KEY_MEMBERS: { readonly [K in Exclude<CatalogKind, 'topics'>]: readonly string[] } = {
  functions: ['identity', 'resources'],
  queues: ['queue_name'],
  services: ['namespace', 'name', 'protocol', 'port'],
  caches: ['role'],
  cache_profiles: [],
  nodes: [],
}

type Members = Readonly<Record<string, unknown>>

/** The key of an entry, in the form a removal has on the wire. */
export function keyOf<K extends CatalogKind>(kind: K, entry: EntryOfKind[K]): KeyOfKind[K]
export function keyOf(kind: CatalogKind, entry: CatalogEntry): CatalogKey {
  if (kind === 'topics') return (entry as TopicEntry).subscription_id
  const { cluster_id, node_id } = entry
  const key: Record<string, unknown> = { cluster_id, node_id }
  for (const member of KEY_MEMBERS[kind]) key[member] = (entry as unknown as Members)[member]
  return key as unknown as CatalogKey
}

/**
 * Returns a key as a string that is unique among all entries of one node, across all kinds. An
 * entry can be passed in place of its key.
 */
export function keyText(kind: CatalogKind, key: CatalogKey | CatalogEntry): string {
  return JSON.stringify([kind, ...keyParts(kind, key)])
}

function keyParts(kind: CatalogKind, key: CatalogKey | CatalogEntry): readonly unknown[] {
  if (typeof key === 'string') return [key]
  if (kind === 'topics') return [(key as TopicEntry).subscription_id]
  if (kind !== 'functions')
    return [
      key.cluster_id,
      ...KEY_MEMBERS[kind].map((member) => (key as unknown as Members)[member]),
    ]
  const { cluster_id, identity, resources } = key as FunctionRemoval
  return [cluster_id, identity.name, identity.function_id, identity.version, ...resources]
}

/**
 * Returns true if an entry has this key. Both must be of the same kind and node. The result equals
 * a comparison of their `keyText`, without the cost of building the strings.
 */
export function hasKey(
  kind: CatalogKind,
  entry: CatalogEntry,
  key: CatalogKey | CatalogEntry,
): boolean {
  if (kind === 'topics') {
    return (
      (entry as TopicEntry).subscription_id ===
      (typeof key === 'string' ? key : (key as TopicEntry).subscription_id)
    )
  }
  if (typeof key === 'string' || entry.cluster_id !== key.cluster_id) return false
  switch (kind) {
    case 'functions': {
      const a = entry as FunctionEntry
      const b = key as FunctionRemoval
      return (
        a.identity.name === b.identity.name &&
        a.identity.version === b.identity.version &&
        a.identity.function_id === b.identity.function_id &&
        sameTexts(a.resources, b.resources)
      )
    }
    case 'queues':
      return (entry as QueueEntry).queue_name === (key as QueueRemoval).queue_name
    case 'services': {
      const a = entry as ServiceEntry
      const b = key as ServiceRemoval
      return (
        a.name === b.name &&
        a.namespace === b.namespace &&
        a.protocol === b.protocol &&
        a.port === b.port
      )
    }
    case 'caches':
      return (entry as CacheRoleEntry).role === (key as CacheRoleRemoval).role
    default:
      return true
  }
}

export function sameTexts(a: readonly string[], b: readonly string[]): boolean {
  if (a === b) return true
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

const TIMES: ReadonlySet<string> = new Set(['advertised_at', 'ttl_seconds'])

/**
 * Returns true if two entries with the same key have the same content, ignoring their timestamps
 * and TTLs.
 */
export function sameContent<K extends CatalogKind>(
  kind: K,
  a: EntryOfKind[K],
  b: EntryOfKind[K],
): boolean {
  // Most entries are unchanged, and this comparison is much faster than serializing both.
  if (isSame(a, b, TIMES)) return true
  const { write } = catalogRecords[kind] as { write(entry: EntryOfKind[K]): string }
  return write(a) === write({ ...b, advertised_at: a.advertised_at, ttl_seconds: a.ttl_seconds })
}

/**
 * Returns true if two plain data values are deeply equal.
 * @param except The top-level properties whose values may differ.
 */
export function isSame(a: unknown, b: unknown, except?: ReadonlySet<string>): boolean {
  if (a === b) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (Array.isArray(a) !== Array.isArray(b)) return false
  const names = Object.keys(a)
  if (names.length !== Object.keys(b).length) return false
  for (const name of names) {
    if (!(name in b)) return false
    if (except?.has(name) !== true && !isSame((a as Members)[name], (b as Members)[name]))
      return false
  }
  return true
}
