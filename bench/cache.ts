/**
 * Compares our in-process cache with lru-cache: the speed of a full cache, and the hit ratio on
 * traces of reads.
 */
import { LRUCache } from 'lru-cache'
import { LocalCache } from '../src/cache/server/engine/local-cache.ts'
import { realClock } from '../src/core/base/index.ts'
import {
  type CacheTrace,
  cacheTraces,
  hitRatio,
  TRACED_BYTES,
  TRACED_ENTRIES,
} from '../test/support/cache-traces.ts'
import { WITHOUT_NODE } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs, outcomeOf } from './pairs.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { CacheInProcess, CacheInProcessInput } from './roles/cache-in-process.ts'

const SIZES = { '1k': 1_000, '100k': 100_000 } as const
const TRACED_READS = 400_000

export async function benchCache({ only = '', runs, seconds }: BenchOptions): Promise<void> {
  const report = new Report('cache')
  report.note(WITHOUT_NODE)
  for (const [name, entries] of Object.entries(SIZES)) {
    const measured = (['get', 'put'] as const).filter((operation) =>
      `${operation}_${name}`.includes(only),
    )
    if (measured.length === 0) continue
    const [ours, theirs] = await Promise.all([start('ours', entries), start('lru_cache', entries)])
    for (const operation of measured) {
      const load = { seconds }
      for (const side of [ours, theirs]) await side.ask(operation, load)
      const outcome = await measurePairs(
        runs,
        () => ours.ask(operation, load),
        () => theirs.ask(operation, load),
      )
      const suffix = `${operation}_${name}`
      report.pair(
        `${suffix}_vs_lru_cache`,
        'operations/s',
        [`${suffix}`, `lru_cache_${suffix}`],
        outcome,
        '>= 0.5',
      )
    }
    await Promise.all([ours.stop(), theirs.stop()])
  }
  for (const trace of cacheTraces(TRACED_READS).filter(({ name }) =>
    `hits_${name}`.includes(only),
  )) {
    const outcome = outcomeOf({ ours: [ourRatio(trace)], theirs: [lruRatio(trace)] })
    report.pair(
      `hits_${trace.name}_vs_lru_cache`,
      'share',
      [`hits_${trace.name}`, `lru_cache_hits_${trace.name}`],
      outcome,
      '>= 1',
    )
  }
  report.print()
}

function start(contender: CacheInProcessInput['contender'], entries: number) {
  const input: CacheInProcessInput = { contender, entries }
  return startRole<CacheInProcess>(new URL('./roles/cache-in-process.ts', import.meta.url), input)
}

function ourRatio(trace: CacheTrace): number {
  const limit =
    trace.sizeOf === undefined ? { entriesMax: TRACED_ENTRIES } : { bytesMax: TRACED_BYTES }
  const cache = new LocalCache<number>({ clock: realClock, ...limit })
  return hitRatio(trace, {
    get: (key) => cache.get(key),
    put: (key, sizeBytes) => cache.put(key, 1, { sizeBytes }),
  })
}

function lruRatio(trace: CacheTrace): number {
  if (trace.sizeOf === undefined) {
    const cache = new LRUCache<string, number>({ max: TRACED_ENTRIES })
    return hitRatio(trace, { get: (key) => cache.get(key), put: (key) => cache.set(key, 1) })
  }
  const cache = new LRUCache<string, number>({ maxSize: TRACED_BYTES })
  return hitRatio(trace, {
    get: (key) => cache.get(key),
    put: (key, size) => cache.set(key, 1, { size }),
  })
}
