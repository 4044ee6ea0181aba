/**
 * Runs PgBouncer for `startPooler`. This is a process of its own so that it can stop the pooler
 * even after its parent was killed.
 */
import { startPgBouncer } from '../../../../node/storage/pgbouncer.ts'

const ended = new Promise((resolve) => {
  for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.once(event, resolve)
})
const [url = '', serverUrl = '', connections = ''] = process.argv.slice(2)
const { hostname, port } = new URL(url)
const pooler = await startPgBouncer(serverUrl, {
  listen_addr: hostname,
  listen_port: port,
  default_pool_size: connections,
})
if (process.connected) {
  process.send?.(url)
  await ended
}
await pooler[Symbol.asyncDispose]()
process.exit()
