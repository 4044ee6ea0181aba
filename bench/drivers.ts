/**
 * Measures the processor time of a query and of a Redis command, with and without measuring. With
 * `--beside`, it compares two checkouts that both measure.
 */
import { createPostgresServer } from '../test/node/storage/postgres-server.ts'
import type { BenchOptions } from './options.ts'
import { type Contender, measureFreshPairs } from './pairs.ts'
import { startRedis } from './redis.ts'
import { Report } from './report.ts'
import { startRole } from './role.ts'
import type { DriverUser, DriverUserInput } from './roles/driver-user.ts'

const DRIVERS = ['pg', 'postgres_js', 'ioredis', 'node_redis'] as const
/** Runs are counted in requests, so that both sides are equally warm on a busy machine. */
const REQUESTS_PER_SECOND = 10_000
const WARM_UP_REQUESTS = 3_000

export async function benchDrivers({
  beside,
  only = '',
  runs,
  seconds,
}: BenchOptions): Promise<void> {
  const redis = await startRedis('never')
  if (redis === undefined) throw new Error('This benchmark needs redis-server. Install it.')
  const postgres = await createPostgresServer()
  const other = beside === undefined ? 'unmeasured' : 'beside'
  const report = new Report('drivers')

  async function start(input: DriverUserInput): Promise<Contender> {
    const file = new URL('./roles/driver-user.ts', import.meta.url)
    const role = await startRole<DriverUser>(file, input)
    return {
      warmUp: () => role.ask('costUs', WARM_UP_REQUESTS),
      measure: () => role.ask('costUs', seconds * REQUESTS_PER_SECOND),
      stop: () => role.stop(),
    }
  }

  try {
    await postgres.start()
    for (const driver of DRIVERS.filter((name) => name.includes(only))) {
      const url = driver.includes('redis') ? `redis://127.0.0.1:${redis.port}` : postgres.url
      const outcome = await measureFreshPairs(
        runs,
        () => start({ driver, url, isMeasured: true }),
        () => start({ driver, url, isMeasured: beside !== undefined, checkout: beside }),
      )
      const names = [`${driver}_measured`, `${driver}_${other}`] as const
      report.pair(`${driver}_measured_vs_${other}`, 'us', names, outcome, '<= 1.10')
    }
  } finally {
    await Promise.all([postgres.dispose(), redis.stop()])
  }
  report.print()
}
