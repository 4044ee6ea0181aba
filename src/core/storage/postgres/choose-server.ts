/** Connects to the first server of a URL that accepts writes. */
import { StorageError } from '../errors.ts'
import type { PostgresConnection } from './connection.ts'
import type { Server, Servers } from './servers.ts'

/** A single server is chosen even if it is read-only, so that its statements report that. */
export async function chooseServer(
  { place, servers }: Pick<Servers, 'place' | 'servers'>,
  connect: (server: Server) => Promise<PostgresConnection>,
): Promise<[Server, PostgresConnection]> {
  const errors: unknown[] = []
  for (const server of servers) {
    try {
      const connection = await connect(server)
      if (!connection.isReadOnly || servers.length === 1) return [server, connection]
      await connection.end()
    } catch (error) {
      errors.push(error)
    }
  }
  // Prefer an error that a server sent, such as a wrong password. It is more useful than the
  // error for a server that is down.
  throw (
    errors.find((error) => 'severity' in Object(error)) ??
    errors[0] ??
    new StorageError('storage_unavailable', `${place} has no server that accepts writes`)
  )
}
