/**
 * Lets simulated nodes measure real drivers, PostgreSQL, sockets and the thread pool. Virtual time
 * advances only when every real operation has ended or is stuck, so a busy machine changes nothing.
 */
import { execFileSync } from 'node:child_process'
import type { EventEmitter } from 'node:events'
import { closeSync, openSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { Client, type ClientConfig, Pool } from 'pg'
import { currentScope, type Env } from '../../../../src/core/base/index.ts'
import { Database } from '../../../../src/core/storage/postgres/database.ts'
import { LockQueues, readLockQueues } from '../../../../src/core/storage/postgres/lock-queues.ts'
import type { WaitReport, WorkTable } from '../../../../src/core/telemetry/index.ts'
import type { Node } from '../../../../src/index.ts'
import { reportSessions } from '../../../../src/observe/recording/database-waits.ts'
import { DependencyMeters } from '../../../../src/observe/recording/dependency-meters.ts'
import { watchDrivers } from '../../../../src/observe/recording/drivers/watch-drivers.ts'
import { ThreadPoolProbe } from '../../../../src/observe/recording/thread-pool.ts'
import type { PostgresServer } from '../../../node/storage/postgres-server.ts'

type WatchedClient = Client & EventEmitter & { readonly readyForQuery?: boolean }

const ignore = () => {}

export class RealIo {
  readonly server: PostgresServer
  /** Each returns whether an operation is under way that will end by itself. */
  readonly busyChecks: (() => boolean)[] = []
  readonly closers: (() => unknown)[] = []
  readonly #database: Database
  readonly #clients: WatchedClient[] = []
  /** When each session began to wait for a lock, in virtual Unix seconds. */
  readonly #blockedSince = new Map<unknown, number>()
  #reads = 0
  #isClosed = false
  /** Whether a statement has ended since the locks were read, which may have released others. */
  #hasProgressed = false

  constructor(server: PostgresServer) {
    this.server = server
    const { url } = server
    this.#database = new Database({ url, node: 'app', connectionsMax: 2, onListening: ignore })
  }

  open(): Promise<void> {
    return this.#database.open()
  }

  /** Adds the sources of waits that only a real node has. */
  async measure(node: Node, at: number): Promise<void> {
    // Drivers find their node by the environment of the running code, and only that code has it.
    const found = Promise.withResolvers<Env>()
    node.register(`setup-${at}`, () => found.resolve(currentScope()?.site?.env as Env))
    const [env] = await Promise.all([found.promise, node.call(`setup-${at}`)])
    const table = node.debugWork() as WorkTable
    const meters = new DependencyMeters(env, table, undefined)
    const probe = new ThreadPoolProbe()
    meters.watchProcess()
    this.closers.push(watchDrivers(meters), () => meters.close())
    table.waits.add({ report: (to) => meters.reportWaits(to, [new URL(this.server.url).host]) })
    table.waits.add({ report: (to) => this.#awaited(probe.report(to)) })
    table.waits.add({ isShared: true, report: (to) => this.#awaited(this.#reportLocks(to)) })
  }

  pool(max: number, connectionString = this.server.url): Pool {
    const watch = (client: Client) => this.#watch(client as WatchedClient)
    class Watched extends Client {
      constructor(config: ClientConfig) {
        super(config)
        watch(this)
      }
    }
    const options = { connectionString, max, idleTimeoutMillis: 0, Client: Watched }
    return new Pool(options).on('error', ignore)
  }

  /** @param now The virtual time, in Unix seconds. */
  async settle(now: number): Promise<void> {
    await nextTurn()
    while (this.#reads > 0 || this.busyChecks.some((isBusy) => isBusy()) || this.#mayQuery()) {
      await sleep(1)
      if (this.#mayQuery()) await this.#noteBlocked(now)
    }
  }

  /** Leaves an empty database for the next chain. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const close of this.closers) await close()
    for (const client of this.#clients) client.connection.stream.destroy()
    for (const sql of ['DROP SCHEMA public CASCADE', 'CREATE SCHEMA public'])
      await this.#database.query(sql, [], 'work')
    await this.#database.close()
  }

  #watch(client: WatchedClient): void {
    // A pool would replace its connections, and run its backlog during the next chain.
    if (this.#isClosed) client.connect = () => new Promise(ignore)
    this.#clients.push(client)
    client.on('error', ignore)
    client.connection.on('readyForQuery', () => {
      this.#hasProgressed = true
      this.#blockedSince.delete(client.processID)
    })
  }

  #mayQuery(): boolean {
    return this.#clients.some(
      ({ processID, readyForQuery }) =>
        !readyForQuery && (this.#hasProgressed || !this.#blockedSince.has(processID)),
    )
  }

  async #noteBlocked(now: number): Promise<void> {
    this.#hasProgressed = false
    const sql = 'SELECT pid FROM pg_locks WHERE NOT granted'
    const rows = await this.#database.query<{ pid: number }>(sql, [], 'work')
    const known = new Map(this.#blockedSince)
    this.#blockedSince.clear()
    for (const { pid } of rows) this.#blockedSince.set(pid, known.get(pid) ?? now)
  }

  /** The server's ages are in real time, so they are replaced. */
  async #reportLocks(report: WaitReport): Promise<void> {
    const sessions = (await readLockQueues(this.#database)).sessions.map((session) => ({
      ...session,
      transactionMs: null,
      waitedMs: 1000 * (report.at - (this.#blockedSince.get(session.pid) ?? report.at)),
    }))
    reportSessions(report, new LockQueues(sessions), report.at)
  }

  #awaited(read: Promise<void>): Promise<void> {
    this.#reads++
    return read.finally(() => this.#reads--)
  }
}

/**
 * Opening a pipe takes a thread until the other end is opened.
 * @returns A function that frees the threads.
 */
export function fillThreadPool(pipe: string): () => Promise<void> {
  execFileSync('mkfifo', [pipe])
  const threads = Number(process.env.UV_THREADPOOL_SIZE ?? 4)
  const opening = Array.from({ length: threads }, () => open(pipe, 'r'))
  return async () => {
    const writer = openSync(pipe, 'r+')
    for (const file of await Promise.all(opening)) await file.close()
    closeSync(writer)
    rmSync(pipe)
  }
}
