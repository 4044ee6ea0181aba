/**
 * Checks that a database has the schema of this release. A client never migrates, because that
 * locks tables under the running nodes. No statement here fails for a missing table or right, which
 * would abort a transaction of the application.
 */
import { StorageError } from '../../errors.ts'
import type { Query } from '../query.ts'
import { checkFormat, LAST_MIGRATION } from '../schema-version.ts'
import { lackOfRights } from './client-errors.ts'

const LIST_TABLES = `
  SELECT relname::text AS name,
    has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AS "isReadable"
  FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  WHERE nspname = 'mpreg' AND relname IN ('format', 'migration', 'queue', 'message', 'job', 'schedule')`

const READ_VERSION = `
  SELECT (SELECT max(format) FROM mpreg.format) AS format,
    EXISTS (SELECT FROM mpreg.migration WHERE number = ${LAST_MIGRATION}) AS "isMigrated"`

export class SchemaCheck {
  readonly place: string
  #hasPassed = false

  /** @param place Describes the database in error messages. */
  constructor(place: string) {
    this.place = place
  }

  /** Rejects with `StorageError`. Once it has passed, it runs no further statements. */
  async run(query: Query): Promise<void> {
    if (this.#hasPassed) return
    const { place } = this
    const tables = await query<{ name: string; isReadable: boolean }>(LIST_TABLES)
    if (tables.length === 0)
      throw new StorageError(
        'storage_missing',
        `${place} has no schema mpreg, because no node has ever used it: check that it is the right database, and start a worker with its URL as databaseUrl once`,
      )
    const closed = tables.find(({ isReadable }) => !isReadable)
    if (closed !== undefined) throw lackOfRights(place, `it may not read mpreg.${closed.name}`)
    const [version] = tables.some(({ name }) => name === 'migration')
      ? await query<{ format: number; isMigrated: boolean }>(READ_VERSION)
      : []
    checkFormat(version?.format ?? 0, place)
    if (version?.isMigrated !== true)
      throw new StorageError(
        'storage_missing',
        `${place} has the schema of an earlier release of MPREG, and a client does not migrate it: deploy a worker with this release first`,
      )
    this.#hasPassed = true
  }
}
