/**
 * Implements the client's cache methods, each as one `cache-request`. The interface is documented
 * in cache-api.ts.
 */

import { optionRules as is, type OptionRules } from '../../core/base/index.ts'
import { checkByRules } from '../../core/client/check-options.ts'
import type { CacheKind } from '../../core/client/pending-request.ts'
import { encodeJson, InvalidOptionError, quoted, RawJson } from '../../core/wire/browser.ts'
import { CACHE_KEY_VERSION_DEFAULT, cacheKeyParts, shortCacheKey } from '../wire/browser.ts'
import type { CacheKey, CacheOptions, CachePutOptions, ClientCache } from './cache-api.ts'
import { cachedStructures, type StructureAt } from './cached-structures.ts'

const OPTION_RULES: OptionRules<CachePutOptions> = {
  consistency: is.wordOf('eventual', 'weak', 'strong'),
  maxStalenessSeconds: is.seconds,
  timeoutMs: is.milliseconds,
  signal: is.abortSignal,
  ttlSeconds: is.positiveSeconds,
  tags: is.texts,
  dependsOn: is.list,
  costMs: is.amount,
  replicas: is.amount,
}

/**
 * Sends a `cache-request`.
 * @param members Returns the JSON text of the frame's members, except for role and id. If it
 *   throws, the request rejects with that error.
 */
export type AskCache = <T>(
  kind: CacheKind,
  members: () => string,
  options?: CacheOptions,
) => Promise<T>

/** The response to a frame that holds a batch of requests. */
interface BatchAnswer {
  /** One value for each request. It is null for a write, and for a read that found no entry. */
  readonly values: readonly unknown[]
  readonly later?: readonly number[]
  readonly late?: readonly Promise<unknown>[]
}

/**
 * The size limit of the requests in one frame, which amounts to 0.1 to 0.2 ms of work. A node
 * processes a frame without a break, so its other callers have to wait that long.
 */
const CHARACTERS_MAX = 12_000
const REQUESTS_MAX = 200

/** The promise callbacks of the requests in a frame, indexed by position in the frame. */
interface Callers {
  readonly resolve: ((value: unknown) => void)[]
  readonly reject: ((error: unknown) => void)[]
}

/**
 * Batches the requests of one event loop turn into one frame, which takes a fraction of the time of
 * separate frames.
 */
function createBatcher(ask: AskCache) {
  let callers: Callers = { resolve: [], reject: [] }
  let requests = ''
  // All promises share one executor function, which avoids creating a closure for each.
  let resolveLatest: Callers['resolve'][0]
  let rejectLatest: Callers['reject'][0]
  function take(resolve: typeof resolveLatest, reject: typeof rejectLatest): void {
    resolveLatest = resolve
    rejectLatest = reject
  }

  function flush(): void {
    if (requests === '') return
    const { reject, resolve } = callers
    const text = requests
    callers = { resolve: [], reject: [] }
    requests = ''
    ask<BatchAnswer>('cachedMany', () => `"operation":"many","requests":[${text}]`).then(
      ({ late, later, values }) => {
        if (late === undefined || later === undefined) {
          for (let i = 0; i < resolve.length; i++) resolve[i]?.(values[i] ?? undefined)
          return
        }
        const lateAt = new Map(later.map((index, number) => [index, late[number]]))
        // Resolving with the promise of a late value makes the caller's promise settle along with
        // it.
        for (let i = 0; i < resolve.length; i++)
          resolve[i]?.(lateAt.get(i) ?? values[i] ?? undefined)
      },
      (error: unknown) => {
        for (const fail of reject) fail(error)
      },
    )
  }

  /** @param request The JSON text of the request. */
  function join<T>(request: string): Promise<T> {
    if (
      callers.resolve.length === REQUESTS_MAX ||
      requests.length + request.length > CHARACTERS_MAX
    )
      flush()
    if (requests === '') queueMicrotask(flush)
    requests = requests === '' ? request : `${requests},${request}`
    const answer = new Promise<unknown>(take)
    callers.resolve.push(resolveLatest)
    callers.reject.push(rejectLatest)
    return answer as Promise<T>
  }

  return { flush, join }
}

interface Result {
  readonly entry: { readonly value: { readonly success: boolean; readonly value: never } }
}

export function createClientCache(send: AskCache): ClientCache {
  const { flush, join } = createBatcher(send)
  const ask: AskCache = (...request) => {
    // Send the pending batch first, so that requests arrive in the order in which they were made.
    flush()
    return send(...request)
  }

  const atomic = (
    type: string,
    key: CacheKey,
    operation: object,
    options?: CachePutOptions,
  ): Promise<boolean> => {
    const members = () =>
      `"operation":"atomic",${target(key, options)},"atomic_operation":${encodeJson({ operation_type: type, ...operation })}${metadata(options)}`
    return ask<Result>('cache', members, options).then(({ entry }) => entry.value.success)
  }

  /** An operation resolves with undefined if the item that it looks for is missing. */
  const structure: StructureAt =
    (type, key, options) =>
    <T>(operation: string, operands?: object): Promise<T> => {
      const members = () =>
        `"operation":"structure",${target(key, options)},"structure_operation":${encodeJson({ structure_type: type, operation, ...operands })}`
      return ask<Result>('cache', members, options).then(
        ({ entry: { value } }) => (value.success ? value.value : undefined) as T,
      )
    }

  return {
    get: (key, options) =>
      isBatchable(key, options)
        ? join(quoted(key))
        : ask('cached', () => `"operation":"get",${target(key, options)}`, options),
    put(key, value, options) {
      if (!isBatchable(key, options)) {
        return ask(
          'cached',
          () =>
            `"operation":"put",${target(key, options)},"value":${valueText(value)}${metadata(options)}`,
          options,
        )
      }
      try {
        return join(`[${quoted(key)},${valueText(value)}]`)
      } catch (error) {
        return Promise.reject(error)
      }
    },
    putIfAbsent: (key, value, options) =>
      atomic(
        'test_and_set',
        key,
        { new_value: value, conditions: { if_not_exists: true } },
        options,
      ),
    replace: (key, expected, value, options) =>
      atomic('compare_and_swap', key, { expected_value: expected, new_value: value }, options),
    extend: (key, ttlSeconds, options) =>
      atomic('extend_ttl', key, { ttl_seconds: ttlSeconds }, options),
    delete: (key, options) =>
      ask<{ readonly status: string }>(
        'cache',
        () => `"operation":"delete",${target(key, options)}`,
        options,
      ).then(({ status }) => status === 'hit'),
    invalidate: (pattern, options) =>
      ask<{ readonly invalidated: number }>(
        'cached',
        () =>
          `"operation":"invalidate","invalidation_pattern":${encodeJson(pattern)},${optionsText(options)}`,
        options,
      ).then(({ invalidated }) => invalidated),
    keys: (namespace, pattern = '*') =>
      ask<string[]>(
        'cached',
        () =>
          `"operation":"query",${encodeJson({ key: { namespace }, invalidation_pattern: pattern }).slice(1, -1)}`,
      ).then((keys) => keys.map(shortCacheKey)),
    request: (operation, { key, ...members } = {}) =>
      ask('cacheRaw', () =>
        encodeJson({ operation, key: key && new RawJson(keyText(key)), ...members }).slice(1, -1),
      ),

    ...cachedStructures(structure),
  }
}

/**
 * Returns whether a request can be batched, which requires that it has no options. An invalid key
 * takes the unbatched path, where it is validated.
 */
function isBatchable(key: CacheKey, options: object | undefined): key is string {
  return options === undefined && typeof key === 'string' && key.indexOf(':') > 0
}

function target(key: CacheKey, options?: CachePutOptions): string {
  return `"key":${keyText(key, options?.tags)},${optionsText(options)}`
}

function partsOf(key: CacheKey): Exclude<CacheKey, string> {
  return typeof key === 'string' ? cacheKeyParts(key) : key
}

/** @throws {InvalidOptionError} If the key has no namespace or no identifier. */
function keyText(key: CacheKey, tags?: readonly string[]): string {
  const { identifier, namespace, version = CACHE_KEY_VERSION_DEFAULT } = partsOf(key)
  if (!namespace || !identifier)
    throw new InvalidOptionError(`a cache key must look like session:42, got ${encodeJson(key)}`)
  let text = `{"namespace":${quoted(namespace)},"identifier":${quoted(identifier)}`
  if (version !== CACHE_KEY_VERSION_DEFAULT) text += `,"version":${quoted(version)}`
  return tags === undefined ? `${text}}` : `${text},"tags":${encodeJson(tags)}}`
}

/**
 * Encodes the options of a request. Metadata is turned off, so that the response holds little more
 * than the value.
 */
function optionsText(options?: CachePutOptions): string {
  if (options === undefined) return '"options":{"include_metadata":false}'
  checkByRules('cache', options, OPTION_RULES)
  const { consistency, maxStalenessSeconds, replicas, timeoutMs } = options
  return `"options":${encodeJson({
    include_metadata: false,
    consistency_level: consistency,
    max_staleness_seconds: maxStalenessSeconds,
    replication_factor: replicas,
    timeout_ms: timeoutMs,
  })}`
}

/** @throws {InvalidOptionError} If the value encodes as null. */
function valueText(value: unknown): string {
  const text = encodeJson(value)
  if (text === 'null')
    throw new InvalidOptionError(
      'null cannot be cached, because it means that there is no entry; delete the entry instead',
    )
  return text
}

function metadata({ costMs, dependsOn, ttlSeconds }: CachePutOptions = {}): string {
  const text = encodeJson({
    ttl_seconds: ttlSeconds,
    computation_cost_ms: costMs,
    dependencies: dependsOn?.map(partsOf),
  })
  return text === '{}' ? '' : `,"metadata":${text}`
}
