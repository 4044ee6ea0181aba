/** An application whose function makes requests with one driver, one after the other. */
import { createBenchNode } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'

export interface DriverUserInput {
  readonly driver: keyof typeof DRIVERS
  readonly url: string
  readonly isMeasured: boolean
  readonly checkout?: string | undefined
}

export type DriverUser = typeof operations

const REQUESTS_PER_CALL = 10

const DRIVERS = {
  async pg(url: string) {
    const pool = new (await import('pg')).Pool({ connectionString: url })
    return () => pool.query('select $1::int', [1])
  },
  async postgres_js(url: string) {
    const sql = (await import('postgres')).default(url)
    return () => sql`select ${1}::int`
  },
  async ioredis(url: string) {
    const redis = new (await import('ioredis')).Redis(url)
    return () => redis.get('key')
  },
  async node_redis(url: string) {
    const redis = await (await import('redis')).createClient({ url }).connect()
    return () => redis.get('key')
  },
}

const { checkout, driver, isMeasured, url } = roleInput<DriverUserInput>()
const node = await createBenchNode({ detectDependencies: isMeasured }, { checkout })
await node.start()
const request = await DRIVERS[driver](url)
node.register('work', async () => {
  for (let index = 0; index < REQUESTS_PER_CALL; index++) await request()
})

const operations = {
  /** Returns the processor time of this process for one request. */
  async costUs(count: number): Promise<number> {
    const before = process.cpuUsage()
    let requests = 0
    for (; requests < count; requests += REQUESTS_PER_CALL) await node.call('work')
    const { system, user } = process.cpuUsage(before)
    return (system + user) / requests
  },
}
serveRole(operations)
