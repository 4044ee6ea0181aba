/** Administers the database of a box office, which adds seats and tickets to `shop`. */
import type { Role } from '../harness/scenario.ts'
import { execute } from '../shop/surroundings.ts'

export function administer(role: Role, ...statements: string[]): Promise<void> {
  return execute('psql', role.databaseUrl, ...statements)
}

/** Changes a default of the application's role, and ends its idle sessions to apply it. */
export function alterRole(role: Role, setting: string): Promise<void> {
  return administer(
    role,
    `ALTER ROLE shop_app SET ${setting}`,
    `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
     WHERE usename = 'shop_app' AND state = 'idle'`,
  )
}
