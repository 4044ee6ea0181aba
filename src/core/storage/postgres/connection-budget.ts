/** Decides how many connections a node may have. The database belongs to the application. */
import type { PostgresConnection } from './connection.ts'

/**
 * One connection is reserved for heartbeats and leases, and one slow statement blocks no others.
 */
export const CONNECTIONS_MIN = 3
const CONNECTIONS_MAX = 10
/** The share of the admitted connections that all nodes together may take. */
const SHARE = 0.6
/** A pooler does not reveal its limit. This is the smallest one that is common. */
const ADMITTED_BY_POOLER = 15

/** @param nodes The number of live nodes that use the database, including this one. */
export function connectionBudget(
  { admitted, isDirect }: Pick<PostgresConnection, 'admitted' | 'isDirect'>,
  nodes: number,
): number {
  const all = isDirect ? admitted : Math.min(admitted, ADMITTED_BY_POOLER)
  return Math.max(CONNECTIONS_MIN, Math.min(CONNECTIONS_MAX, Math.floor((SHARE * all) / nodes)))
}
