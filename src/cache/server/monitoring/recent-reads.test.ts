import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { MemoryCopies } from '../copies/memory-copies.ts'
import { RecentReads } from './recent-reads.ts'

it('the latency of a cache counts only reads served by its own node', () => {
  const env = createVirtualEnv({ seed: 1 })
  const counts = {
    l1_hits: 0,
    l2_hits: 0,
    l3_hits: 0,
    l4_hits: 0,
    misses: 0,
    puts: 0,
    deletes: 0,
    invalidations: 0,
  }
  const watch = new RecentReads({
    env,
    counts: () => counts,
    copies: new MemoryCopies(env, 1_000),
  })
  expect(watch.averageMs()).toBe(0)
  for (const [level, ms] of [
    ['L1', 0],
    ['L2', 40],
    ['L3', 500],
    ['miss', 1_000],
  ] as const)
    watch.read('quotes:eurusd:v1.0.0', level, ms)
  expect(watch.averageMs()).toBe(20)
})
