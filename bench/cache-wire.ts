/**
 * Compares the cache with Redis over one connection, both with 64 requests in flight and with
 * sequential requests.
 */
import type { LoadOperations } from './load.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { startRedis } from './redis.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { CacheNode } from './roles/cache-node.ts'

const IN_FLIGHT = 64
/**
 * How long the load runs before the first measured run. Code that runs only once per 64 requests
 * takes a long time to be optimized.
 */
const WARM_UP_SECONDS = 4

export async function benchCacheWire({ runs, seconds }: BenchOptions): Promise<void> {
  const report = new Report('cache-wire')
  const redis = await startRedis('never')
  if (redis === undefined) throw new Error('redis-server is not installed')
  const node = await startRole<CacheNode>(role('cache-node'))
  const ours = await startRole<LoadOperations>(role('cache-client'), {
    url: await node.ask('url', undefined),
  })
  const theirs = await startRole<LoadOperations>(role('redis-client'), { port: redis.port })
  const load = { seconds, inFlight: IN_FLIGHT }

  for (const client of [ours, theirs])
    await client.ask('throughput', { ...load, seconds: WARM_UP_SECONDS })
  const throughput = await measurePairs(
    runs,
    () => ours.ask('throughput', load),
    () => theirs.ask('throughput', load),
  )
  report.pair('cache_vs_redis', 'requests/s', ['cache_64', 'redis_64'], throughput, '>= 1')

  for (const client of [ours, theirs]) await client.ask('latency', { seconds })
  const latency = await measurePairs(
    runs,
    () => ours.ask('latency', { seconds }),
    () => theirs.ask('latency', { seconds }),
  )
  report.pair('cache_seq_p50_vs_redis', 'us', ['cache_seq_p50', 'redis_seq_p50'], latency, '<= 1.1')

  for (const client of [ours, theirs, node]) await client.stop()
  await redis.stop()
  report.print()
}

function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}
