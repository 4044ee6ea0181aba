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
    has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT') AS "isReadable",
    concat_ws(' ', extract(epoch FROM pg_postmaster_start_time()), n.oid, current_database()) AS schema
  FROM pg_catalog.pg_class c
  JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  WHERE nspname = 'mpreg' AND relname IN ('format', 'migration', 'queue', 'message', 'job', 'schedule')`

const READ_VERSION = `
  SELECT (SELECT max(format) FROM mpreg.format) AS format,
    EXISTS (SELECT FROM mpreg.migration WHERE number = ${LAST_MIGRATION}) AS "isMigrated"`

const SCHEMAS_MAX = 1_000

/** Each transaction can have another database, and can change its user between two calls. */
type Sessions = 'alike' | 'varying'

export class SchemaCheck {
  readonly place: string
  readonly #sessions: Sessions
  /** The schemas that have the right version. */
  readonly #passed = new Set<string>()

  /** @param place Describes the database in error messages. */
  constructor(place: string, sessions: Sessions) {
    this.place = place
    this.#sessions = sessions
  }

  /**
   * Resolves with a text that identifies the schema among those of all servers, or rejects with
   * `StorageError`. If the sessions are alike, it runs no statements once it has passed.
   */
  async run(query: Query): Promise<string> {
    const [known] = this.#passed
    if (known !== undefined && this.#sessions === 'alike') return known
    const { place } = this
    const tables = await query<{ name: string; isReadable: boolean; schema: string }>(LIST_TABLES)
    const schema = tables[0]?.schema
    if (schema === undefined)
      throw new StorageError(
        'storage_missing',
        `${place} has no schema mpreg, because no node has ever used it: check that it is the right database, and start a worker with its URL as databaseUrl once`,
      )
    const closed = tables.find(({ isReadable }) => !isReadable)
    if (closed !== undefined) throw lackOfRights(place, `it may not read mpreg.${closed.name}`)
    if (this.#passed.has(schema)) return schema
    const [version] = tables.some(({ name }) => name === 'migration')
      ? await query<{ format: number; isMigrated: boolean }>(READ_VERSION)
      : []
    checkFormat(version?.format ?? 0, place)
    if (version?.isMigrated !== true)
      throw new StorageError(
        'storage_missing',
        `${place} has the schema of an earlier release of MPREG, and a client does not migrate it: deploy a worker with this release first`,
      )
    if (this.#passed.size >= SCHEMAS_MAX) this.#passed.clear()
    this.#passed.add(schema)
    return schema
  }
}
