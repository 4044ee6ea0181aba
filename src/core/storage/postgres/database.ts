/**
 * The database that a URL names. If the URL lists several servers, the node uses the first one that
 * accepts writes, and chooses again when that server fails or becomes a standby.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { describeThrown } from '../../base/index.ts'
import { StorageError, storageClosed } from '../errors.ts'
import { chooseServer } from './choose-server.ts'
import { PostgresConnection } from './connection.ts'
import { CONNECTIONS_MIN, connectionBudget } from './connection-budget.ts'
import { ConnectionPool, PoolTimeoutError, type Urgency } from './connection-pool.ts'
import {
  asStorageError,
  DEADLOCK,
  DEADLOCK_ATTEMPTS_MAX,
  isFull,
  leavesConnectionUsable,
  sqlStateOf,
} from './postgres-error.ts'
import { type Server, serversOf } from './servers.ts'

export interface DatabaseOptions {
  readonly url: string
  /** The node's name, which `pg_stat_activity` shows. */
  readonly node: string
  /** If undefined, the node takes its share of what the server admits. */
  readonly connectionsMax: number | undefined
  /** If true, the server refuses every write, whatever the user's rights are. */
  readonly isReadOnly?: boolean
  /** If true, one connection serves all statements until {@link Database.expand} is called. */
  readonly isSingle?: boolean | undefined
  /** Called for each direct connection that becomes the reserved one, so that it can listen. */
  onListening(connection: PostgresConnection): void
}

/** @param ranMs Undefined if the statement got no connection. */
export type StatementObserver = (
  waitMs: number,
  ranMs: number | undefined,
  failure: string | undefined,
) => void

/**
 * A firewall can drop a connection without telling either end. Only an unanswered heartbeat reveals
 * that, so it does not wait as long as other statements.
 */
const HEARTBEAT_LIMIT_MS = 4_000
/** How long a starting node waits for a full server, where an old replica may be about to stop. */
const START_MS = 30_000
const START_PAUSE_MS = 500

export class Database {
  /** Describes the database in log and error messages. */
  readonly place: string
  /** What the node should log about its URL, once it has connected. */
  readonly warnings: ReadonlySet<string>
  readonly #servers: readonly Server[]
  readonly #options: DatabaseOptions
  readonly #applicationName: string | undefined
  /** This exists only between {@link open} and {@link close}. */
  #current: { readonly server: Server; readonly pool: ConnectionPool } | undefined
  #failover: Promise<void> | undefined
  #latest: PostgresConnection | undefined
  #isSingle: boolean
  /** The number of live nodes, or undefined until it is known. */
  nodes: number | undefined
  observer: StatementObserver | undefined

  constructor(options: DatabaseOptions) {
    const { hasApplicationName, place, servers, warnings } = serversOf(options.url)
    this.place = place
    this.warnings = warnings
    this.#servers = servers
    this.#options = options
    this.#isSingle = options.isSingle === true
    this.#applicationName = hasApplicationName ? undefined : `mpreg ${options.node}`
  }

  /** The reserved connection, plus those that the work of the last seconds has needed. */
  get connectionsUsed(): number {
    return Math.min(this.connectionsMax, 1 + Math.floor(this.#current?.pool.load ?? 0))
  }

  get connectionsMax(): number {
    const { connectionsMax } = this.#options
    if (connectionsMax !== undefined) return connectionsMax
    if (this.#latest === undefined || this.nodes === undefined) return CONNECTIONS_MIN
    return connectionBudget(this.#latest, this.nodes)
  }

  /**
   * Connects. It resolves once the node has a connection for its work, and its reserved one unless
   * it begins with a single connection.
   * @param waitMs How long it keeps trying while the server admits no more connections.
   */
  async open(waitMs = START_MS): Promise<void> {
    for (const endMs = performance.now() + waitMs; ; await sleep(START_PAUSE_MS)) {
      try {
        if (this.#current === undefined) this.#use(...(await this.#choose()))
        return await this.withConnection(async () => {})
      } catch (error) {
        // A pooler in session mode does not refuse a client for which it has no session. It waits.
        const refusal = refusalIn(error) ?? (error instanceof PoolTimeoutError ? error : undefined)
        if (refusal === undefined) throw error
        // Nodes that each kept one connection could keep each other from ever getting a second.
        await this.close()
        if (performance.now() > endMs) throw this.#full(refusal)
      }
    }
  }

  /** See {@link ConnectionPool.expand}. It never rejects. */
  async expand(): Promise<void> {
    this.#isSingle = false
    await this.#current?.pool.expand()
  }

  /** Runs one statement in a transaction of its own, and rejects with the driver's errors. */
  async query<Row>(
    sql: string,
    values: readonly unknown[],
    urgency: Urgency = 'work',
  ): Promise<Row[]> {
    const limitMs = urgency === 'heartbeat' ? HEARTBEAT_LIMIT_MS : undefined
    for (let attempt = 1; ; attempt++) {
      const askedMs = performance.now()
      let begunMs: number | undefined
      try {
        const rows = await this.withConnection((one) => {
          begunMs = performance.now()
          return one.query<Row>(sql, values, limitMs)
        }, urgency)
        this.#observe(askedMs, begunMs, undefined)
        return rows
      } catch (error) {
        this.#observe(askedMs, begunMs, failureText(error))
        if (sqlStateOf(error) !== DEADLOCK || attempt === DEADLOCK_ATTEMPTS_MAX) throw error
      }
    }
  }

  async withConnection<T>(
    use: (connection: PostgresConnection) => Promise<T>,
    urgency: Urgency = 'work',
  ): Promise<T> {
    if (this.#current === undefined) throw storageClosed()
    const { pool } = this.#current
    let connection: PostgresConnection | undefined
    try {
      connection = await pool.acquire(urgency)
      const result = await use(connection)
      pool.release(connection)
      return result
    } catch (error) {
      // A new connection also reaches the new primary if a failover has moved the address.
      if (connection !== undefined) pool.release(connection, !leavesConnectionUsable(error))
      const refusal = refusalIn(error)
      if (refusal !== undefined) throw this.#full(refusal)
      this.#failed(pool, error)
      throw error
    }
  }

  async close(): Promise<void> {
    const last = this.#current
    this.#current = undefined
    await last?.pool.end()
  }

  #observe(askedMs: number, begunMs: number | undefined, failure: string | undefined): void {
    const nowMs = performance.now()
    this.observer?.((begunMs ?? nowMs) - askedMs, begunMs && nowMs - begunMs, failure)
  }

  #use(server: Server, first: PostgresConnection): void {
    const pool = new ConnectionPool(first, {
      open: () => this.#connect(server),
      limit: () => this.connectionsMax,
      isSingle: this.#isSingle,
      onReserved: (connection) => {
        connection.keepsLimit = true
        if (connection.isDirect) this.#options.onListening(connection)
      },
    })
    this.#current = { server, pool }
  }

  #full(refusal: Error): StorageError {
    return new StorageError(
      'storage_unavailable',
      `${this.place} admits no more connections (${refusal.message}), and a node needs at least two: raise the server's limit, use a pooler, or lower database_connections_max and the size of the application's own pools`,
      { cause: refusal },
    )
  }

  /** Starts the search for another server if the error may mean that this one is lost. */
  #failed(pool: ConnectionPool, error: unknown): void {
    if (this.#servers.length === 1 || pool !== this.#current?.pool) return
    const failure = asStorageError(error, this.place)
    if (!(failure instanceof StorageError) || failure.code !== 'storage_unavailable') return
    // Statements time out on locks in normal operation, and that says nothing about the server.
    if (sqlStateOf(error) === '55P03') return
    this.#failover ??= this.#failOver(pool)
      // The next statement that fails starts another search.
      .catch(() => {})
      .finally(() => {
        this.#failover = undefined
      })
  }

  async #failOver(old: ConnectionPool): Promise<void> {
    const [server, connection] = await this.#choose()
    if (this.#current?.pool !== old || this.#current.server === server) return connection.end()
    this.#use(server, connection)
    void old.end()
  }

  #choose(): Promise<[Server, PostgresConnection]> {
    return chooseServer({ place: this.place, servers: this.#servers }, (one) => this.#connect(one))
  }

  async #connect(server: Server): Promise<PostgresConnection> {
    this.#latest = await PostgresConnection.open(server, this.#applicationName, this.#options)
    return this.#latest
  }
}

/** Returns the server's refusal of a further connection, if that is what caused the error. */
function refusalIn(error: unknown): Error | undefined {
  const isWrapped = error instanceof PoolTimeoutError || error instanceof StorageError
  const cause = isWrapped ? error.cause : error
  return isFull(cause) ? (cause as Error) : undefined
}

/** The message of an error about data, or of one that a trigger has raised, may quote a value. */
function failureText(error: unknown): string {
  const code = String(sqlStateOf(error))
  return /^(?:22|23|P0)/.test(code) ? `SQLSTATE ${code}` : describeThrown(error).message
}
