/** Says how to end a session that holds a lock, because not every user may do that. */
import type { LockingSession } from './lock-queues.ts'

/** Returns the statement that ends a session, and who may run it. */
export function howToEnd({ isOfSuperuser, pid, prepared, user }: LockingSession): string {
  if (prepared)
    return `ROLLBACK PREPARED ${prepared.gid}, in the database ${prepared.database} as user ${user} or a superuser`
  const who =
    isOfSuperuser || user === null
      ? 'a superuser'
      : `user ${user} or one with the role pg_signal_backend`
  return `SELECT pg_terminate_backend(${pid}) as ${who}`
}
