/**
 * A PostgreSQL server of a test's own, with its own folder and a port of 127.0.0.1. A test that
 * only needs a database gets it more cheaply from shared-postgres.ts.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  chownSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join, sep } from 'node:path'
import type { Minted } from '../../core/transport/mint-certificate.ts'
import { findProgram } from '../../support/installed-programs.ts'

export interface PostgresServer {
  readonly url: string
  /** The directory of the server's Unix socket. */
  readonly folder: string
  /** The folder of the server's programs, such as `pg_dump`. */
  readonly programs: string
  start(): Promise<void>
  /** Stops the server, which breaks all connections. Only SIGINT shuts it down cleanly. */
  stop(signal?: 'SIGQUIT' | 'SIGINT'): Promise<void>
  dispose(): Promise<void>
}

/** The folder of the newest server. Debian keeps it off the `PATH`; other systems do not. */
const installed = globSync('/usr/lib/postgresql/*/bin/initdb')
  .sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))
  .concat(findProgram('initdb') ?? [])
  .map((file) => dirname(file))[0]

export const isPostgresInstalled = installed !== undefined

/**
 * Tests that need PostgreSQL are skipped if it is not installed. They are never skipped in CI,
 * which installs it.
 */
export const isPostgresNeeded = isPostgresInstalled || process.env.CI !== undefined
if (!isPostgresNeeded)
  console.warn('Tests with PostgreSQL are skipped: install the package postgresql')

export interface PostgresServerOptions {
  /**
   * Whether the server syncs to disk. The default is false, so committed data may not survive a
   * power loss.
   */
  readonly fsync?: boolean
  /** If a certificate is given, the server offers TLS. */
  readonly certificate?: Pick<Minted, 'certPem' | 'keyPem'>
  /** The folder with `initdb` and `postgres`. The default is the newest installed version. */
  readonly programs?: string | undefined
  /** Lines to add to `pg_hba.conf`, before the rule that admits every client. */
  readonly rules?: readonly string[]
  /** Settings of the server, such as `wal_level=logical`. */
  readonly settings?: readonly string[]
}

export async function createPostgresServer({
  certificate,
  fsync = false,
  programs = installed,
  rules = [],
  settings = [],
}: PostgresServerOptions = {}): Promise<PostgresServer> {
  if (programs === undefined)
    throw new Error('PostgreSQL was not found: install it, or put its initdb on the PATH')
  const folder = mkdtempSync(join(tmpdir(), 'mpreg-postgres-'))
  const user: { readonly uid?: number; readonly gid?: number } =
    process.geteuid?.() === 0 ? ordinaryUser() : {}
  if (user.uid !== undefined && user.gid !== undefined) chownSync(folder, user.uid, user.gid)
  const data = join(folder, 'data')
  copyEmptyData(programs, data, user)
  /** Writes a file that only the server's user can read. */
  function write(name: string, text: string): void {
    const file = join(data, name)
    rmSync(file, { force: true })
    writeFileSync(file, text, { mode: 0o600 })
    if (user.uid !== undefined && user.gid !== undefined) chownSync(file, user.uid, user.gid)
  }
  if (rules.length > 0)
    write('pg_hba.conf', [...rules, readFileSync(join(data, 'pg_hba.conf'), 'utf8')].join('\n'))
  if (certificate !== undefined) {
    write('server.crt', certificate.certPem)
    write('server.key', certificate.keyPem)
  }
  const port = await freePort()
  let server: ChildProcess | undefined

  async function stop(signal: NodeJS.Signals = 'SIGQUIT'): Promise<void> {
    if (server === undefined) return
    const closed = once(server, 'close')
    server.kill(signal)
    server = undefined
    await closed
  }

  return {
    url: `postgres://mpreg@127.0.0.1:${port}/postgres`,
    folder,
    async start() {
      const options = [
        '-D',
        data,
        '-p',
        String(port),
        '-h',
        '127.0.0.1',
        '-k',
        folder,
        '-c',
        `fsync=${fsync ? 'on' : 'off'}`,
        '-c',
        `ssl=${certificate === undefined ? 'off' : 'on'}`,
        ...settings.flatMap((setting) => ['-c', setting]),
      ]
      const started = spawn(join(programs, 'postgres'), options, {
        ...user,
        stdio: ['ignore', 'ignore', 'pipe'],
      })
      server = started
      let said = ''
      for await (const part of started.stderr.setEncoding('utf8')) {
        said += part
        if (said.includes('ready to accept')) break
      }
      if (!said.includes('ready to accept')) throw new Error(`PostgreSQL did not start: ${said}`)
    },
    stop,
    programs,
    async dispose() {
      await stop()
      rmSync(folder, { recursive: true })
    },
  }
}

/**
 * Creates the data folder of a new server from a cache, which has one copy per checkout, version
 * and user. Copying takes a tenth of the time that `initdb` needs.
 */
function copyEmptyData(programs: string, data: string, user: object): void {
  const cached = join(
    import.meta.dirname,
    `../../../node_modules/.cache/postgres-${programs.replaceAll(sep, '-')}-${process.geteuid?.()}`,
  )
  if (existsSync(cached)) {
    execFileSync('cp', ['-a', cached, data])
    return
  }
  const options = ['--username=mpreg', '--auth=trust', '--no-sync', '--encoding=UTF8', '--locale=C']
  execFileSync(join(programs, 'initdb'), ['--pgdata', data, ...options], {
    ...user,
    stdio: 'ignore',
  })
  mkdirSync(dirname(cached), { recursive: true })
  const copy = mkdtempSync(`${cached}-`)
  execFileSync('cp', ['-a', data, join(copy, 'data')])
  try {
    renameSync(join(copy, 'data'), cached)
  } catch {
    // Another test filled the cache first.
  } finally {
    rmSync(copy, { recursive: true })
  }
}

/** Returns the ids of the `postgres` user, because PostgreSQL refuses to run as root. */
export function ordinaryUser(): { readonly uid: number; readonly gid: number } {
  const id = (flag: string): number =>
    Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}

export async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const address = probe.address()
  probe.close()
  await once(probe, 'close')
  return typeof address === 'object' && address !== null ? address.port : 0
}
