/**
 * Counters, sets, lists, maps and queues in the cache of the fabric. Each method is one operation
 * on the node that has the structure.
 */
import type { CacheKey, CacheOptions, ClientCache, Sized } from './cache-api.ts'

/**
 * Runs an operation on a structure. Resolves with undefined if the item that it looks for is
 * missing.
 */
type RunOperation = <T>(operation: string, operands?: object) => Promise<T>

export type StructureAt = (
  type: string,
  key: CacheKey,
  options: CacheOptions | undefined,
) => RunOperation

type Structures = Pick<
  ClientCache,
  'counter' | 'setOf' | 'listOf' | 'mapOf' | 'sortedSetOf' | 'queueOf'
>

export function cachedStructures(at: StructureAt): Structures {
  return {
    counter(key, options) {
      const run = at('counter', key, options)
      return {
        add: (by = 1) => run('increment', { values: [by] }),
        get: () => run('get'),
        set: (value) => run('set', { values: [value] }),
      }
    },
    setOf(key, options) {
      const run = at('set', key, options)
      return {
        ...sized(run),
        add: (...values) => run('add', { values }),
        delete: (...values) => run('remove', { values }).then(Boolean),
        has: (...values) => run('contains', { values }),
        values: () => run('members'),
      }
    },
    listOf(key, options) {
      const run = at('list', key, options)
      return {
        ...sized(run),
        push: (...values) => run('append', { values }),
        unshift: (...values) => run('prepend', { values }),
        pop: () => run('pop'),
        shift: () => run('pop_front'),
        at: (index) => run('get', { index }),
        slice: (...range_spec) => run('slice', { range_spec }),
      }
    },
    mapOf(key, options) {
      const run = at('map', key, options)
      return {
        ...sized(run),
        get: (field) => run('get', { fields: [field] }),
        set: (field, value) => run('set', { fields: [field], values: [value] }),
        delete: (field) => run('delete', { fields: [field] }),
        add: (field, by = 1) => run('increment_field', { fields: [field], values: [by] }),
        entries: () => run('items'),
      }
    },
    sortedSetOf(key, options) {
      const run = at('sorted_set', key, options)
      return {
        ...sized(run),
        add: (value, score) => run('add', { scored_values: [{ value, score }] }),
        delete: (value) => run('remove', { values: [value] }),
        score: (value) => run('score', { values: [value] }),
        rank: (value) => run('rank', { values: [value] }),
        top: (limit) => run('get_top', { limit }),
      }
    },
    queueOf(key, options) {
      const run = at('queue', key, options)
      return {
        ...sized(run),
        push: (...values) => run('enqueue', { values }),
        shift: () => run('dequeue'),
        peek: () => run('peek'),
      }
    },
  }
}

function sized(run: RunOperation): Sized {
  return { size: () => run('size'), clear: () => run('clear') }
}
