/**
 * Reads what the server's statistics views say about its sessions and about its tables. It gets no
 * statement's text, locks none of those tables, and leaves nothing in its session.
 *
 * Without the role `pg_read_all_stats`, the sessions of other users show only their application and
 * their transaction ids. https://www.postgresql.org/docs/current/monitoring-stats.html
 */

import type { WorkLabels } from '../../wire/index.ts'
import { CONNECTION_LIMITS } from './connection.ts'
import type { Database, StatementObserver } from './database.ts'
import type { IntervalClaims } from './interval-claims.ts'
import { type LockQueues, readLockQueues } from './lock-queues.ts'
import { sqlStateOf } from './postgres-error.ts'

interface DatabaseLevel {
  readonly labels: WorkLabels
  readonly level: number
  readonly limit?: number | undefined
  readonly oldestMs?: number | undefined
}

interface Session {
  readonly pid: number
  readonly program: string
  readonly state: string
  readonly isOfUser: boolean
  readonly isOfDatabase: boolean
  readonly isOfNode: boolean
  /** The id of its transaction, if that has written. */
  readonly xid: string | null
  /** The oldest transaction that was running when it took its snapshot, if it has one. */
  readonly xmin: string | null
  readonly transactionMs: number | null
  readonly statementMs: number | null
  readonly isBlocked: boolean
  /** The table on which it waits for a lock, if the server shows that. */
  readonly table: string | null
}

interface Views {
  readonly sessions: readonly Session[]
  readonly limits: readonly [server: number, user: number | null, database: number | null]
  readonly deadRows: Readonly<Record<string, number>> | null
  /**
   * The rows that sequential scans have read so far, for the most scanned tables. Our schema is
   * included, because a user named `mpreg` creates its own tables there too.
   */
  readonly scannedRows: Readonly<Record<string, number>> | null
}

const LASTING_MS = 1_000
const SCANNED_TABLES_MAX = 200
const REPORTED_TABLES_MAX = 3

/** A statement that waits for a row holds a tuple lock, and only that lock names the table. */
const READ_VIEWS = `
  WITH awaited AS MATERIALIZED (SELECT * FROM pg_locks WHERE NOT granted OR locktype = 'tuple'),
  session AS (
    SELECT pid,
      coalesce(nullif(application_name, ''), 'user ' || usename) AS program,
      coalesce(state, 'unknown') AS state,
      usename = session_user AS "isOfUser",
      datname = current_database() AS "isOfDatabase",
      application_name LIKE 'mpreg %'
        OR application_name = current_setting('application_name') AS "isOfNode",
      backend_xid::text AS xid,
      backend_xmin::text AS xmin,
      extract(epoch FROM now() - xact_start) * 1000 AS "transactionMs",
      extract(epoch FROM now() - query_start) * 1000 AS "statementMs",
      pid IN (SELECT pid FROM awaited WHERE NOT granted) AS "isBlocked",
      (SELECT min(relname::text) FROM awaited JOIN pg_class ON oid = relation
        WHERE awaited.pid = pg_stat_activity.pid) AS "table"
    FROM pg_stat_activity
    WHERE datname IS NOT NULL AND usename IS NOT NULL
      AND coalesce(backend_type, 'client backend') = 'client backend')
  SELECT json_build_object(
    'sessions', (SELECT json_agg(session) FROM session),
    'limits', json_build_array(${CONNECTION_LIMITS}),
    'deadRows', (
      SELECT json_object_agg(relname, pg_stat_get_dead_tuples(oid)) FROM pg_class
      WHERE relkind = 'r' AND relnamespace = 'mpreg'::regnamespace),
    'scannedRows', (
      SELECT json_object_agg(relname, total) FROM (
        SELECT relname, sum(pg_stat_get_tuples_returned(oid)) AS total FROM pg_class
        WHERE relkind = 'r' AND relnamespace <> 'pg_catalog'::regnamespace
        GROUP BY relname ORDER BY total DESC LIMIT ${SCANNED_TABLES_MAX}) AS scanned)
  )::text AS views`

const QUERY_CANCELED = '57014'

export class DatabaseStatistics {
  #urgency: 'heartbeat' | 'lease' = 'heartbeat'
  readonly claims: IntervalClaims
  readonly #database: Database
  /** When each transaction was first seen. This gives an age to those whose start is hidden. */
  #firstSeenMs = new Map<string, number>()
  #scanned: { readonly atMs: number; readonly totals: ReadonlyMap<string, number> } | undefined

  constructor(database: Database, claims: IntervalClaims) {
    this.#database = database
    this.claims = claims
  }

  onStatement(observer: StatementObserver): void {
    this.#database.observer = observer
  }

  lockQueues(): Promise<LockQueues> {
    return readLockQueues(this.#database)
  }

  /**
   * Uses the reserved connection, because all others may be taken or blocked. The first try has the
   * time limit of a heartbeat, so that the session's limit need not change. If that is too short,
   * this and all later calls get the usual limit.
   */
  async levels(): Promise<DatabaseLevel[]> {
    const read = () => this.#database.query<{ views: string }>(READ_VIEWS, [], this.#urgency)
    const [row] = await read().catch((error: unknown) => {
      if (this.#urgency === 'lease' || sqlStateOf(error) !== QUERY_CANCELED) throw error
      this.#urgency = 'lease'
      return read()
    })
    const views: Views = JSON.parse((row as { views: string }).views)
    const here = views.sessions.filter(({ isOfDatabase }) => isOfDatabase)
    return [
      ...connections(views),
      ...this.#transactions(here),
      ...(await this.#lockWaits(here)),
      ...contention(here),
      ...this.#scans(new Map(Object.entries(views.scannedRows ?? {}))),
      ...Object.entries(views.deadRows ?? {}).map(([key, level]) => ({
        labels: { operation: 'dead_rows', key },
        level,
      })),
    ]
  }

  /** Counts the statements of nodes that wait for a lock, by the session at the queue's head. */
  async #lockWaits(sessions: readonly Session[]): Promise<DatabaseLevel[]> {
    const waiters = sessions.filter(
      ({ isBlocked, isOfNode, statementMs }) =>
        isBlocked && isOfNode && (statementMs ?? 0) > LASTING_MS,
    )
    const queues = waiters.length === 0 ? undefined : await this.lockQueues()
    const waits = waiters.map(({ pid, statementMs }) => ({
      labels: { program: queues?.aheadOf(pid).at(-1)?.program },
      ms: statementMs ?? 0,
    }))
    return lasting('lock_waits', waits)
  }

  /** Returns the rows a second since the previous reading. */
  #scans(totals: ReadonlyMap<string, number>): DatabaseLevel[] {
    const before = this.#scanned
    const atMs = performance.now()
    this.#scanned = { atMs, totals }
    if (before === undefined) return []
    const levels = [...totals].map(([key, total]) => ({
      labels: { operation: 'scanned_rows', key },
      level: Math.round(
        (1000 * (total - (before.totals.get(key) ?? total))) / (atMs - before.atMs),
      ),
    }))
    return largest('scanned_rows', levels)
  }

  #transactions(sessions: readonly Session[]): DatabaseLevel[] {
    const nowMs = performance.now()
    const earlier = this.#firstSeenMs
    this.#firstSeenMs = new Map()
    // While a transaction is open, all new snapshots have its id, however short they are.
    const writers = new Set(sessions.map(({ xid }) => xid))
    const open = sessions.map(({ pid, program, state, transactionMs, xid, xmin }) => {
      const id = xid ?? (writers.has(xmin) ? null : xmin)
      const sinceMs = earlier.get(`${pid} ${id}`) ?? nowMs
      if (id !== null) this.#firstSeenMs.set(`${pid} ${id}`, sinceMs)
      return { labels: { program, reason: state }, ms: transactionMs ?? nowMs - sinceMs }
    })
    return lasting('transactions', open)
  }
}

/** Counts the sessions that fall under the limit with the fewest free connections. */
function connections({ limits: [server, user, database], sessions }: Views): DatabaseLevel[] {
  const { counted, limit } = [
    { limit: server, counted: sessions },
    { limit: user ?? server, counted: sessions.filter(({ isOfUser }) => isOfUser) },
    { limit: database ?? server, counted: sessions.filter(({ isOfDatabase }) => isOfDatabase) },
  ].reduce((a, b) => (b.limit - b.counted.length < a.limit - a.counted.length ? b : a))
  // Each node has a name of its own. Apart, they would seem smaller than any bystander.
  return [...Map.groupBy(counted, ({ program }) => program.replace(/^mpreg .*/, 'mpreg'))]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([program, { length }], index) => ({
      labels: { operation: 'connections', program },
      level: length,
      limit: index === 0 ? limit : undefined,
    }))
}

/** Counts the statements of other applications that wait for a lock, however briefly. */
function contention(sessions: readonly Session[]): DatabaseLevel[] {
  const waiting = sessions.filter(({ isBlocked, isOfNode }) => isBlocked && !isOfNode)
  const levels = [...Map.groupBy(waiting, ({ table }) => table)].map(([key, { length }]) => ({
    labels: { operation: 'contention', key: key ?? undefined },
    level: length,
  }))
  return largest('contention', levels)
}

function largest(operation: string, levels: readonly DatabaseLevel[]): DatabaseLevel[] {
  const sorted = levels.filter(({ level }) => level > 0).sort((a, b) => b.level - a.level)
  return sorted.length === 0
    ? [{ labels: { operation }, level: 0 }]
    : sorted.slice(0, REPORTED_TABLES_MAX)
}

function lasting(
  operation: string,
  open: readonly { readonly labels: WorkLabels; readonly ms: number }[],
): DatabaseLevel[] {
  const old = open.filter(({ ms }) => ms > LASTING_MS).sort((a, b) => b.ms - a.ms)
  if (old.length === 0) return [{ labels: { operation }, level: 0 }]
  return [...Map.groupBy(old, ({ labels }) => JSON.stringify(labels)).values()].map((group) => ({
    labels: { ...group[0]?.labels, operation },
    level: group.length,
    oldestMs: group[0]?.ms,
  }))
}
