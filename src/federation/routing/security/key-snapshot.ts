/**
 * Persists route keys across restarts. Keys from gossip and from providers are saved in a store.
 *
 * Loading a snapshot adds keys but never replaces known ones. Configured keys and this node's own
 * key are not loaded, because the configuration has their current values. Clusters whose keys have
 * all expired are saved without keys.
 */
import { isObject } from '../../../core/base/index.ts'
import {
  canonicalFloat,
  canonicalJson,
  RawJson,
  type RouteKey,
  routeKey,
} from '../../../core/wire/index.ts'
import type { KeyRegistry, KeySource } from './key-registry.ts'
import type { KeySnapshotStore } from './ports.ts'

/** The key under which the snapshot is stored. */
const ROUTE_KEYS_SNAPSHOT_KEY = 'fabric.route_keys.snapshot'

/**
 * Removes expired keys and saves the rest. Resolves with the number of keys saved, and rejects with
 * the store's error if saving fails.
 * @param now The current time in Unix seconds.
 */
export async function saveRouteKeys(
  registry: KeyRegistry,
  store: KeySnapshotStore,
  now: number,
): Promise<number> {
  registry.purge()
  const { active_keys: count } = registry.snapshot()
  await store.save(ROUTE_KEYS_SNAPSHOT_KEY, routeKeySnapshot(registry, now))
  return count
}

/**
 * Encodes the registry as canonical JSON, with sorted property names.
 * @param now The current time in Unix seconds.
 */
function routeKeySnapshot(registry: KeyRegistry, now: number): string {
  const clusters = registry.clusterIds().map((clusterId) => {
    const keys = registry.explain(clusterId).keys.filter(({ active }) => active)
    return [
      clusterId,
      {
        primary_key_id: keys.find(({ primary }) => primary)?.key_id ?? null,
        keys: keys.map(({ key_id, public_key, added_at, expires_at, source }) => ({
          key_id,
          public_key,
          added_at: exact(added_at),
          expires_at: expires_at === null ? null : exact(expires_at),
          source,
        })),
      },
    ] as const
  })
  return canonicalJson({ generated_at: exact(now), clusters: Object.fromEntries(clusters) })
}

function exact(seconds: number): RawJson {
  return new RawJson(canonicalFloat(seconds))
}

/**
 * Adds the saved keys to the registry. Resolves with the number of new keys, which is 0 if nothing
 * was saved.
 *
 * Rejects with a SyntaxError or TypeError if the snapshot cannot be parsed, and with the store's
 * error if loading fails. No key is added in those cases.
 *
 * @param hasProvider Whether a key provider is still configured. If not, the provider's saved keys
 *   are skipped.
 * @param now The current time in Unix seconds.
 */
export async function restoreRouteKeys(
  registry: KeyRegistry,
  store: KeySnapshotStore,
  { hasProvider, now }: { readonly hasProvider: boolean; readonly now: number },
): Promise<number> {
  const text = await store.load(ROUTE_KEYS_SNAPSHOT_KEY)
  if (text === undefined) return 0
  const document: unknown = JSON.parse(text)
  if (!isObject(document) || !isObject(document.clusters))
    throw new TypeError('the snapshot of route keys has no clusters')
  let restored = 0
  for (const [clusterId, saved] of Object.entries(document.clusters)) {
    if (!isObject(saved)) continue
    restored += restoreCluster(registry, clusterId, saved, hasProvider, now)
  }
  return restored
}

/** Restores the saved keys of one cluster, and returns how many were new. */
function restoreCluster(
  registry: KeyRegistry,
  clusterId: string,
  saved: Readonly<Record<string, unknown>>,
  hasProvider: boolean,
  now: number,
): number {
  const savedKeys = Array.isArray(saved.keys) ? saved.keys : []
  if (savedKeys.length === 0) registry.noteLapsed(clusterId, 'gossip')
  const { keys: present } = registry.explain(clusterId)
  const hadPrimary = present.some(({ primary }) => primary)
  let restored = 0
  for (const raw of savedKeys) {
    const key = read(raw, now)
    const source = sourceOf(raw)
    if (key === undefined || source === undefined || (source === 'provider' && !hasProvider))
      continue
    if (present.some(({ key_id }) => key_id === key.key_id)) continue
    const isPrimary = key.key_id === saved.primary_key_id && !hadPrimary
    if (restoreKey(registry, clusterId, key, source, isPrimary, now)) restored++
  }
  return restored
}

/** Restores one key. Returns false if it has expired or the registry refuses it. */
function restoreKey(
  registry: KeyRegistry,
  clusterId: string,
  key: RouteKey,
  source: KeySource,
  isPrimary: boolean,
  now: number,
): boolean {
  if (key.expires_at === null || now < key.expires_at)
    return registry.as(source).register(clusterId, key, isPrimary) === 'registered'
  registry.noteLapsed(clusterId, source)
  return false
}

/**
 * Returns the source under which a saved key is restored, or undefined for a key that comes from
 * the configuration and is not restored.
 */
function sourceOf(raw: unknown): KeySource | undefined {
  const source = isObject(raw) ? raw.source : undefined
  if (source === 'configured' || source === 'own') return undefined
  return source === 'provider' ? 'provider' : 'gossip'
}

function read(raw: unknown, now: number) {
  try {
    return routeKey.read(raw, { text: '', now, dropped: [] }, 0)
  } catch {
    return undefined
  }
}
