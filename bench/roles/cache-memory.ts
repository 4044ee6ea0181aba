/**
 * Runs the in-memory store of a node's cache in its own process, and measures how much the process
 * grows.
 */

import { MemoryCopies } from '../../src/cache/server/copies/memory-copies.ts'
import { NO_METADATA } from '../../src/cache/server/levels.ts'
import { CACHE_LEVELS } from '../../src/cache/wire/index.ts'
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import { RawJson } from '../../src/core/wire/index.ts'
import { serveRole } from '../role.ts'

export interface CacheFilling {
  readonly limitMb: number
  readonly valueBytes: number
}

/** The number of values stored between two readings of the process size. */
const BATCH = 5_000
/** The id of the writing node, in a realistic form. */
const WRITER = 'ws://127.0.0.1:7100'

const operations = {
  /**
   * Stores ten times as many values as the cache can hold.
   * @returns The peak growth of the process, as a fraction of the limit.
   */
  fill({ limitMb, valueBytes }: CacheFilling): number {
    const { clock, ...env } = createRealEnv({ log: silentLog })
    const copies = new MemoryCopies({ ...env, clock }, limitMb * 2 ** 20)
    const levels = new Set(CACHE_LEVELS)
    const before = process.memoryUsage.rss()
    let most = before
    let number = 0
    for (
      let evictions = 0;
      evictions < 9 * copies.statistics().entries || evictions === 0;
      evictions = copies.statistics().evictions
    ) {
      for (const end = number + BATCH; number < end; number++) {
        const key = {
          namespace: 'bench',
          identifier: `entry-${number}`,
          version: 'v1.0.0',
          tags: [],
        }
        const value = new RawJson(JSON.stringify(`${number}`.padEnd(valueBytes - 2, 'x')))
        copies.keep(
          {
            key,
            value,
            metadata: NO_METADATA,
            writtenAt: clock.wall(),
            clock: { [WRITER]: number },
            writer: WRITER,
          },
          levels,
        )
      }
      most = Math.max(most, process.memoryUsage.rss())
    }
    return (most - before) / (limitMb * 2 ** 20)
  },
}
export type CacheMemory = typeof operations
serveRole(operations)
