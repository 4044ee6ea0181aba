/** Finds out what a database has, and what its user may do, before a passive node starts on it. */
import { StorageError } from '../../../core/storage/errors.ts'
import { Database } from '../../../core/storage/postgres/database.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { IS_LIVE } from '../../../core/storage/postgres/replicas.ts'
import {
  checkFormat,
  LAST_MIGRATION,
  LAST_MIGRATION_OF_0_8,
} from '../../../core/storage/postgres/schema-version.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { clientError } from '../../../jobs/storage/postgres/client/client-errors.ts'

export interface DatabaseSurvey {
  /** Describes the database, without a password. */
  readonly place: string
  /** It is empty if the database has no schema. */
  readonly clusters: readonly SurveyedCluster[]
  /** Why nothing can be changed, if that is so. */
  readonly readOnlyBecause: string | undefined
}

export interface SurveyedCluster {
  readonly name: string
  /** The last replica stays registered after its end, so this is 0 only if none has ever run. */
  readonly replicas: number
  readonly liveReplicas: number
}

/** It stands in place of a node's name. */
export const COMMAND_LINE = '(command line)'
const CLUSTERS_MAX = 1_000

interface Rights {
  readonly hasTables: boolean
  readonly user: string
  readonly unreadable: string | null
  readonly mayExecute: boolean
  readonly mayWrite: boolean
  readonly isReadOnly: boolean
}

const readRights = statement<object, Rights>(`
  SELECT count(*) FILTER (WHERE relname = 'format') > 0 AS "hasTables", current_user::text AS user,
    min(relname::text) FILTER (WHERE relname = ANY ('{format, migration, queue, message, job, pair, replica}')
      AND NOT (has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'))) AS unreadable,
    bool_or(relname = 'message' AND has_table_privilege(c.oid, 'INSERT, UPDATE, DELETE')) IS TRUE AS "mayWrite",
    NOT EXISTS (
      SELECT FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace s ON s.oid = pronamespace
      WHERE s.nspname = 'mpreg' AND provolatile <> 'v' AND NOT has_function_privilege(p.oid, 'EXECUTE')
    ) AS "mayExecute",
    current_setting('transaction_read_only')::boolean AS "isReadOnly"
  FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  WHERE nspname = 'mpreg' AND relkind = 'r'`)

const readVersion = statement<object, { format: number; migration: number }>(`
  SELECT (SELECT max(format) FROM mpreg.format) AS format,
    (SELECT max(number) FROM mpreg.migration) AS migration`)

const listClusters = statement<object, SurveyedCluster>(`
  SELECT cluster AS name, count(is_live) AS replicas, count(*) FILTER (WHERE is_live) AS "liveReplicas"
  FROM (
    SELECT cluster, NULL::boolean AS is_live FROM mpreg.queue
    UNION ALL
    SELECT cluster, ended IS NULL AND ${IS_LIVE} FROM mpreg.replica r) known
  GROUP BY cluster
  ORDER BY cluster
  LIMIT ${CLUSTERS_MAX}`)

/**
 * Changes nothing in the database.
 * @throws {StorageError} If the database cannot be read, or its schema is too old or too new.
 */
export async function surveyDatabase(url: string): Promise<DatabaseSurvey> {
  const database = new Database({ url, node: COMMAND_LINE, connectionsMax: 2, onListening() {} })
  try {
    await database.open()
    return await survey((sql, values = []) => database.query(sql, values), database.place)
  } catch (error) {
    throw commandLineError(error, database.place)
  } finally {
    await database.close()
  }
}

/** Words an error of the database for a user who has given only its URL. */
export function commandLineError(error: unknown, place: string): unknown {
  return clientError(error, { option: 'the URL', place })
}

async function survey(query: Query, place: string): Promise<DatabaseSurvey> {
  const [rights] = (await readRights(query, {})) as [Rights]
  if (!rights.hasTables) return { place, clusters: [], readOnlyBecause: undefined }
  if (rights.unreadable !== null)
    throw new StorageError(
      'storage_not_writable',
      `the user ${rights.user} may not read mpreg.${rights.unreadable} in ${place}: grant it USAGE on the schema mpreg, and SELECT on all its tables`,
    )
  // Every user has this right, unless an administrator has revoked it.
  if (!rights.mayExecute)
    throw new StorageError(
      'storage_not_writable',
      `the user ${rights.user} may not call the functions of MPREG in ${place}: grant it EXECUTE on all functions in the schema mpreg`,
    )
  const [{ format = 0, migration = 0 } = {}] = await readVersion(query, {}).catch(noMigrations)
  checkFormat(format, place)
  // The statements that only read need no later migration.
  if (migration < LAST_MIGRATION_OF_0_8)
    throw new StorageError(
      'storage_missing',
      `${place} has the schema of an MPREG older than 0.8.0, which this command can neither read nor migrate: ask a node of that release, or deploy this one first`,
    )
  const clusters = await listClusters(query, {})
  return { place, clusters, readOnlyBecause: obstacleToChanges(place, rights, migration) }
}

/** The first schemas have no table of migrations. */
function noMigrations(error: unknown): never[] {
  if (Object(error).code === '42P01') return []
  throw error
}

function obstacleToChanges(place: string, rights: Rights, migration: number): string | undefined {
  const { isReadOnly, mayWrite, user } = rights
  if (!mayWrite)
    return `the user ${user} may only read ${place}: connect as the user of the workers to change anything`
  if (isReadOnly)
    return `${place} gives the user ${user} only read-only transactions: to change anything, connect to the primary server, and without default_transaction_read_only`
  if (migration < LAST_MIGRATION)
    return `${place} has the schema of an earlier release of MPREG, which this command only reads: deploy this release before you change anything with it`
  return undefined
}
