/**
 * Wraps the cache levels for applications in the node's process. Strong operations go to the home
 * node of their key, and all others are unaffected.
 */
import type { Env } from '../../../core/base/index.ts'
import {
  CACHE_PROTOCOL_VERSION,
  type CacheKey,
  type CacheOptions,
  type CacheRequest,
  type CacheResponse,
} from '../../wire/index.ts'
import { CacheHomeError } from '../errors.ts'
import { type Levels, membersOf, NO_METADATA, type Reading } from '../levels.ts'

/** @param run See {@link Homes.run}. */
export function withStrongOperations(
  levels: Levels,
  { clock, random }: Pick<Env, 'clock' | 'random'>,
  run: (request: CacheRequest) => Promise<CacheResponse>,
): Levels {
  async function ask(
    operation: 'get' | 'put' | 'delete',
    key: CacheKey,
    options: CacheOptions,
    more: Pick<CacheRequest, 'value' | 'metadata'> = {},
  ): Promise<CacheResponse> {
    const request = {
      u: random.ulid(),
      timestamp: clock.wall(),
      version: CACHE_PROTOCOL_VERSION,
      operation,
      key,
      options,
      ...more,
    }
    const response = await run({ role: 'cache-request', ...request })
    if (response.status === 'error')
      throw new CacheHomeError(response.error_message ?? 'the operation failed')
    return response
  }
  const isStrong = (options: CacheOptions): boolean => options.consistency_level === 'strong'

  async function read(key: CacheKey, options: CacheOptions): Promise<Reading | undefined> {
    const { cache_level: level = 'L1', entry, performance } = await ask('get', key, options)
    if (entry === undefined) return undefined
    const { computation_cost_ms, creation_time: writtenAt, ttl_seconds, value } = entry
    const metadata = { ...NO_METADATA, computation_cost_ms, ttl_seconds }
    return {
      copy: { key, value, metadata, writtenAt, clock: {}, writer: '' },
      level,
      accesses: entry.access_count,
      hops: performance?.network_hops ?? 0,
    }
  }

  return {
    ...levels,
    read: (key, options) =>
      isStrong(options) ? read(membersOf(key), options) : levels.read(key, options),
    write: (key, value, metadata, options, readAt) =>
      isStrong(options)
        ? ask('put', key, options, { value, metadata }).then(
            ({ cache_level: level = 'L1' }) => level,
          )
        : levels.write(key, value, metadata, options, readAt),
    delete: async (key, options) =>
      isStrong(options)
        ? (await ask('delete', key, options)).status === 'hit'
        : levels.delete(key, options),
  }
}
