/** Reads the addresses of the running replicas, for a program that is no node. */
import { Database } from '../../../core/storage/postgres/database.ts'
import { asStorageError } from '../../../core/storage/postgres/postgres-error.ts'
import { type LiveReplica, listLiveReplicas } from '../../../core/storage/postgres/replicas.ts'

const NODE = '(command line)'
/** The SQLSTATE of a table that does not exist. */
const UNDEFINED_TABLE = '42P01'

/**
 * Changes nothing in the database. If no node has ever used it, the list is empty.
 * @param waitMs How long it keeps trying while the server admits no more connections.
 * @throws {StorageError} If the database cannot be read.
 */
export async function liveReplicas(url: string, waitMs?: number): Promise<LiveReplica[]> {
  const database = new Database({ url, node: NODE, connectionsMax: 2, onListening() {} })
  try {
    await database.open(waitMs)
    return await listLiveReplicas((sql, values = []) => database.query(sql, values))
  } catch (error) {
    if (Object(error).code === UNDEFINED_TABLE) return []
    throw asStorageError(error, database.place)
  } finally {
    await database.close()
  }
}
