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

type Settings = Readonly<Record<string, string>>

/**
 * A queue is empty one moment and long the next, and statistics follow minutes later. So the
 * planner is told to always use the indexes that are made for the statements. A bitmap scan does
 * not mark the entries of dead rows, so each one would visit those rows again.
 */
const SETTINGS: Settings = {
  jit: 'off',
  enable_seqscan: 'off',
  enable_bitmapscan: 'off',
  enable_hashjoin: 'off',
  enable_mergejoin: 'off',
  plan_cache_mode: 'force_generic_plan',
  extra_float_digits: '3',
  standard_conforming_strings: 'on',
  array_nulls: 'on',
}

const setLocally = (settings: Settings): string =>
  Object.entries(settings)
    .map(([name, value]) => `SET LOCAL ${name} = '${value}';`)
    .join('\n  ')

/**
 * The statements rely on row locks, and on seeing the latest version of a row once they have its
 * lock. At a stricter isolation level they would fail whenever two nodes access the same row
 * concurrently. The idle timeout releases the locks of a node that freezes before it has sent its
 * `COMMIT`.
 */
export const BEGIN = `
  BEGIN ISOLATION LEVEL READ COMMITTED;
  SET LOCAL idle_in_transaction_session_timeout = '5s';
  ${setLocally(SETTINGS)}
  ${limitTo(STATEMENT_SECONDS * 1000, 'LOCAL')}`

/** How many connections the server, the user and the database admit. The last two may be NULL. */
export const CONNECTION_LIMITS = `
  current_setting('max_connections')::integer
    - current_setting('superuser_reserved_connections')::integer
    - coalesce(current_setting('reserved_connections', true)::integer, 0),
  (SELECT nullif(rolconnlimit, -1) FROM pg_roles WHERE rolname = session_user),
  (SELECT nullif(datconnlimit, -1) FROM pg_database WHERE datname = current_database())`

/**
 * Examines the session, and sets it up if the connection is direct. At login, a server reports the
 * process id of the session, whereas a pooler invents one. Behind a pooler this only reads, so it
 * leaves nothing in a session that other applications use.
 */
function probeOf({ processID }: Client, { applicationName, isReadOnly }: Wanted): string {
  const settings = Object.entries({
    ...SETTINGS,
    default_transaction_isolation: 'read committed',
    ...(isReadOnly && { default_transaction_read_only: 'on' }),
    ...(applicationName !== undefined && { application_name: applicationName }),
  })
  return `
  SELECT is_direct AS "isDirect",
    current_setting('transaction_read_only')::boolean AS "isReadOnly",
    least(${CONNECTION_LIMITS}) AS admitted,
    current_setting('server_encoding') AS encoding,
    current_setting('session_replication_role') AS "replicationRole",
    CASE WHEN is_direct THEN ARRAY[
      ${settings.map(([name, value]) => `set_config('${name}', '${value}', false)`).join(',\n      ')},
      (${limitTo(STATEMENT_SECONDS * 1000, 'SESSION')})] END AS settings
  FROM (SELECT pg_backend_pid() = ${Number(processID ?? 0)} AS is_direct) login`
}

type Probed = Pick<
  PostgresConnection,
  'admitted' | 'encoding' | 'isDirect' | 'isReadOnly' | 'replicationRole'
>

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
  readonly encoding: string
  readonly replicationRole: string
  /** Behind a pooler, this SQL begins each transaction. */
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
      // PgBouncer would pass a name that is given at login on to the next user of the session.
      const wanted = { applicationName: applicationName?.replace(/['\\\0]/g, '?'), isReadOnly }
      const [probed] = (await client.query<Probed>(probeOf(client, wanted))).rows as [Probed]
      return new PostgresConnection(client, probed, wanted)
    } catch (error) {
      client.connection.stream.destroy()
      throw error
    }
  }

  private constructor(client: Client, probed: Probed, { applicationName, isReadOnly }: Wanted) {
    this.client = client
    this.isDirect = probed.isDirect
    this.isReadOnly = probed.isReadOnly
    this.admitted = probed.admitted
    this.encoding = probed.encoding
    this.replicationRole = probed.replicationRole
    const settings = setLocally({
      ...(isReadOnly && { transaction_read_only: 'on' }),
      ...(applicationName !== undefined && { application_name: applicationName }),
    })
    this.#setUp = `${BEGIN}; ${settings}`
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
