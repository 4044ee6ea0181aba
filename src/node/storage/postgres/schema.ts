/** Creates the schema `mpreg`, or applies the migrations that it lacks. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Queries } from 'pg'
import { StorageError } from '../../../core/storage/errors.ts'
import { isSchemaIncomplete, sqlStateOf } from '../../../core/storage/postgres/postgres-error.ts'
import { checkFormat, FORMAT } from '../../../core/storage/postgres/schema-version.ts'
import {
  type LockSettings,
  lockStatements,
  locksOf,
  READ_LOCK_SETTINGS,
} from './migration-locks.ts'
import { withoutOlderWriters } from './migrations/142-without-older-writers.ts'
import { MIGRATIONS } from './migrations/all.ts'
import type { Migration } from './migrations/migration.ts'
import { refuseOlderNodes } from './older-nodes.ts'

/** The key of the advisory lock under which nodes that start together migrate one at a time. */
const SCHEMA_LOCK = 0x4d505247
/** Indexing a large table takes a long time. */
const MIGRATION_MS = 24 * 60 * 60 * 1_000
/** How long a node keeps trying after it has first found a table in use. */
const PATIENCE_MS = 60_000
const PAUSE_MS_MIN = 100
const LOCK_CONFLICTS: readonly unknown[] = ['55P03', '40P01']
/** Outside `BEGIN`, the session's time limits and its isolation level can fail a statement too. */
const INTERRUPTIONS: readonly unknown[] = [...LOCK_CONFLICTS, '57014', '40001']

/**
 * At a stricter isolation level, a node that waited for the advisory lock would not see the changes
 * of the previous holder. The idle timeout frees that lock if this node freezes.
 * `transaction_timeout` exists since PostgreSQL 17.
 */
const BEGIN = `
  BEGIN ISOLATION LEVEL READ COMMITTED;
  SET LOCAL statement_timeout = 0;
  SET LOCAL lock_timeout = 0;
  SET LOCAL idle_in_transaction_session_timeout = '30s';
  SELECT set_config(name, '0', true) FROM pg_settings WHERE name = 'transaction_timeout'`

/** This reads the catalog's tables, because its caches may be older than the advisory lock. */
const LIST_TABLES = `
  SELECT relname AS name FROM pg_namespace n
  LEFT JOIN pg_class ON relnamespace = n.oid AND relkind = 'r'
  WHERE nspname = 'mpreg'`

const CREATE_FORMAT = 'CREATE TABLE mpreg.format (format integer NOT NULL)'
const CREATE_MIGRATION = `
  CREATE TABLE mpreg.migration (
    number  integer PRIMARY KEY,
    name    text NOT NULL,
    applied timestamptz NOT NULL DEFAULT now()
  )`

type RunSql = <Row>(text: string) => Promise<Row[]>

interface Schema {
  /** Undefined if the schema does not exist. */
  readonly tables: ReadonlySet<string | null> | undefined
  readonly format: number
  readonly applied: ReadonlySet<number>
  readonly missing: readonly Migration[]
}

export interface MigrateOptions {
  readonly migrations?: readonly Migration[]
  /**
   * Set by a running node under which a backup was restored. It and its peers send heartbeats to a
   * database that lacks their migrations, so they would be taken for older nodes.
   */
  readonly isRestored?: boolean
}

/**
 * Applies all missing migrations, or none of them. If none is missing, it blocks no other node.
 * @param place Describes the database in error messages.
 * @throws {StorageError} If a newer release has raised the format beyond what this release accepts,
 *   if a node older than 0.8.0 is running, or if other sessions keep a table in use for too long.
 */
export async function migrate(
  client: Queries,
  place: string,
  { isRestored = false, migrations = MIGRATIONS }: MigrateOptions = {},
): Promise<void> {
  const run: RunSql = async <Row>(text: string) =>
    (await client.query<Row>({ text, query_timeout: MIGRATION_MS })).rows
  if (await isMigrated(run, place, migrations)) return
  let deadlineMs: number | undefined

  for (let attempt = 0; ; attempt++) {
    const startedMs = performance.now()
    try {
      await run(BEGIN)
      const statements = await plan(run, place, { isRestored, migrations }, attempt)
      // The server gets everything at once, so it never waits for this node while tables are
      // locked. A failure releases the locks since the savepoint, but keeps the settings of BEGIN.
      await run(['SAVEPOINT applying', ...statements, 'COMMIT'].join('\n;\n'))
      return
    } catch (error) {
      // If the connection broke, the server has already rolled back.
      await run('ROLLBACK').catch(() => {})
      if (!LOCK_CONFLICTS.includes(sqlStateOf(error))) throw error
      deadlineMs ??= performance.now() + PATIENCE_MS
      if (performance.now() > deadlineMs) throw tablesInUse(place, error)
    }
    // The running nodes get at least as much time as the attempt has taken from them.
    const tookMs = Math.min(performance.now() - startedMs, 20 * PAUSE_MS_MIN)
    await sleep(tookMs + PAUSE_MS_MIN * (1 + Math.random()))
  }
}

/** Nearly every start finds nothing missing, and needs only this statement. */
async function isMigrated(
  run: RunSql,
  place: string,
  migrations: readonly Migration[],
): Promise<boolean> {
  const numbers = migrations.map(({ number }) => number)
  const [found] = await run<{ format: number | null; isComplete: boolean }>(`
    SELECT ARRAY(SELECT number FROM mpreg.migration) @> '{${numbers}}' AS "isComplete",
      (SELECT max(format) FROM mpreg.format) AS format`).catch((error: unknown) => {
    if (isSchemaIncomplete(error) || INTERRUPTIONS.includes(sqlStateOf(error))) return []
    throw error
  })
  checkFormat(found?.format ?? 0, place)
  return found?.isComplete === true
}

/** Returns the statements of one attempt. If there are any, the caller has the advisory lock. */
async function plan(
  run: RunSql,
  place: string,
  { isRestored, migrations }: Required<MigrateOptions>,
  attempt: number,
): Promise<string[]> {
  if ((await readSchema(run, place, migrations)).missing.length === 0) return []
  await run(`SELECT pg_advisory_xact_lock(${SCHEMA_LOCK})`)
  const { applied, format, missing, tables } = await readSchema(run, place, migrations)
  if (missing.length === 0) return []
  if (missing.includes(withoutOlderWriters) && tables?.has('owner') && !isRestored)
    await refuseOlderNodes(run, place, applied)

  // `IF NOT EXISTS` would require the CREATE privilege even if the object exists.
  if (tables === undefined) await run('CREATE SCHEMA mpreg')
  if (!tables?.has('format')) await run(CREATE_FORMAT)
  if (!tables?.has('migration')) await run(CREATE_MIGRATION)
  const needed: Migration[] = []
  for (const migration of missing) {
    const [present] = await run(`SELECT WHERE ${migration.presentIf ?? 'false'}`)
    if (present === undefined) needed.push(migration)
  }
  const [settings] = await run<LockSettings>(READ_LOCK_SETTINGS)
  const locks = locksOf(needed).filter(([table]) => tables?.has(table))
  const records = missing.map(({ name, number }) => `(${number}, $name$${name}$name$)`)
  return [
    ...lockStatements(locks, settings as LockSettings, attempt),
    // Raising the format updates the table, which a publication allows only with a replica
    // identity.
    ...(format < FORMAT ? ['ALTER TABLE mpreg.format REPLICA IDENTITY FULL'] : []),
    ...needed.map(({ sql }) => sql),
    `INSERT INTO mpreg.migration (number, name) VALUES ${records.join(', ')}`,
  ]
}

async function readSchema(
  run: RunSql,
  place: string,
  migrations: readonly Migration[],
): Promise<Schema> {
  const found = await run<{ name: string | null }>(LIST_TABLES)
  const tables = found.length === 0 ? undefined : new Set(found.map(({ name }) => name))
  const numbers = async (table: string, column: string): Promise<number[]> => {
    if (!tables?.has(table)) return []
    const rows = await run<{ number: number }>(`SELECT ${column} AS number FROM mpreg.${table}`)
    return rows.map(({ number }) => number)
  }

  const applied = new Set(await numbers('migration', 'number'))
  // Another node's migration may need this table, so the lock of the read is released at once.
  await run('SAVEPOINT reading')
  const [format = 0] = await numbers('format', 'format')
  await run('ROLLBACK TO reading; RELEASE reading')
  checkFormat(format, place)
  return {
    tables,
    format,
    applied,
    missing: migrations.filter(({ number }) => !applied.has(number)),
  }
}

function tablesInUse(place: string, cause: unknown): StorageError {
  return new StorageError(
    'storage_unavailable',
    `${place} could not be migrated, because other sessions kept its tables in use for ${PATIENCE_MS / 1000} s. Wait for long transactions such as pg_dump to end, and start the node again`,
    { cause },
  )
}
