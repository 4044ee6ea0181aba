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
  readonly pid: number
  readonly program: string
  readonly user: string | null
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

/**
 * A statement that waits for a row holds a tuple lock, and only that lock names the table. The
 * column `waitstart` is read through JSON, because PostgreSQL 13 does not have it.
 */
const READ_QUEUES = `
  WITH locks AS MATERIALIZED (SELECT * FROM pg_locks),
  awaited AS MATERIALIZED (SELECT * FROM locks WHERE NOT granted OR locktype = 'tuple'),
  activity AS MATERIALIZED (
    SELECT *, application_name LIKE 'mpreg %' AS "isOfNode",
      CASE WHEN state = 'active' AND backend_type = 'client backend'
        AND lower(wait_event) = ANY ('{${LASTING_EVENTS}}') THEN lower(wait_event) END AS "waitEvent"
    FROM pg_stat_activity),
  waiter AS MATERIALIZED (
    SELECT pid, locktype, since, pg_blocking_pids(pid) AS blockers
    FROM (
      SELECT pid, locktype, since,
        row_number() OVER (PARTITION BY "isOfNode" ORDER BY since) AS place
      FROM awaited JOIN activity USING (pid),
        LATERAL (SELECT (to_jsonb(awaited)->>'waitstart')::timestamptz AS since) wait
      WHERE NOT granted) ranked
    WHERE place <= ${WAITERS_MAX}),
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
      coalesce(nullif(application_name, ''), 'user ' || usename, 'PostgreSQL') AS program,
      substring(upper(left(query, 200)) FROM '^[[:space:]]*(${COMMAND})') AS command,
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
