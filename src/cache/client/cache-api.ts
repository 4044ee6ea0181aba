/**
 * The client API of the fabric's cache, which keeps values close to the code that uses them:
 *
 *     await client.cache.put('session:42', { user: 'Ada' }, { ttlSeconds: 3600 })
 *     const session = await client.cache.get<Session>('session:42')
 */

import type { RawJson } from '../../core/wire/browser.ts'
import type { CacheKeyParts } from '../wire/browser.ts'

/**
 * The key of a cache entry: `namespace:identifier`, `namespace:identifier:v2` with a version, or an
 * object with those parts.
 */
export type CacheKey = string | (Omit<CacheKeyParts, 'version'> & { readonly version?: string })

export interface CacheOptions {
  /**
   * Which nodes take part in the operation:
   *
   * - `eventual` (default) uses the connected node first, then other nodes.
   * - `weak` uses only the connected node.
   * - `strong` uses the node that owns the key, which returns the latest value or none.
   *
   * `putIfAbsent`, `replace`, `extend` and structures such as counters always run on one node for
   * each key, unless this option is `weak`.
   */
  readonly consistency?: 'eventual' | 'weak' | 'strong' | undefined
  /** The maximum age of a copy from another node. Defaults to 300 seconds. */
  readonly maxStalenessSeconds?: number | undefined
  /** How long to wait for the answer. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export interface CachePutOptions extends CacheOptions {
  /** How long the entry lives. By default it does not expire. */
  readonly ttlSeconds?: number | undefined
  readonly tags?: readonly string[] | undefined
  /**
   * The keys of the entries that this value was computed from. The entry is removed when one of
   * them is invalidated.
   */
  readonly dependsOn?: readonly CacheKey[] | undefined
  /** How long the value took to compute. Entries that cost more are evicted later. */
  readonly costMs?: number | undefined
  /** The number of additional nodes that store a copy. Defaults to 2. */
  readonly replicas?: number | undefined
}

/**
 * The cache methods of a client. They reject with `OperationRefusedError` if the cache refuses the
 * operation, with `CommandNotFoundError` if the node has no cache, and otherwise with the same
 * errors as `call`.
 */
export interface ClientCache {
  /** Resolves with the cached value, or with undefined if there is no such entry. */
  get<T = unknown>(key: CacheKey, options?: CacheOptions): Promise<T | undefined>
  put(key: CacheKey, value: unknown, options?: CachePutOptions): Promise<void>
  /** Stores the value only if the key has none yet. Resolves with true if it was stored. */
  putIfAbsent(key: CacheKey, value: unknown, options?: CachePutOptions): Promise<boolean>
  /**
   * Stores the value only if the current value equals `expected` (compare and swap). A missing
   * entry equals null, and null as the new value deletes the entry. Resolves with true if the value
   * was stored.
   */
  replace(
    key: CacheKey,
    expected: unknown,
    value: unknown,
    options?: CachePutOptions,
  ): Promise<boolean>
  /**
   * Sets an entry to expire `ttlSeconds` from now. Resolves with false if there is no such entry.
   */
  extend(key: CacheKey, ttlSeconds: number, options?: CacheOptions): Promise<boolean>
  /** Deletes an entry. Resolves with true if it existed. */
  delete(key: CacheKey, options?: CacheOptions): Promise<boolean>
  /**
   * Removes the entries that match a pattern: `prefix*`, `*suffix`, `tag=NAME`, a key or a
   * namespace. Resolves with the number of matching entries that the connected node had.
   */
  invalidate(pattern: string, options?: CacheOptions): Promise<number>
  /**
   * Lists the keys of a namespace that the connected node has in memory.
   * @param pattern Filters the keys by identifier, with `*` as a wildcard.
   */
  keys(namespace: string, pattern?: string): Promise<string[]>
  counter(key: CacheKey, options?: CacheOptions): CachedCounter
  setOf<T = string>(key: CacheKey, options?: CacheOptions): CachedSet<T>
  listOf<T = unknown>(key: CacheKey, options?: CacheOptions): CachedList<T>
  mapOf<T = unknown>(key: CacheKey, options?: CacheOptions): CachedMap<T>
  sortedSetOf<T = string>(key: CacheKey, options?: CacheOptions): CachedSortedSet<T>
  queueOf<T = unknown>(key: CacheKey, options?: CacheOptions): CachedQueue<T>
  /**
   * Sends any operation of the cache protocol. Resolves with undefined if there is no such entry.
   * @param members Additional members of the request frame.
   */
  request(
    operation: string,
    members?: { readonly key?: CacheKey; readonly [member: string]: unknown },
  ): Promise<CacheAnswer | undefined>
}

/** The parts of a cache response, as unparsed JSON text. */
export interface CacheAnswer {
  readonly value: RawJson
  /** The whole entry: the value and its metadata. */
  readonly entry: RawJson
}

/** A counter in the cache. A counter that does not exist reads as 0. */
export interface CachedCounter {
  /** Adds `by` (default 1) to the counter, and resolves with the new value. */
  add(by?: number): Promise<number>
  get(): Promise<number>
  set(value: number): Promise<number>
}

export interface Sized {
  size(): Promise<number>
  clear(): Promise<unknown>
}

export interface CachedSet<T> extends Sized {
  add(...members: readonly T[]): Promise<unknown>
  /** Removes members. Resolves with true if at least one of them was in the set. */
  delete(...members: readonly T[]): Promise<boolean>
  /** Resolves with true if all the given members are in the set. */
  has(...members: readonly T[]): Promise<boolean>
  values(): Promise<T[]>
}

export interface CachedList<T> extends Sized {
  /** Appends elements, and resolves with the index of the last one. */
  push(...elements: readonly T[]): Promise<number>
  unshift(...elements: readonly T[]): Promise<unknown>
  pop(): Promise<T | undefined>
  shift(): Promise<T | undefined>
  at(index: number): Promise<T | undefined>
  slice(start?: number, end?: number): Promise<T[]>
}

export interface CachedMap<T> extends Sized {
  get(field: string): Promise<T | undefined>
  set(field: string, value: T): Promise<unknown>
  /** Removes a field, and resolves with the value that it had. */
  delete(field: string): Promise<T | undefined>
  /** Adds `by` (default 1) to a numeric field, and resolves with the new value. */
  add(field: string, by?: number): Promise<number>
  entries(): Promise<[field: string, value: T][]>
}

export interface CachedSortedSet<T> extends Sized {
  /** Adds a member, or replaces its score if it is already in the set. */
  add(member: T, score: number): Promise<unknown>
  delete(member: T): Promise<boolean>
  score(member: T): Promise<number | undefined>
  /** Resolves with the position of a member. The member with the lowest score has rank 0. */
  rank(member: T): Promise<number | undefined>
  /** Resolves with the `count` members that have the highest scores, highest first. */
  top(count: number): Promise<{ readonly value: T; readonly score: number }[]>
}

/**
 * A first-in, first-out queue in the cache. If messages must not be lost, use `client.send` and
 * `client.consume` instead.
 */
export interface CachedQueue<T> extends Sized {
  push(...elements: readonly T[]): Promise<number>
  /** Removes the oldest element and resolves with it. */
  shift(): Promise<T | undefined>
  peek(): Promise<T | undefined>
}
