import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { watchNumbers } from './rates.ts'

function snapshotWith(
  hits: number,
  misses: number,
  evictions: number,
  loaded: number,
): ReturnType<Parameters<typeof watchNumbers>[1]> {
  const operations = {
    l1_hits: hits,
    l2_hits: 0,
    l3_hits: 0,
    l4_hits: 0,
    misses,
    puts: 0,
    deletes: 0,
    invalidations: 0,
  }
  const copies = {
    hits,
    misses,
    evictions,
    evictedUnread: 0,
    entries: 7,
    bytes: 300,
    bytesMax: 1_000,
    storedEntries: 0,
  }
  const waiting = { loaded_elsewhere: 0, served_old: 0, timed_out: 0, loading: 0, leases: 0 }
  const fetching = { loads: { found: loaded, none: 0, failed: 0 }, ...waiting }
  return { operations, copies, fetching }
}

it('shows what a cache did in the last minute, and omits figures that are not known yet', async () => {
  const env = createVirtualEnv({ seed: 1 })
  let now = snapshotWith(1_000, 1_000, 50, 10)
  const numbers = watchNumbers(env, () => now)
  numbers.start()
  expect(numbers.read()).toMatchObject({
    entries: 7,
    used_bytes: 300,
    limit_bytes: 1_000,
    hit_percent: null,
    reads_per_second: null,
  })
  now = snapshotWith(1_090, 1_010, 70, 15)
  await env.advance(5_000)
  await env.advance(5_000)
  expect(numbers.read()).toMatchObject({
    hit_percent: 90,
    reads_per_second: 10,
    evictions_per_second: 2,
    loads_per_second: 0.5,
  })
  numbers.stop()
})
