import { describe, expect, it } from 'vitest'
import type { Examination } from '../../../core/telemetry/index.ts'
import { type CacheFacts, type CacheNodeFacts, cacheDoctor } from './doctor.ts'

const busy: CacheFacts = {
  hits: 9_000,
  misses: 1_000,
  hits_before: 54_000,
  misses_before: 6_000,
  evicted: 0,
  evicted_unread: 0,
  versions: [],
}

/** Each case lists only how it differs from a healthy cache. */
const CASES: Readonly<
  Record<string, { readonly cache: Partial<CacheFacts>; readonly finds: readonly string[] }>
> = {
  'a cache that does its work': { cache: {}, finds: [] },
  'a cache that has fewer values than before': {
    cache: { hits: 4_000, misses: 6_000 },
    finds: ['warning cache_hit_rate_fell a a'],
  },
  'a cache that never had many': {
    cache: { hits: 10, misses: 9_990, hits_before: 4_000, misses_before: 56_000 },
    finds: [],
  },
  'a cache that is hardly used now': { cache: { hits: 1, misses: 99 }, finds: [] },
  'a cache that has just started': {
    cache: { hits: 100, misses: 9_900, hits_before: 0, misses_before: 0 },
    finds: [],
  },
  'a cache that is too small': {
    cache: {
      hits: 2_000,
      misses: 8_000,
      hits_before: 0,
      misses_before: 0,
      evicted: 8_000,
      evicted_unread: 6_000,
    },
    finds: ['warning cache_evicts_unread a a'],
  },
  'a cache through which somebody reads everything once': {
    cache: { evicted: 8_000, evicted_unread: 8_000 },
    finds: [],
  },
  'a cache that is read for one key': {
    cache: { hot_key: { key: 'users:17:v1.0.0', share: 0.8 } },
    finds: ['info cache_hot_key a users:17:v1.0.0'],
  },
  'a cache with a key that is read often': {
    cache: { hot_key: { key: 'users:17:v1.0.0', share: 0.2 } },
    finds: [],
  },
}

const NOW = 10_000
const examine = (...nodes: readonly object[]) =>
  cacheDoctor
    .examine({ nodes, trustsClock: () => true } as unknown as Examination<CacheNodeFacts>)
    .map(({ code, node, severity, subject }) => `${severity} ${code} ${node} ${subject}`)

/**
 * Creates nodes that each hold a version of one entry, given how long ago each version was written.
 */
const holding = (...ages: readonly number[]) =>
  ages.map((age, index) => ({
    node_id: 'abc'[index],
    cluster_id: 'oak',
    wall_clock: NOW,
    cache: { ...busy, versions: [{ key: 'users:17:v1.0.0', written_at: NOW - age, writer: 'a' }] },
  }))

const COPIES: Readonly<
  Record<string, { readonly ages: readonly number[]; readonly finds: readonly string[] }>
> = {
  'copies that are equal': { ages: [500, 500], finds: [] },
  'copies of which one is out of date': {
    ages: [500, 200, 200],
    finds: ['warning cache_copies_differ a users:17:v1.0.0'],
  },
  'copies of an entry that has just changed': { ages: [500, 5], finds: [] },
}

describe('the doctor on caches', () => {
  it.each(Object.entries(CASES))('examines %s', (_name, { cache, finds }) => {
    expect(examine({ node_id: 'a', cache: { ...busy, ...cache } })).toEqual(finds)
  })

  it.each(Object.entries(COPIES))('examines %s', (_name, { ages, finds }) => {
    expect(examine(...holding(...ages))).toEqual(finds)
  })
})
