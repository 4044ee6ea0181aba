/** Defines the cache as one of a node's systems. */
import type { SystemDefinition } from '../../cluster/contract/index.ts'
import { CACHE_COLUMNS } from './monitoring/columns.ts'
import { cacheDoctor } from './monitoring/doctor.ts'
import { type CacheSnapshot, cacheMetrics } from './monitoring/metrics.ts'
import type { NodeCache } from './node-cache.ts'

export const cacheSystem: SystemDefinition<NodeCache, CacheSnapshot | undefined> = {
  name: 'cache',
  settings: 'cache',
  logScopes: {
    cache: {
      component: 'values that were loaded, or could not be',
      aliases: ['core.global_cache', 'core.cache_models'],
    },
    'fabric.cache': {
      component: 'cache entries of other nodes: updates, queries, comparisons',
      aliases: ['fabric.cache_federation', 'core.location_consistency'],
    },
    'cache.store': {
      component: 'the in-memory and persistent cache: entry counts and evictions',
      aliases: ['core.caching'],
    },
    'core.cache_ops': {
      component: 'atomic, structure and namespace operations of the cache',
      aliases: ['core.advanced_cache_ops'],
    },
    'core.cache_pubsub': {
      component: 'cache events that are published, and invalidations of other clusters',
      aliases: ['core.cache_pubsub_integration'],
    },
  },
  functions: {
    cache_at_home: 'where_it_arrives',
    cache_decide: 'where_it_arrives',
    cache_lease: 'where_it_arrives',
    cache_lease_end: 'where_it_arrives',
    cache_wait: 'anywhere',
  },
  whereNone:
    'start a node with --enable-cache, or set enable_default_cache (in a program: enableDefaultCache)',
  waitingFunctions: ['cache_lease', 'cache_wait'],
  metrics: cacheMetrics,
  charts: ['cache_hit_ratio', 'cache_entries', 'cache_used_bytes'],
  explains: [
    {
      kind: 'cache',
      subject: 'key',
      summary: 'Which nodes have an entry of the cache, how old it is, and why a read missed.',
      isOfCluster: true,
    },
  ],
  capability: 'cache',
  functionOption: { name: 'cache', setting: 'enable_default_cache' },
  page: {
    path: 'cache',
    title: 'Cache',
    about: 'Whether the cache helps, and where it does not.',
    tables: [
      {
        type: 'caches',
        title: 'Caches',
        row: 'cache',
        columns: CACHE_COLUMNS,
        none: 'No node has a cache.',
      },
    ],
  },

  doctor: cacheDoctor,

  isOn: ({ enableDefaultCache }) => enableDefaultCache,
  load: async () => (await import('./running-cache.ts')).createRunningCache,
}
