/**
 * Runs a PostgreSQL server and sends its URL to the runner. This is a process of its own so that it
 * can stop the server even after the runner was killed.
 *
 * With the URL of a primary and some settings as its arguments, it runs a streaming standby.
 */
import { execFileSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { createPostgresServer } from '../../../../node/storage/postgres-server.ts'

const ended = new Promise((resolve) => {
  for (const event of ['disconnect', 'SIGINT', 'SIGTERM']) process.once(event, resolve)
})
const [primaryUrl, ...settings] = process.argv.slice(2)
// Only the user `shop_app` needs a password.
const rules = ['host all shop_app 127.0.0.0/8 scram-sha-256']
const server = await createPostgresServer({ rules, settings })
try {
  if (primaryUrl !== undefined) {
    const data = join(server.folder, 'data')
    rmSync(data, { recursive: true })
    const options = ['--write-recovery-conf', '--checkpoint=fast', '--no-sync']
    execFileSync(join(server.programs, 'pg_basebackup'), ['-d', primaryUrl, '-D', data, ...options])
    execFileSync('chown', ['-R', `--reference=${server.folder}`, data])
  }
  await server.start()
  if (process.connected) {
    process.send?.(server.url)
    await ended
  }
} finally {
  await server.dispose()
}
process.exit()
