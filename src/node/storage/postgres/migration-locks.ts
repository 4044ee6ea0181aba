/**
 * Takes the table locks of a migration without ever deadlocking with a running node.
 *
 * PostgreSQL aborts whichever session finds a deadlock, and that is often not the migration. So the
 * migration must never be part of a cycle. It waits for a lock only while it holds none that blocks
 * a node, and it polls for the remaining locks, which the deadlock detector does not count as a
 * wait. https://www.postgresql.org/docs/current/explicit-locking.html
 */
import { LOCK_MODES, type LockMode, type Migration } from './migrations/migration.ts'

export type TableLock = readonly [table: string, mode: LockMode]

/** The settings of the database user, which the running nodes are assumed to share. */
export interface LockSettings {
  readonly deadlockMs: number
  /** The shorter one of `lock_timeout` and `statement_timeout`, or null if neither is set. */
  readonly timeoutMs: number | null
}

export const READ_LOCK_SETTINGS = `
  SELECT min(reset_val::integer) FILTER (WHERE name = 'deadlock_timeout') AS "deadlockMs",
         min(nullif(reset_val::integer, 0)) FILTER (WHERE name <> 'deadlock_timeout') AS "timeoutMs"
  FROM pg_settings WHERE name IN ('deadlock_timeout', 'lock_timeout', 'statement_timeout')`

/** Statements queue up behind the migration, so only later attempts wait for slow transactions. */
const WAIT_MS = { step: 100, max: 1_500 }
const POLL_MS_MAX = 100

/** Returns the strongest lock that any of the migrations needs on each table. */
export function locksOf(migrations: readonly Migration[]): TableLock[] {
  const all = migrations.flatMap(({ locks = {} }) => Object.entries(locks))
  all.sort(([, a], [, b]) => LOCK_MODES.indexOf(a) - LOCK_MODES.indexOf(b))
  return [...new Map(all)]
}

/**
 * Returns the statements that take the locks, or fail with SQLSTATE 55P03. The statements that
 * follow them in the transaction do not wait for any lock.
 * @param attempt Counts from 0. The attempts take turns in which table they wait for.
 */
export function lockStatements(
  locks: readonly TableLock[],
  { deadlockMs, timeoutMs }: LockSettings,
  attempt: number,
): string[] {
  const strong = locks.filter(([, mode]) => mode !== 'SHARE UPDATE EXCLUSIVE')
  const [awaited] = strong.splice(attempt % strong.length, 1)
  const bearableMs = Math.ceil((timeoutMs ?? Number.POSITIVE_INFINITY) / 4)
  const waitMs = Math.min(WAIT_MS.step * (attempt + 1), WAIT_MS.max, bearableMs)
  return [
    // This mode blocks no node. Autovacuum yields to it, but only after `deadlock_timeout`.
    `SET LOCAL lock_timeout = ${2 * deadlockMs + 1_000}`,
    ...locks.map(([table]) => lock([table, 'SHARE UPDATE EXCLUSIVE'])),
    ...(awaited === undefined ? [] : [`SET LOCAL lock_timeout = ${waitMs}`, lock(awaited)]),
    ...(strong.length === 0 ? [] : [poll(strong, Math.min(POLL_MS_MAX, bearableMs))]),
    // A `lock_timeout` of 0 would mean no limit.
    ...(locks.length === 0 ? [] : ['SET LOCAL lock_timeout = 1']),
  ]
}

function lock([table, mode]: TableLock): string {
  return `LOCK TABLE mpreg.${table} IN ${mode} MODE`
}

function poll(locks: readonly TableLock[], limitMs: number): string {
  return `
    DO $$
    DECLARE
      deadline timestamptz := clock_timestamp() + interval '${limitMs} ms';
    BEGIN
      LOOP
        BEGIN
          ${locks.map((one) => `${lock(one)} NOWAIT;`).join(' ')}
          RETURN;
        EXCEPTION WHEN lock_not_available THEN
          IF clock_timestamp() > deadline THEN RAISE; END IF;
        END;
        PERFORM pg_sleep(0.001);
      END LOOP;
    END $$`
}
