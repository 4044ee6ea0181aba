/**
 * The connections of a node to one PostgreSQL server, and the settings that its statements need.
 */
import type { Pool, PoolClient } from 'pg'
import { keepsSession } from './pooler.ts'

export const CONNECTIONS_MAX = 10
const CONNECT_MS = 5_000
/** A server that does not answer within this time counts as unreachable. */
const ANSWER_MS = 30_000
/**
 * The server gives up before the node does. Otherwise it could still store a message after its
 * sender heard that it was not stored.
 * https://www.postgresql.org/docs/current/runtime-config-client.html, statement_timeout
 */
const STATEMENT_SECONDS = 25
/**
 * The TCP keep-alive delay. It is shorter than the time after which firewalls drop an idle
 * connection.
 */
const KEEP_ALIVE_MS = 60_000

/**
 * A queue is empty one moment and long the next, and statistics follow minutes later. So the
 * planner is told to always use the indexes that are made for the statements. A shorter timeout
 * that an administrator has set stays in force.
 */
const settingsFor = (scope: 'SESSION' | 'LOCAL'): string => `
  SET ${scope} jit = off;
  SET ${scope} enable_seqscan = off;
  SET ${scope} enable_hashjoin = off;
  SET ${scope} enable_mergejoin = off;
  SET ${scope} plan_cache_mode = force_generic_plan;
  SELECT set_config('statement_timeout', '${STATEMENT_SECONDS}s', ${scope === 'LOCAL'})
  WHERE current_setting('statement_timeout')::interval
    NOT BETWEEN interval '1 ms' AND interval '${STATEMENT_SECONDS} s'`

/**
 * The statements rely on row locks, and on seeing the latest version of a row once they have its
 * lock. At a stricter isolation level they would fail whenever two nodes access the same row
 * concurrently.
 */
const SET_UP_SESSION = `
  SET default_transaction_isolation = 'read committed';
  ${settingsFor('SESSION')}`
/** The idle timeout releases the locks of a node that freezes before it has sent its `COMMIT`. */
const BEGIN = `
  BEGIN ISOLATION LEVEL READ COMMITTED;
  SET LOCAL idle_in_transaction_session_timeout = '5s';
  ${settingsFor('LOCAL')}`

export interface ConnectionOptions {
  /** The name that `pg_stat_activity` shows. It is undefined if the URL sets a name. */
  readonly applicationName: string | undefined
  readonly connectMs: number | undefined
}

export class Connections {
  /** The URL in the form that the driver takes. */
  readonly url: string
  /**
   * Whether each connection keeps its own server session. This is false behind a pooler in
   * transaction mode, where settings, prepared statements and `LISTEN` would end up in a session
   * that other applications use.
   */
  readonly hasSessions: boolean
  readonly isReadOnly: boolean
  readonly transport: Pick<PoolClient, 'host' | 'ssl'>
  readonly #pool: Pool
  /**
   * The setup SQL. It runs once in each session, or at the start of each transaction if there are
   * no sessions.
   */
  readonly #setUp: string
  /**
   * Maps SQL text to the name of its prepared statement. The server plans a named statement only
   * once per connection.
   */
  readonly #names = new Map<string, string>()
  /** The connections whose session has been set up. */
  readonly #sessions = new WeakSet<PoolClient>()

  /** Connects, and finds out what kind of server the URL leads to. */
  static async open(url: string, options: ConnectionOptions): Promise<Connections> {
    const pool = await createPool(url, options)
    try {
      const client = await pool.connect()
      try {
        const hasSessions = await keepsSession(pool, client)
        const { rows } = await client.query<{ isReadOnly: boolean }>(
          `SELECT current_setting('transaction_read_only')::boolean AS "isReadOnly"`,
        )
        return new Connections(url, pool, options, {
          hasSessions,
          isReadOnly: rows[0]?.isReadOnly === true,
          transport: { host: client.host, ssl: client.ssl },
        })
      } finally {
        client.release()
      }
    } catch (error) {
      await pool.end()
      throw error
    }
  }

  private constructor(
    url: string,
    pool: Pool,
    { applicationName }: ConnectionOptions,
    found: Pick<Connections, 'hasSessions' | 'isReadOnly' | 'transport'>,
  ) {
    this.url = url
    this.#pool = pool
    this.hasSessions = found.hasSessions
    this.isReadOnly = found.isReadOnly
    this.transport = found.transport
    const [setUp, scope] = found.hasSessions ? [SET_UP_SESSION, 'SESSION'] : [BEGIN, 'LOCAL']
    // PgBouncer would pass a name that is given at login on to the next user of the session.
    const name = applicationName?.replace(/['\\\0]/g, '?')
    this.#setUp = name === undefined ? setUp : `${setUp}; SET ${scope} application_name = '${name}'`
  }

  /** The number of connections in use, plus the callers that wait for one. */
  get used(): number {
    return this.#pool.totalCount - this.#pool.idleCount + this.#pool.waitingCount
  }

  /** Returns a connection, whose session is set up if it has one. The caller must release it. */
  async connect(): Promise<PoolClient> {
    const client = await this.#pool.connect()
    if (!this.hasSessions || this.#sessions.has(client)) return client
    try {
      await client.query(this.#setUp)
    } catch (error) {
      client.release(true)
      throw error
    }
    this.#sessions.add(client)
    return client
  }

  /** Runs one statement in a transaction of its own. */
  async query<Row>(text: string, values: readonly unknown[]): Promise<Row[]> {
    const client = await this.connect()
    try {
      const rows = await (this.hasSessions
        ? this.#queryInSession<Row>(client, text, [...values])
        : queryInTransaction<Row>(client, this.#setUp, text, [...values]))
      client.release()
      return rows
    } catch (error) {
      // Discard the connection. Its replacement also reaches the new primary if a failover has
      // moved the address.
      client.release(true)
      throw error
    }
  }

  end(): Promise<void> {
    return this.#pool.end()
  }

  async #queryInSession<Row>(client: PoolClient, text: string, values: unknown[]): Promise<Row[]> {
    const name = this.#names.get(text) ?? `mpreg_${this.#names.size}`
    this.#names.set(text, name)
    return (await client.query<Row>({ name, text, values })).rows
  }
}

/**
 * Pipelines `BEGIN`, the statement and `COMMIT`, so they cost one round trip and no lock is held
 * while the server waits for the node. If the statement fails, the server treats `COMMIT` as a
 * rollback.
 */
async function queryInTransaction<Row>(
  client: PoolClient,
  begin: string,
  text: string,
  values: unknown[],
): Promise<Row[]> {
  const parts = [client.query(begin), client.query<Row>({ text, values }), client.query('COMMIT')]
  await Promise.allSettled(parts)
  const [, result] = await Promise.all(parts)
  return result?.rows as Row[]
}

async function createPool(url: string, { connectMs }: ConnectionOptions): Promise<Pool> {
  const { Pool } = await import('pg')
  const pool = new Pool({
    connectionString: url,
    max: CONNECTIONS_MAX,
    connectionTimeoutMillis: connectMs ?? CONNECT_MS,
    query_timeout: ANSWER_MS,
    keepAlive: true,
    keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
    pipeline: true,
    // When a connection breaks, its statement rejects. The event that follows needs no handling.
    onConnect: async (client) => client.on('error', () => {}),
    types: { getTypeParser: (type: number) => PARSERS.get(type) ?? ((text: string) => text) },
  })
  // An idle connection that breaks is replaced by the next call.
  pool.on('error', () => {})
  return pool
}

/**
 * Returns a warning, unless the connection is encrypted, stays on this host, or is unencrypted on
 * purpose.
 */
export function encryptionRemark(
  { host, ssl }: Pick<PoolClient, 'host' | 'ssl'>,
  url: string,
): string | undefined {
  const isMeant = /[?&]sslmode=disable(?:&|$)/.test(url) || process.env.PGSSLMODE === 'disable'
  if (ssl || isMeant || isThisMachine(host)) return undefined
  return `messages travel to PostgreSQL at ${host} without encryption: add ?sslmode=verify-full to its URL, or ?sslmode=disable if that is meant`
}

/** A host that starts with a slash is the path of a Unix socket. */
function isThisMachine(host: string): boolean {
  return host === '' || /^(?:\/|localhost$|127\.|::1$)/.test(host)
}

/**
 * The keys are type ids:
 * https://github.com/postgres/postgres/blob/master/src/include/catalog/pg_type.dat
 */
const PARSERS: ReadonlyMap<number, (text: string) => unknown> = new Map<
  number,
  (text: string) => unknown
>([
  [16, (text) => text === 't'],
  [20, Number],
  [23, Number],
  [701, Number],
])
