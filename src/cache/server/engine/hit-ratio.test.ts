import { LRUCache } from 'lru-cache'
import { expect, it } from 'vitest'
import {
  cacheTraces,
  hitRatio,
  TRACED_BYTES,
  TRACED_ENTRIES,
} from '../../../../test/support/cache-traces.ts'
import { LocalCache } from './local-cache.ts'

const clock = { monotonic: () => 0, wall: () => 0 }

it.each(cacheTraces(100_000))(
  'the default policy has at least the hit ratio of lru-cache ($name)',
  (trace) => {
    const limit =
      trace.sizeOf === undefined ? { entriesMax: TRACED_ENTRIES } : { bytesMax: TRACED_BYTES }
    const ours = new LocalCache<number>({ clock, ...limit })
    const theirs = new LRUCache<string, number>(
      trace.sizeOf === undefined ? { max: TRACED_ENTRIES } : { maxSize: TRACED_BYTES },
    )
    const found = hitRatio(trace, {
      get: (key) => ours.get(key),
      put: (key, sizeBytes) => ours.put(key, 1, { sizeBytes }),
    })
    const foundByTheirs = hitRatio(trace, {
      get: (key) => theirs.get(key),
      put: (key, size) => theirs.set(key, 1, trace.sizeOf === undefined ? {} : { size }),
    })
    expect(found).toBeGreaterThanOrEqual(foundByTheirs)
    if (trace.name === 'scan') expect(found).toBeGreaterThan(1.05 * foundByTheirs)
  },
)
