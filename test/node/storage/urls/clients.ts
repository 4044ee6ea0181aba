/** Connects with `psql` and with a node's own code, and reports what the server saw of each. */
import { execFile, execFileSync } from 'node:child_process'
import { globSync, realpathSync } from 'node:fs'
import { Socket } from 'node:net'
import { vi } from 'vitest'
import { Database } from '../../../../src/core/storage/postgres/database.ts'
import { asStorageError } from '../../../../src/core/storage/postgres/postgres-error.ts'
import { findProgram } from '../../../support/installed-programs.ts'
import type { World } from './world.ts'

export interface Invocation {
  readonly url: string
  /** `HOME` and the `PG*` variables. No others are set. */
  readonly environment: Readonly<Record<string, string>>
}

export interface Session {
  readonly user: string
  readonly database: string
  readonly port: string
  readonly isSocket: boolean
  /** The version of TLS, or null without encryption. */
  readonly tls: string | null
  readonly clientCertificate: string | null
  /** The setting `test.note`, which the parameter `options` can set. */
  readonly note: string | null
}

export type Outcome =
  | { readonly session: Session; readonly warnings?: readonly string[]; readonly error?: never }
  | { readonly session?: never; readonly warnings?: never; readonly error: Error }

const SESSION = `
  SELECT json_build_object(
    'user', session_user, 'database', current_database(), 'port', current_setting('port'),
    'isSocket', inet_client_addr() IS NULL, 'tls', version, 'clientCertificate', client_dn,
    'note', current_setting('test.note', true)
  )::text AS session
  FROM pg_stat_ssl WHERE pid = pg_backend_pid()`

/** Debian's `psql` is a slow wrapper, which also adds the port of the machine's own server. */
const onPath = findProgram('psql')
const psql =
  onPath === undefined || realpathSync(onPath).endsWith('pg_wrapper')
    ? globSync('/usr/lib/postgresql/*/bin/psql').sort().at(-1)
    : onPath

/** The major version of `psql`, or 0 if it is not installed. */
export const psqlVersion =
  psql === undefined ? 0 : Number(/\d+/.exec(String(execFileSync(psql, ['--version'])))?.[0])

export function withPsql({ environment, url }: Invocation): Promise<Outcome> {
  const args = ['--no-psqlrc', '--no-password', '-At', '--dbname', url, '--command', SESSION]
  const env = { ...environment, PGCLIENTENCODING: 'UTF8' }
  return new Promise((resolve) =>
    execFile(psql ?? 'psql', args, { env }, (error, stdout, stderr) =>
      resolve(error === null ? { session: JSON.parse(stdout) } : { error: new Error(stderr) }),
    ),
  )
}

export async function withNode({ environment, url }: Invocation): Promise<Outcome> {
  for (const name of Object.keys(process.env))
    if (name.startsWith('PG')) vi.stubEnv(name, undefined)
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value)
  let database: Database | undefined
  try {
    database = new Database({ url, node: 'Ada', connectionsMax: 3, onListening() {} })
    await database.open()
    const [row] = await database.query<{ session: string }>(SESSION, [])
    return { session: JSON.parse(row?.session ?? ''), warnings: [...database.warnings] }
  } catch (error) {
    return { error: asStorageError(error, database?.place ?? 'PostgreSQL') as Error }
  } finally {
    await database?.close()
    vi.unstubAllEnvs()
  }
}

/** Keeps a node that misreads a URL from dialling anything but the test's own servers. */
export function confineTo({ file, servers }: World): void {
  const { connect } = Socket.prototype
  const own = Object.values(servers)
  const folders = [file('.'), ...own.map(({ folder }) => folder)]
  vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, ...args) {
    const [first, second] = (args as unknown[]).flat()
    const to =
      typeof first === 'object' ? Object(first) : { path: first, port: first, host: second }
    const isOwn =
      folders.some((folder) => String(to.path).startsWith(folder)) ||
      (own.some(({ port }) => port === String(to.port)) &&
        ['127.0.0.1', '::1', 'localhost'].includes(to.host))
    if (isOwn) return connect.apply(this, args)
    process.nextTick(() => this.destroy(new Error(`dialled a stranger: ${JSON.stringify(to)}`)))
    return this
  })
}
