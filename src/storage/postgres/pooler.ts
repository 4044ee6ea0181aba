/**
 * Detects whether a connection keeps its session on the server. Behind a pooler in transaction mode
 * it does not: each transaction may run in a different session, which other applications also use.
 * The probes only read, so they leave no state in such a session.
 */
import type { Pool, PoolClient } from 'pg'

/**
 * The order in which two connections ask for their session. It is irregular, so that no rotation of
 * a pooler's sessions can give each connection the same one every time.
 */
const PROBES = [0, 0, 1, 0, 1, 1, 1, 0, 0, 1, 0, 1] as const

export async function keepsSession(pool: Pool, client: PoolClient): Promise<boolean> {
  // At login, a server reports the process id of the session, whereas a pooler reports a fake one.
  if ((await sessionOf(client)) === client.processID) return true
  const other = await pool.connect()
  try {
    const sessions = [new Set<number>(), new Set<number>()] as const
    for (const index of PROBES) sessions[index].add(await sessionOf(index === 0 ? client : other))
    const [first, second] = sessions
    return first.size === 1 && second.size === 1 && first.isDisjointFrom(second)
  } finally {
    other.release()
  }
}

async function sessionOf(client: PoolClient): Promise<number> {
  const { rows } = await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
  return rows[0]?.pid ?? 0
}
