/**
 * The cache of the fabric, beside the code that uses it:
 *
 *     await client.cache.put('session:42', { user: 'Ada' }, { ttlSeconds: 3600 })
 *     const session = await client.cache.get<Session>('session:42')
 */
import type { CacheKeyParts, RawJson } from '../../wire/browser.ts'

/** `namespace:identifier`, with a version `namespace:identifier:v2`, or its parts. */
export type CacheKey = string | (Omit<CacheKeyParts, 'version'> & { readonly version?: string })

export interface CacheOptions {
  /**
   * `eventual` (default): the node that is asked, then others. `weak`: that node only. `strong`:
   * the node that decides about the key, which has the latest value or none.
   *
   * `putIfAbsent`, `replace`, `extend` and structures such as counters are done by one node for
   * each key, unless this is `weak`.
   */
  readonly consistency?: 'eventual' | 'weak' | 'strong' | undefined
  /** How old a copy from another node may be. Default 300. */
  readonly maxStalenessSeconds?: number | undefined
  /** Longest wait for the answer. */
  readonly timeoutMs?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export interface CachePutOptions extends CacheOptions {
  /** Default: the entry does not expire. */
  readonly ttlSeconds?: number | undefined
  readonly tags?: readonly string[] | undefined
  /** Entries it was computed from: it goes when they are invalidated. */
  readonly dependsOn?: readonly CacheKey[] | undefined
  /** What it took to compute the value: what costs more stays longer. */
  readonly costMs?: number | undefined
  /** Further nodes that get a copy. Default 2. */
  readonly replicas?: number | undefined
}

/**
 * Methods reject with `OperationRefusedError` when the cache refuses, with `CommandNotFoundError`
 * when the node has none, and as `call` does.
 */
export interface ClientCache {
  /** Undefined: there is no such entry. */
  get<T = unknown>(key: CacheKey, options?: CacheOptions): Promise<T | undefined>
  put(key: CacheKey, value: unknown, options?: CachePutOptions): Promise<void>
  /** Stores the value if there is none. True: it was stored. */
  putIfAbsent(key: CacheKey, value: unknown, options?: CachePutOptions): Promise<boolean>
  /**
   * Stores the value if the present one equals `expected`. A missing one equals null, and null as
   * new value deletes. True: it was stored.
   */
  replace(
    key: CacheKey,
    expected: unknown,
    value: unknown,
    options?: CachePutOptions,
  ): Promise<boolean>
  /** Lets an entry live for so long from now on. False: there is none. */
  extend(key: CacheKey, ttlSeconds: number, options?: CacheOptions): Promise<boolean>
  /** True: there was one. */
  delete(key: CacheKey, options?: CacheOptions): Promise<boolean>
  /**
   * Removes entries by `prefix*`, `*suffix`, `tag=NAME`, their key or their namespace. Returns how
   * many the node had that was asked.
   */
  invalidate(pattern: string, options?: CacheOptions): Promise<number>
  /**
   * Keys that the node has in memory.
   * @param pattern of identifiers; `*` is a wildcard
   */
  keys(namespace: string, pattern?: string): Promise<string[]>
  counter(key: CacheKey, options?: CacheOptions): CachedCounter
  setOf<T = string>(key: CacheKey, options?: CacheOptions): CachedSet<T>
  listOf<T = unknown>(key: CacheKey, options?: CacheOptions): CachedList<T>
  mapOf<T = unknown>(key: CacheKey, options?: CacheOptions): CachedMap<T>
  sortedSetOf<T = string>(key: CacheKey, options?: CacheOptions): CachedSortedSet<T>
  queueOf<T = unknown>(key: CacheKey, options?: CacheOptions): CachedQueue<T>
  /**
   * Any operation of the protocol, with further members of its frame. Undefined: there is no such
   * entry.
   */
  request(
    operation: string,
    members?: { readonly key?: CacheKey; readonly [member: string]: unknown },
  ): Promise<CacheAnswer | undefined>
}

/** Parts of an answer as the text they arrived in. */
export interface CacheAnswer {
  readonly value: RawJson
  /** The value with what is known of it. */
  readonly entry: RawJson
}

/** Reading a missing counter gives 0. */
export interface CachedCounter {
  /** Returns the new value. */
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
  /** True: one of them was there. */
  delete(...members: readonly T[]): Promise<boolean>
  /** Whether all of them are there. */
  has(...members: readonly T[]): Promise<boolean>
  values(): Promise<T[]>
}

export interface CachedList<T> extends Sized {
  /** Returns the index of the last one. */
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
  /** Returns what was there. */
  delete(field: string): Promise<T | undefined>
  /** Counts a field up, and returns its new value. */
  add(field: string, by?: number): Promise<number>
  entries(): Promise<[field: string, value: T][]>
}

export interface CachedSortedSet<T> extends Sized {
  /** Replaces the score of a member that is there. */
  add(member: T, score: number): Promise<unknown>
  delete(member: T): Promise<boolean>
  score(member: T): Promise<number | undefined>
  /** From 0, for the lowest score. */
  rank(member: T): Promise<number | undefined>
  /** Those with the highest scores. */
  top(count: number): Promise<{ readonly value: T; readonly score: number }[]>
}

/**
 * First in, first out. A queue that must not lose messages is one of `client.send` and
 * `client.consume`.
 */
export interface CachedQueue<T> extends Sized {
  push(...elements: readonly T[]): Promise<number>
  /** Takes out the oldest. */
  shift(): Promise<T | undefined>
  peek(): Promise<T | undefined>
}
