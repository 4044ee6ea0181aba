/** What a node keeps of its cache in memory, in a process of its own, and how much that grows. */
import { createRealEnv, silentLog } from '../../src/base/index.ts'
import { MemoryCopies } from '../../src/systems/cache/copies/memory-copies.ts'
import { NO_METADATA } from '../../src/systems/cache/levels.ts'
import { CACHE_LEVELS, RawJson } from '../../src/wire/index.ts'
import { serveRole } from '../role.ts'

export interface CacheFilling {
  readonly limitMb: number
  readonly valueBytes: number
}

/** Between two looks at the process. */
const BATCH = 5_000
/** Of a node, as in real life. */
const WRITER = 'ws://127.0.0.1:7100'

const operations = {
  /**
   * Stores ten times as many values as there is room for.
   * @returns the largest growth of the process, as a share of the limit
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
