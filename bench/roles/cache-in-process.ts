/**
 * Runs one cache in its own process: either ours with its default policy, or lru-cache. The cache
 * is always full.
 */
import { LRUCache } from 'lru-cache'
import { LocalCache } from '../../src/cache/server/engine/local-cache.ts'
import { createSeededRandom, realClock } from '../../src/core/base/index.ts'
import { zipf } from '../../test/support/cache-traces.ts'
import { roleInput, serveRole } from '../role.ts'

export interface CacheInProcessInput {
  readonly contender: 'ours' | 'lru_cache'
  readonly entries: number
}

interface Cache {
  get(key: string): unknown
  set(key: string, value: string): unknown
}

/** The number of operations between two clock readings. */
const BATCH = 10_000

const { contender, entries } = roleInput<CacheInProcessInput>()
const keys = Array.from({ length: 4 * entries }, (_, number) => `bench:entry-${number}:v1.0.0`)
const value = 'x'.repeat(100)
let cache = emptyCache()
const rank = zipf(entries, 0.9, createSeededRandom(1, () => 0).next)
const read = Uint32Array.from({ length: 2 ** 20 }, rank)

function emptyCache(): Cache {
  if (contender !== 'ours') return new LRUCache<string, string>({ max: entries })
  const ours = new LocalCache<string>({ clock: realClock, entriesMax: entries })
  return { get: (key) => ours.get(key), set: (key, text) => ours.put(key, text) }
}

/** Runs `work` repeatedly and returns the operations per second. */
function measured(seconds: number, work: (number: number) => void): number {
  const startedMs = performance.now()
  let done = 0
  while (performance.now() < startedMs + seconds * 1000)
    for (const end = done + BATCH; done < end; done++) work(done)
  return (done / (performance.now() - startedMs)) * 1000
}

const operations = {
  /**
   * Measures reads of entries that are present and have been read before. Some keys are read far
   * more often than others.
   */
  get({ seconds }: { readonly seconds: number }): number {
    cache = emptyCache()
    for (let number = 0; number < entries; number++) cache.set(keys[number] as string, value)
    for (let number = 0; number < entries; number++) cache.get(keys[number] as string)
    let found = 0
    const speed = measured(seconds, (number) => {
      if (cache.get(keys[read[number % read.length] as number] as string) !== undefined) found++
    })
    if (found === 0) throw new Error('nothing was found')
    return speed
  },
  /** Measures writes of entries that are not present, so that each write evicts another entry. */
  put: ({ seconds }: { readonly seconds: number }): number =>
    measured(seconds, (number) => cache.set(keys[number % keys.length] as string, value)),
}
export type CacheInProcess = typeof operations
serveRole(operations)
