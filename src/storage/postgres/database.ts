/**
 * The database that a URL names. If the URL lists several servers, the node uses the first one that
 * accepts writes, and chooses again when that server fails or becomes a standby.
 */
import type { PoolClient } from 'pg'
import { StorageError, storageClosed } from '../errors.ts'
import { type ConnectionOptions, Connections } from './connections.ts'
import { sharedError, sqlStateOf } from './postgres-error.ts'
import { type Server, serversOf } from './servers.ts'

const DEADLOCK = '40P01'
const REFUSED_BY_RULE = '28000'
/** The server has rolled back the victim of a deadlock, so running it again is safe. */
const ATTEMPTS_MAX = 3

export class Database {
  /** Describes the database in log and error messages. */
  readonly place: string
  readonly #servers: readonly Server[]
  readonly #options: ConnectionOptions
  readonly #onFailover: () => void
  /**
   * The connections to the current server. They exist only between {@link open} and {@link close}.
   */
  #current: Connections | undefined
  #failover: Promise<void> | undefined

  /**
   * @param onFailover Called after a failover. It must release the connections that {@link session}
   *   has returned.
   */
  constructor(url: string, node: string, onFailover: () => void) {
    const { connectMs, hasApplicationName, place, servers } = serversOf(url)
    this.place = place
    this.#servers = servers
    this.#options = { connectMs, applicationName: hasApplicationName ? undefined : `mpreg ${node}` }
    this.#onFailover = onFailover
  }

  get connectionsUsed(): number {
    return this.#current?.used ?? 0
  }

  async open(): Promise<Connections> {
    this.#current = await this.#choose()
    return this.#current
  }

  /** Runs one statement in a transaction of its own, and rejects with the driver's errors. */
  async query<Row>(sql: string, values: readonly unknown[]): Promise<Row[]> {
    for (let attempt = 1; ; attempt++) {
      const connections = this.#connections()
      try {
        return await connections.query<Row>(sql, values)
      } catch (error) {
        if (sqlStateOf(error) === DEADLOCK && attempt < ATTEMPTS_MAX) continue
        this.#failed(connections, error)
        throw error
      }
    }
  }

  /** Runs a statement on a new connection, even if all connections of the pool are blocked. */
  async queryApart<Row>(sql: string): Promise<Row[]> {
    const connections = await Connections.open(this.#connections().url, this.#options)
    try {
      return await connections.query<Row>(sql, [])
    } finally {
      await connections.end()
    }
  }

  /** Returns a connection that keeps its session, or undefined if a pooler allows none. */
  async session(): Promise<PoolClient | undefined> {
    const connections = this.#connections()
    if (!connections.hasSessions) return undefined
    try {
      return await connections.connect()
    } catch (error) {
      this.#failed(connections, error)
      throw error
    }
  }

  async close(): Promise<void> {
    const last = this.#current
    this.#current = undefined
    await last?.end()
  }

  #connections(): Connections {
    if (this.#current === undefined) throw storageClosed()
    return this.#current
  }

  /** Starts the search for another server if the error may mean that this one is lost. */
  #failed(connections: Connections, error: unknown): void {
    if (this.#servers.length === 1 || connections !== this.#current) return
    const failure = sharedError(error, this.place)
    if (!(failure instanceof StorageError) || failure.code !== 'storage_unavailable') return
    // Statements time out on locks in normal operation, and that says nothing about the server.
    if (sqlStateOf(error) === '55P03') return
    this.#failover ??= this.#failOver(connections)
      // The next statement that fails starts another search.
      .catch(() => {})
      .finally(() => {
        this.#failover = undefined
      })
  }

  async #failOver(old: Connections): Promise<void> {
    const chosen = await this.#choose()
    if (this.#current !== old || chosen.url === old.url) return chosen.end()
    this.#current = chosen
    this.#onFailover()
    void old.end().catch(() => {})
  }

  async #choose(): Promise<Connections> {
    const [only, ...others] = this.#servers
    if (only !== undefined && others.length === 0) return this.#connect(only)
    const errors: unknown[] = []
    for (const server of this.#servers) {
      try {
        const connections = await this.#connect(server)
        if (!connections.isReadOnly) return connections
        await connections.end()
      } catch (error) {
        errors.push(error)
      }
    }
    // Prefer an error that a server sent, such as a wrong password. It is more useful than the
    // error for a server that is down.
    throw (
      errors.find((error) => 'severity' in Object(error)) ??
      errors[0] ??
      new StorageError('storage_unavailable', `${this.place} has no server that accepts writes`)
    )
  }

  async #connect({ fallbackUrl, url }: Server): Promise<Connections> {
    try {
      return await Connections.open(url, this.#options)
    } catch (error) {
      // The driver gives no code to a server's refusal to encrypt.
      const isRefused =
        sqlStateOf(error) === REFUSED_BY_RULE || String(error).includes('does not support SSL')
      if (fallbackUrl === undefined || !isRefused) throw error
      return Connections.open(fallbackUrl, this.#options)
    }
  }
}
