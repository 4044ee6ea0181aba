/**
 * Reads which sessions wait for a lock, and which sessions block them. Chains of waits, the level
 * `lock_waits` and the errors of the storage all get their holder from here. Only the first
 * keywords of a statement leave the server.
 * https://www.postgresql.org/docs/current/view-pg-locks.html
 */
import type { Database } from './database.ts'

/**
 * A statement passes through most other wait events so quickly that one reading says nothing.
 * https://www.postgresql.org/docs/current/monitoring-stats.html#WAIT-EVENT-TABLE
 */
const LASTING_EVENTS = ['syncrep', 'walwrite', 'safesnapshot', 'bufferpin'] as const
export type LastingEvent = (typeof LASTING_EVENTS)[number]

/** Without the role `pg_read_all_stats`, a session of another user has no state, kind or age. */
export interface LockingSession {
  /** A prepared transaction has no process, so it has its negated transaction id here. */
  readonly pid: number
  readonly program: string
  readonly user: string | null
  readonly isOfSuperuser?: boolean
  /** Set for a prepared transaction: its name as an SQL literal, and the name of its database. */
  readonly prepared?: { readonly gid: string; readonly database: string } | null
  readonly isOfDatabase: boolean
  readonly isOfNode: boolean
  readonly state: string | null
  /** The kind of its present statement, such as `ALTER TABLE`. */
  readonly command: string | null
  readonly transactionMs: number | null
  readonly waitedMs: number | null
  /** The sessions that hold the awaited lock, or that are ahead in its queue. */
  readonly blockers: readonly number[]
  readonly table: string | null
  readonly lockType: string | null
  /** What its statement waits for inside the server, if that is no lock and can last. */
  readonly waitEvent: LastingEvent | null
  /** A table of MPREG on which it holds a lock, and whether that lock keeps all writers out. */
  readonly heldTable: string | null
  readonly excludesWriters: boolean
}

/** This many statements of nodes are read, and as many of other applications. */
const WAITERS_MAX = 200
const COMMAND = [
  '(?:ALTER|CREATE|DROP) (?:TABLE|INDEX|UNIQUE INDEX)',
  'SELECT|INSERT|UPDATE|DELETE|MERGE|COPY|LOCK|TRUNCATE|VACUUM|REINDEX|CLUSTER|REFRESH',
].join('|')
/** Migration tools put comments or a BEGIN before a statement. PostgreSQL does not backtrack. */
const PREAMBLE = '(?:[[:space:]]|--[^\\n]*\\n|/[*](?:[^*]|[*]+[^*/])*[*]+/|BEGIN[[:space:]]*;)*'
/** These poolers give their own name to sessions that serve other programs. */
const POOLERS = '^(supavisor|pgbouncer|pgcat|pgpool|odyssey)'
/** The columns of `pg_locks` that identify what is locked. */
const lockedIn = (row: string): string =>
  ['locktype', 'database', 'relation', 'transactionid', 'classid', 'objid', 'objsubid']
    .map((column) => `${row}.${column}`)
    .join(', ')

/**
 * A statement that waits for a row holds a tuple lock, and only that lock names the table. The
 * column `waitstart` is read through JSON, because PostgreSQL 13 does not have it.
 *
 * The locks of a prepared transaction have no pid, and `pg_blocking_pids` calls it 0. Its lock on
 * its own transaction id leads to its other locks.
 */
export const READ_QUEUES = `
  WITH listed AS MATERIALIZED (SELECT * FROM pg_locks),
  prepared AS MATERIALIZED (
    SELECT -xact.transaction::text::bigint AS pid, virtualtransaction, xact.prepared AS since,
      owner, xact.database AS datname,
      jsonb_build_object('gid', quote_literal(gid), 'database', xact.database) AS prepared
    FROM pg_prepared_xacts xact JOIN listed
      ON listed.pid IS NULL AND granted AND transactionid = xact.transaction),
  locks AS MATERIALIZED (
    SELECT coalesce(listed.pid, prepared.pid) AS pid, ${lockedIn('listed')}, mode, granted,
      CASE WHEN NOT granted THEN (to_jsonb(listed)->>'waitstart')::timestamptz END AS since
    FROM listed LEFT JOIN prepared
      ON listed.pid IS NULL AND listed.virtualtransaction = prepared.virtualtransaction),
  awaited AS MATERIALIZED (SELECT * FROM locks WHERE NOT granted OR locktype = 'tuple'),
  activity AS MATERIALIZED (
    SELECT pid::bigint, state, usename, datname, application_name, query, xact_start, query_start,
      application_name LIKE 'mpreg %' AS "isOfNode", NULL::jsonb AS prepared,
      CASE WHEN state = 'active' AND backend_type = 'client backend'
        AND lower(wait_event) = ANY ('{${LASTING_EVENTS}}') THEN lower(wait_event) END AS "waitEvent"
    FROM pg_stat_activity
    UNION ALL
    SELECT pid, NULL, owner, datname, '', NULL, since, NULL, false, prepared, NULL FROM prepared),
  waiter AS MATERIALIZED (
    SELECT pid, locktype, since, array_remove(pids, 0)::bigint[] || ARRAY(
      SELECT DISTINCT holder.pid FROM locks holder
      WHERE 0 = ANY (pids) AND holder.pid < 0
        AND (${lockedIn('holder')}) IS NOT DISTINCT FROM (${lockedIn('first')})) AS blockers
    FROM (
      SELECT *, pg_blocking_pids(pid::int) AS pids
      FROM (
        SELECT awaited.*, row_number() OVER (PARTITION BY "isOfNode" ORDER BY since) AS place
        FROM awaited JOIN activity USING (pid)
        WHERE NOT granted) ranked
      WHERE place <= ${WAITERS_MAX}
      OFFSET 0) first),
  held AS MATERIALIZED (
    SELECT DISTINCT ON (pid) pid, relname::text AS "heldTable",
      mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
        AS is_strong
    FROM locks JOIN activity USING (pid) JOIN pg_class ON oid = relation
    WHERE granted AND locktype = 'relation' AND datname = current_database()
      AND relkind = 'r' AND relnamespace = to_regnamespace('mpreg')
    ORDER BY pid, is_strong DESC, relname <> 'message', relname),
  session AS (
    SELECT pid, state, usename::text AS "user", "isOfNode", "heldTable", "waitEvent",
      is_strong IS TRUE AS "excludesWriters",
      datname = current_database() AS "isOfDatabase",
      prepared, (SELECT rolsuper FROM pg_roles WHERE rolname = usename) IS TRUE AS "isOfSuperuser",
      coalesce(
        CASE WHEN application_name ~* '${POOLERS}'
          THEN 'user ' || usename || ' through ' || application_name END,
        nullif(application_name, ''), 'user ' || usename, 'PostgreSQL') AS program,
      substring(upper(left(query, 4096)) FROM '^${PREAMBLE}(${COMMAND})') AS command,
      extract(epoch FROM now() - xact_start) * 1000 AS "transactionMs",
      extract(epoch FROM now() - coalesce(since, query_start)) * 1000 AS "waitedMs",
      coalesce(blockers, '{}') AS blockers,
      locktype AS "lockType",
      (SELECT min(relname::text) FROM awaited JOIN pg_class ON oid = relation
        WHERE awaited.pid = a.pid AND a.datname = current_database()) AS "table"
    FROM activity a LEFT JOIN waiter USING (pid) LEFT JOIN held USING (pid)
    WHERE blockers IS NOT NULL OR is_strong OR "waitEvent" IS NOT NULL
      OR pid IN (SELECT unnest(blockers) FROM waiter))
  SELECT coalesce(json_agg(session), '[]')::text AS sessions FROM session`

/** Uses the reserved connection, because all others may be taken or blocked. */
export async function readLockQueues(database: Database): Promise<LockQueues> {
  const [row] = await database.query<{ sessions: string }>(READ_QUEUES, [], 'lease')
  return new LockQueues(JSON.parse((row as { sessions: string }).sessions))
}

export class LockQueues {
  /** The oldest transaction comes first. */
  readonly sessions: readonly LockingSession[]
  readonly #byPid: ReadonlyMap<number, LockingSession>
  readonly #agesMs: ReadonlyMap<LockingSession, number>
  readonly #blockers: ReadonlyMap<number, LockingSession | undefined>

  constructor(sessions: readonly LockingSession[]) {
    this.#byPid = new Map(sessions.map((one) => [one.pid, one]))
    this.#agesMs = new Map(sessions.map((one) => [one, ageMsAmong(sessions, one)]))
    this.sessions = sessions.toSorted((a, b) => this.ageMsOf(b) - this.ageMsOf(a))
    this.#blockers = new Map(sessions.map((one) => [one.pid, this.#oldestBlockerOf(one)]))
  }

  ageMsOf(session: LockingSession): number {
    return Math.max(0, this.#agesMs.get(session) ?? 0)
  }

  /** Any one blocker is enough to hold a session up, so only the oldest transaction counts. */
  blockerOf(pid: number): LockingSession | undefined {
    return this.#blockers.get(pid)
  }

  /** Returns the blocker of a session, the blocker of that, and so on. */
  aheadOf(pid: number): LockingSession[] {
    const ahead = new Set<LockingSession>()
    // The sessions of a deadlock form a cycle.
    for (let next = this.blockerOf(pid); next && !ahead.has(next); next = this.blockerOf(next.pid))
      ahead.add(next)
    return [...ahead]
  }

  /** Looks past the similar statements that only stand earlier in the same queue. */
  #oldestBlockerOf(waiter: LockingSession): LockingSession | undefined {
    const found = new Set<LockingSession>()
    const pids = new Set(waiter.blockers)
    for (const pid of pids) {
      const other = this.#byPid.get(pid)
      if (other === undefined) continue
      const isAlike =
        other.blockers.length > 0 &&
        other.program === waiter.program &&
        other.command === waiter.command &&
        other.table === waiter.table
      if (isAlike) for (const next of other.blockers) pids.add(next)
      else found.add(other)
    }
    return this.sessions.find((one) => found.has(one))
  }
}

/** A transaction whose start is hidden is taken to be as old as the waits that it causes. */
function ageMsAmong(all: readonly LockingSession[], session: LockingSession): number {
  if (session.transactionMs !== null) return session.transactionMs
  const blocked = all.filter(({ blockers }) => blockers.includes(session.pid))
  return Math.max(...[session, ...blocked].map(({ waitedMs }) => waitedMs ?? 0))
}
