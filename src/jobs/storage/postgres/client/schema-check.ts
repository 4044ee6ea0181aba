/**
 * Checks that a database has the schema of this release. A client never migrates, because that
 * locks tables under the running nodes. In a transaction of the application, no statement here
 * fails for a missing table or right, because that would abort it.
 */
import { StorageError } from '../../../../core/storage/errors.ts'
import { isSchemaIncomplete } from '../../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../../core/storage/postgres/query.ts'
import { checkFormat, LAST_MIGRATION } from '../../../../core/storage/postgres/schema-version.ts'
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

interface Version {
  readonly format: number
  readonly isMigrated: boolean
}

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
   * Resolves with a text that tells the schemas of varying sessions apart, or rejects with
   * `StorageError`. If the sessions are alike, it runs no statements once it has passed.
   */
  async run(query: Query): Promise<string> {
    const schema = this.#sessions === 'alike' ? '' : await this.#readableSchema(query)
    if (this.#passed.has(schema)) return schema
    const version = await this.#versionOf(query)
    checkFormat(version?.format ?? 0, this.place)
    if (version?.isMigrated !== true) throw this.#outdated()
    if (this.#passed.size >= SCHEMAS_MAX) this.#passed.clear()
    this.#passed.add(schema)
    return schema
  }

  /** Outside a transaction a statement may fail, so the tables are listed only to explain that. */
  async #versionOf(query: Query): Promise<Version | undefined> {
    try {
      return (await query<Version>(READ_VERSION))[0]
    } catch (error) {
      if (isSchemaIncomplete(error) && this.#sessions === 'alike') await this.#readableSchema(query)
      throw error
    }
  }

  async #readableSchema(query: Query): Promise<string> {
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
    if (!tables.some(({ name }) => name === 'migration')) throw this.#outdated()
    return schema
  }

  #outdated(): StorageError {
    return new StorageError(
      'storage_missing',
      `${this.place} has the schema of an earlier release of MPREG, and a client does not migrate it: deploy a worker with this release first`,
    )
  }
}
