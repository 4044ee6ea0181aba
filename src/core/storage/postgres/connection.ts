/** One connection to PostgreSQL, with the settings that the statements need. */
import type { Client } from 'pg'
import type { Server } from './servers.ts'

/** A server that does not answer within this time counts as unreachable. */
export const ANSWER_MS = 30_000
/**
 * The server gives up before the node does. Otherwise it could still store a message after its
 * sender heard that it was not stored.
 * https://www.postgresql.org/docs/current/runtime-config-client.html, statement_timeout
 */
export const STATEMENT_SECONDS = 25
/**
 * The TCP keep-alive delay. It is shorter than the time after which firewalls drop an idle
 * connection.
 */
const KEEP_ALIVE_MS = 60_000
/** How long the server has to confirm the end of a connection. */
const GOODBYE_MS = 1_000

/** A statement with a limit of its own gets this much longer for its answer. */
const ANSWER_GRACE_MS = 1_000

type Scope = 'SESSION' | 'LOCAL'

/** A shorter timeout that an administrator has set stays in force. */
const limitTo = (ms: number, scope: Scope): string => `
  SELECT set_config('statement_timeout', '${ms}', ${scope === 'LOCAL'})
  WHERE current_setting('statement_timeout')::interval
    NOT BETWEEN interval '1 ms' AND interval '${ms} ms'`

/**
 * A queue is empty one moment and long the next, and statistics follow minutes later. So the
 * planner is told to always use the indexes that are made for the statements. A bitmap scan does
 * not mark the entries of dead rows, so each one would visit those rows again.
 */
const settingsFor = (scope: Scope): string => `
  SET ${scope} jit = off;
  SET ${scope} enable_seqscan = off;
  SET ${scope} enable_bitmapscan = off;
  SET ${scope} enable_hashjoin = off;
  SET ${scope} enable_mergejoin = off;
  SET ${scope} plan_cache_mode = force_generic_plan;
  SET ${scope} extra_float_digits = 3;
  SET ${scope} standard_conforming_strings = on;
  SET ${scope} array_nulls = on;
  ${limitTo(STATEMENT_SECONDS * 1000, scope)}`

/**
 * The statements rely on row locks, and on seeing the latest version of a row once they have its
 * lock. At a stricter isolation level they would fail whenever two nodes access the same row
 * concurrently.
 */
const SET_UP_SESSION = `
  SET default_transaction_isolation = 'read committed';
  ${settingsFor('SESSION')}`
/** The idle timeout releases the locks of a node that freezes before it has sent its `COMMIT`. */
export const BEGIN = `
  BEGIN ISOLATION LEVEL READ COMMITTED;
  SET LOCAL idle_in_transaction_session_timeout = '5s';
  ${settingsFor('LOCAL')}`

/** How many connections the server, the user and the database admit. The last two may be NULL. */
export const CONNECTION_LIMITS = `
  current_setting('max_connections')::integer
    - current_setting('superuser_reserved_connections')::integer
    - coalesce(current_setting('reserved_connections', true)::integer, 0),
  (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
  (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())`

/** This only reads, so it leaves nothing in a session that other applications use. */
const PROBE = `
  SELECT pg_backend_pid() AS pid,
    current_setting('transaction_read_only')::boolean AS "isReadOnly",
    least(${CONNECTION_LIMITS}) AS admitted`

interface Probed {
  readonly pid: number
  readonly isReadOnly: boolean
  readonly admitted: number
}

interface Wanted {
  readonly applicationName: string | undefined
  readonly isReadOnly: boolean
}

/** Maps SQL text to the name of its prepared statement, which the server plans only once. */
type StatementNames = Map<string, string>

export class PostgresConnection {
  readonly client: Client
  /**
   * Whether the connection is proved to lead straight to one session of the server. Behind a
   * pooler, settings, prepared statements and `LISTEN` could end up in a session that other
   * applications use, and no probe can tell the pooler's mode for certain.
   */
  readonly isDirect: boolean
  readonly isReadOnly: boolean
  /** How many connections the server admits for this user and database. */
  readonly admitted: number
  /** The setup SQL. It runs once on a direct connection, and otherwise in each transaction. */
  readonly #setUp: string
  readonly #names: StatementNames = new Map()
  /**
   * Whether a time limit may stay in the session until a statement needs another. Set this only if
   * all further statements go through {@link query}.
   */
  keepsLimit = false
  #sessionLimitMs: number | undefined = STATEMENT_SECONDS * 1000

  /** @param applicationName The name that `pg_stat_activity` shows, unless the URL sets one. */
  static async open(
    server: Server,
    applicationName: string | undefined,
    { isReadOnly = false }: { readonly isReadOnly?: boolean } = {},
  ): Promise<PostgresConnection> {
    const client = await server.connect({
      query_timeout: ANSWER_MS,
      keepAlive: true,
      keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
      pipeline: true,
      types: TYPES,
    })
    try {
      const [probed] = (await client.query<Probed>(PROBE)).rows as [Probed]
      const connection = new PostgresConnection(client, probed, { applicationName, isReadOnly })
      if (connection.isDirect) await client.query(connection.#setUp)
      return connection
    } catch (error) {
      client.connection.stream.destroy()
      throw error
    }
  }

  private constructor(client: Client, probed: Probed, { applicationName, isReadOnly }: Wanted) {
    this.client = client
    // At login, a server reports the process id of the session, whereas a pooler invents one.
    this.isDirect = probed.pid === client.processID
    this.isReadOnly = probed.isReadOnly
    this.admitted = probed.admitted
    const [usual, scope] = this.isDirect ? [SET_UP_SESSION, 'SESSION'] : [BEGIN, 'LOCAL']
    const readOnly = this.isDirect ? 'default_transaction_read_only' : 'transaction_read_only'
    const setUp = isReadOnly ? `${usual}; SET ${scope} ${readOnly} = on` : usual
    // PgBouncer would pass a name that is given at login on to the next user of the session.
    const name = applicationName?.replace(/['\\\0]/g, '?')
    this.#setUp = name === undefined ? setUp : `${setUp}; SET ${scope} application_name = '${name}'`
  }

  /**
   * Runs one statement in a transaction of its own.
   * @param limitMs A shorter time limit than usual. The server must enforce it, because a session
   *   that waits for a lock does not notice that the node has closed its connection.
   */
  async query<Row>(text: string, values: readonly unknown[], limitMs?: number): Promise<Row[]> {
    const { client } = this
    const answerMs = limitMs === undefined ? ANSWER_MS : limitMs + ANSWER_GRACE_MS
    const statement = { text, values: values as unknown[], query_timeout: answerMs }
    if (this.isDirect && (limitMs === undefined || this.keepsLimit)) {
      const limited = this.#limitSession(limitMs ?? STATEMENT_SECONDS * 1000, answerMs)
      const result = client.query<Row>({ ...statement, name: this.#nameOf(text) })
      if (limited !== undefined) await Promise.allSettled([limited, result])
      return (await result).rows
    }
    const begin = this.isDirect ? BEGIN : this.#setUp
    const setUp = limitMs === undefined ? begin : `${begin}; ${limitTo(limitMs, 'LOCAL')}`
    // The three parts are pipelined, so they cost one round trip, and no lock is held while the
    // server waits for the node. If the statement fails, the server treats COMMIT as a rollback.
    const parts = [
      client.query({ text: setUp, query_timeout: answerMs }),
      client.query<Row>(statement),
      client.query({ text: 'COMMIT', query_timeout: answerMs }),
    ]
    await Promise.allSettled(parts)
    const [, result] = await Promise.all(parts)
    return result?.rows as Row[]
  }

  /** Closes the connection, even if the server does not answer. Never rejects. */
  async end(): Promise<void> {
    const timer = setTimeout(() => this.client.connection.stream.destroy(), GOODBYE_MS)
    await this.client.end().catch(() => {})
    clearTimeout(timer)
  }

  /** Returns undefined if the session has that limit already. */
  #limitSession(limitMs: number, answerMs: number): Promise<void> | undefined {
    if (this.#sessionLimitMs === limitMs) return undefined
    this.#sessionLimitMs = undefined
    const text = `RESET statement_timeout; ${limitTo(limitMs, 'SESSION')}`
    return this.client.query({ text, query_timeout: answerMs }).then(() => {
      this.#sessionLimitMs = limitMs
    })
  }

  #nameOf(text: string): string {
    const known = this.#names.get(text)
    if (known !== undefined) return known
    const name = `mpreg_${this.#names.size}`
    this.#names.set(text, name)
    return name
  }
}

/** Replaces the driver's parsers, which an application may have changed for its whole process. */
export const TYPES = {
  getTypeParser: (type: number) => PARSERS.get(type) ?? ((text: string) => text),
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
  [1700, Number],
])
