/** A PgBouncer for tests, in front of a server from postgres-server.ts. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { findProgram } from '../../support/installed-programs.ts'
import { freePort, isPostgresNeeded, ordinaryUser } from './postgres-server.ts'

/** Debian installs the program in a folder that is not on the `PATH` of ordinary users. */
const program = findProgram('pgbouncer') ?? ['/usr/sbin/pgbouncer'].find((file) => existsSync(file))

/** Tests that need PgBouncer are skipped if it is not installed, but never in CI. */
export const isPgBouncerNeeded =
  isPostgresNeeded && (program !== undefined || process.env.CI !== undefined)

export interface PgBouncer extends AsyncDisposable {
  /** The URL of the server, with the port of the pooler. */
  readonly url: string
}

/** @param settings Entries of the section `[pgbouncer]`. The default mode is `transaction`. */
export async function startPgBouncer(
  serverUrl: string,
  settings: Readonly<Record<string, string | number>> = {},
): Promise<PgBouncer> {
  if (program === undefined) throw new Error('PgBouncer was not found: install pgbouncer')
  const url = new URL(serverUrl)
  const port = await freePort()
  const entries = Object.entries({
    listen_addr: '127.0.0.1',
    listen_port: port,
    unix_socket_dir: '',
    auth_type: 'any',
    pool_mode: 'transaction',
    max_client_conn: 500,
    server_login_retry: 1,
    log_connections: 0,
    log_disconnections: 0,
    ...settings,
  })
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-pgbouncer-'))
  chmodSync(folder, 0o755)
  const file = join(folder, 'pgbouncer.ini')
  const lines = [
    '[databases]',
    `* = host=${url.hostname} port=${url.port} user=${url.username}`,
    '[pgbouncer]',
    ...entries.map(([name, value]) => `${name} = ${value}`),
  ]
  writeFileSync(file, lines.join('\n'), { mode: 0o644 })
  const user = process.geteuid?.() === 0 ? ordinaryUser() : {}
  const child = spawn(program, [file], { ...user, stdio: ['ignore', 'ignore', 'pipe'] })
  const closed = once(child, 'close')
  const started = Promise.withResolvers<void>()
  let log = ''
  child.stderr.setEncoding('utf8').on('data', (part: string) => {
    log = (log + part).slice(-10_000)
    if (log.includes('process up')) started.resolve()
  })
  child.once('close', () => started.reject(new Error(`PgBouncer did not start: ${log}`)))
  await started.promise
  url.port = String(port)
  return {
    url: url.href,
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await closed
      rmSync(folder, { recursive: true })
    },
  }
}
