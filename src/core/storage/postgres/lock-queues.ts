/**
 * Reads which sessions wait for a lock, and which sessions block them. Only the first keywords of a
 * statement leave the server. https://www.postgresql.org/docs/current/view-pg-locks.html
 */
import type { Database } from './database.ts'

/** Without the role `pg_read_all_stats`, a session of another user has no state, kind or age. */
export interface LockingSession {
  readonly pid: number
  readonly program: string
  readonly isOfDatabase: boolean
  readonly state: string | null
  /** The kind of its present statement, such as `ALTER TABLE`. */
  readonly command: string | null
  readonly transactionMs: number | null
  readonly waitedMs: number | null
  /** The sessions that hold the awaited lock, or that are ahead in its queue. */
  readonly blockers: readonly number[]
  readonly table: string | null
  readonly lockType: string | null
}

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
  WITH awaited AS MATERIALIZED (SELECT * FROM pg_locks WHERE NOT granted OR locktype = 'tuple'),
  waiter AS MATERIALIZED (
    SELECT pid, locktype, since, pg_blocking_pids(pid) AS blockers
    FROM (
      SELECT pid, locktype, (to_jsonb(awaited)->>'waitstart')::timestamptz AS since
      FROM awaited WHERE NOT granted ORDER BY since LIMIT ${WAITERS_MAX}) oldest),
  session AS (
    SELECT pid, state,
      datname = current_database() AS "isOfDatabase",
      coalesce(nullif(application_name, ''), 'user ' || usename, 'PostgreSQL') AS program,
      substring(upper(left(query, 200)) FROM '^[[:space:]]*(${COMMAND})') AS command,
      extract(epoch FROM now() - xact_start) * 1000 AS "transactionMs",
      extract(epoch FROM now() - coalesce(since, query_start)) * 1000 AS "waitedMs",
      coalesce(blockers, '{}') AS blockers,
      locktype AS "lockType",
      (SELECT min(relname::text) FROM awaited JOIN pg_class ON oid = relation
        WHERE awaited.pid = a.pid AND a.datname = current_database()) AS "table"
    FROM pg_stat_activity a LEFT JOIN waiter USING (pid)
    WHERE blockers IS NOT NULL OR pid IN (SELECT unnest(blockers) FROM waiter))
  SELECT coalesce(json_agg(session), '[]')::text AS sessions FROM session`

/** Uses the reserved connection, because all others may be taken or blocked. */
export async function readLockQueues(database: Database): Promise<LockingSession[]> {
  const [row] = await database.query<{ sessions: string }>(READ_QUEUES, [], 'lease')
  return JSON.parse((row as { sessions: string }).sessions)
}
