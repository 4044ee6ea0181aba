/** The Redis client, with its automatic pipelining. */
import { createClient } from 'redis'
import { cacheLoad } from '../cache-load.ts'
import { roleInput, serveRole } from '../role.ts'

const { port } = roleInput<{ readonly port: number }>()
const client = createClient({ socket: { host: '127.0.0.1', port } })
await client.connect()
serveRole(
  await cacheLoad({ get: (key) => client.get(key), put: (key, value) => client.set(key, value) }),
)
