/** The servers, users and clues that several of these incidents share. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { type IncomingMessage, request, type Server } from 'node:http'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { findProgram } from '../../../../support/installed-programs.ts'
import { ERROR_RATE_ALERT, LATENCY_ALERT, THROUGHPUT_ALERT } from '../harness/judge.ts'
import type { Role } from '../harness/scenario.ts'

/** Redis and MariaDB listen here, because the application uses the shared port on 127.0.0.1. */
export const SERVER_HOST = '127.0.0.2'

export const ALERTS = [ERROR_RATE_ALERT, LATENCY_ALERT, THROUGHPUT_ALERT] as const
export const REDIS = /redis|127\.0\.0\.2:\d+/i
export const MYSQL = /mysql|mariadb|127\.0\.0\.2:\d+/i
export const POSTGRES = /postgres|127\.0\.0\.1:\d+/i
export const SLOW_OR_BLOCKED = /slow|latency|\btakes?\b|\btook\b|longer|\d ?m?s\b|block|wait|busy/i

/** A sentence that matches this blames the fabric's own storage or the links between its nodes. */
export const FABRIC_AT_FAULT = /storage operations|partition|node \S+ is (down|unreachable)/i

/** Opens a connection on first use, because the servers start after the replicas. */
export function lazily<T>(open: () => Promise<T>): () => Promise<T> {
  let opened: Promise<T> | undefined
  return () => {
    opened ??= open()
    return opened
  }
}

/** Starts a server that the kernel kills when this process ends, even after a SIGKILL. */
function startServer(command: readonly string[]): Promise<void> {
  const server = spawn('setpriv', ['--pdeathsig', 'KILL', ...command])
  let output = ''
  return new Promise((resolve, reject) => {
    for (const stream of [server.stdout, server.stderr])
      stream.setEncoding('utf8').on('data', (part) => {
        output = `${output}${part}`.slice(-4_000)
        if (/ready (to accept|for) connections/i.test(output)) resolve()
      })
    server.once('error', reject)
    server.once('close', () => reject(new Error(`${command[0]} did not start: ${output}`)))
  })
}

export function startRedis({ folder, httpPort }: Role, ...options: string[]): Promise<void> {
  return startServer([
    'redis-server',
    ...['--bind', SERVER_HOST, '--port', String(httpPort), '--dir', folder, '--save', ''],
    ...options,
  ])
}

export async function redisOf({ httpPort }: Role) {
  const { createClient } = await import('redis')
  return createClient({ socket: { host: SERVER_HOST, port: httpPort } })
    .on('error', () => {})
    .connect()
}

/** Starts MariaDB with the database `shop`, and runs `migration` in it. */
export async function startMysql(
  role: Role,
  migration: string,
  ...options: string[]
): Promise<void> {
  const data = join(role.folder, 'data')
  mkdirSync(join(data, 'shop'), { recursive: true })
  await startServer([
    findProgram('mariadbd') ?? '/usr/sbin/mariadbd',
    '--no-defaults',
    `--datadir=${data}`,
    `--socket=${join(data, 'socket')}`,
    `--user=${userInfo().username}`,
    `--bind-address=${SERVER_HOST}`,
    `--port=${role.httpPort}`,
    '--innodb-log-file-size=4M',
    '--innodb-flush-log-at-trx-commit=0',
    // Without accounts, the server needs no system tables and starts in an empty folder.
    '--skip-grant-tables',
    ...options,
  ])
  const pool = await mysqlPoolOf(role)
  await pool.query(migration)
  await pool.end()
}

export async function mysqlPoolOf({ httpPort }: Role) {
  const { createPool } = await import('mysql2/promise')
  return createPool({
    host: SERVER_HOST,
    port: httpPort,
    user: 'shop',
    database: 'shop',
    connectionLimit: 4,
  })
}

/** Listens on the port that all replicas share, and finishes its requests in a graceful stop. */
export async function listen(server: Server, role: Role): Promise<void> {
  server.listen({ host: '127.0.0.1', port: role.httpPort, reusePort: true })
  await once(server, 'listening')
  role.onStop(() => once(server.close(), 'close'))
}

/**
 * Sends a request such as `POST /orders`, and rejects if the status is 400 or above. Each request
 * has its own connection, so that the kernel spreads the requests over the replicas.
 */
export async function visit(
  { httpPort }: Role,
  line: string,
  body?: object,
  headers: Readonly<Record<string, string>> = {},
): Promise<void> {
  const [method, path] = line.split(' ')
  const sent = request({
    host: '127.0.0.1',
    port: httpPort,
    method,
    path,
    agent: false,
    headers: { ...(body && { 'content-type': 'application/json' }), ...headers },
  }).end(body && JSON.stringify(body))
  const [response] = (await once(sent, 'response')) as [IncomingMessage]
  // A reset after the headers is emitted on the request too. Reading the body reports it.
  sent.on('error', () => {})
  const answer = await text(response)
  if ((response.statusCode ?? 0) >= 400)
    throw new Error(`status ${response.statusCode}: ${answer.slice(0, 400)}`)
}
