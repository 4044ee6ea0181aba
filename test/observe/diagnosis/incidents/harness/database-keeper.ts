/**
 * Runs a PostgreSQL server and sends its URL to the runner. This is a process of its own so that it
 * can stop the server even after the runner was killed.
 */
import { createPostgresServer } from '../../../../node/storage/postgres-server.ts'

const ended = new Promise((resolve) => {
  for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.once(event, resolve)
})
const server = await createPostgresServer()
try {
  await server.start()
  if (process.connected) {
    process.send?.(server.url)
    await ended
  }
} finally {
  await server.dispose()
}
process.exit()
