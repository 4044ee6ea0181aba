import { StorageError } from '../../../core/storage/errors.ts'
import { Database } from '../../../core/storage/postgres/database.ts'
import { asStorageError } from '../../../core/storage/postgres/postgres-error.ts'
import { KEY_PATTERN, type KeyUse } from '../key-use.ts'

/** The statements of a node have a time limit, which a large database may exceed. */
const SEARCH_MS = 24 * 60 * 60 * 1_000
const UNDEFINED_TABLE = '42P01'

/** It is one statement, because running nodes move values from one table to another. */
const SEARCH = `
  SELECT found[1] AS key, q.cluster, q.name AS queue, count(*)::float8 AS values, min(example) AS example
  FROM (
    SELECT queue, 'job ' || name AS example, t::text AS text FROM mpreg.job t
    UNION ALL SELECT queue, 'job ' || job, t::text FROM mpreg.job_part t
    UNION ALL SELECT queue, 'job ' || job, t::text FROM mpreg.pending_signal t
    UNION ALL SELECT queue, 'message ' || name, t::text FROM mpreg.message t
    UNION ALL SELECT queue, 'schedule ' || name COLLATE "C", t::text FROM mpreg.schedule t
  ) stored
  JOIN mpreg.queue q ON q.number = stored.queue,
  regexp_matches(stored.text, $1, 'g') found
  GROUP BY 1, 2, 3
  ORDER BY 1, 2, 3`

/**
 * Searches the queues of all clusters, and changes nothing.
 * @throws {StorageError} If the database cannot be read.
 */
export async function keyUsesAt(url: string): Promise<{ place: string; uses: KeyUse[] }> {
  const database = new Database({
    url,
    node: '(command line)',
    connectionsMax: 2,
    onListening() {},
  })
  const { place } = database
  try {
    await database.open()
    const uses = await database.withConnection((one) =>
      one.query<KeyUse>(SEARCH, [KEY_PATTERN], SEARCH_MS),
    )
    return { place, uses }
  } catch (error) {
    throw searchError(error, place)
  } finally {
    await database.close()
  }
}

function searchError(cause: unknown, place: string): unknown {
  if (Object(cause).code !== UNDEFINED_TABLE) return asStorageError(cause, place)
  const text = `${place} lacks the tables of MPREG. Check the URL`
  return new StorageError('storage_missing', text, { cause })
}
