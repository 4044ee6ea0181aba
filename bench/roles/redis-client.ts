/** The Redis client, which sends the requests that are in flight as one `MGET` and one `MSET`. */
import { createClient } from 'redis'
import { inBulk } from '../bulk.ts'
import { cacheLoad } from '../cache-load.ts'
import { roleInput, serveRole } from '../role.ts'

const { port } = roleInput<{ readonly port: number }>()
const client = createClient({ socket: { host: '127.0.0.1', port } })
await client.connect()
const get = inBulk<string>(
  (key) => client.get(key),
  (keys) => client.mGet([...keys]),
)
const set = inBulk<[key: string, value: string]>(
  ([key, value]) => client.set(key, value),
  (entries) => client.mSet([...entries]),
)
serveRole(await cacheLoad({ get, put: (key, value) => set([key, value]) }))
