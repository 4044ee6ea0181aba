/** Extends many leases on triggers with one statement. They are among the cluster's pairs. */
import type { KeyValue } from '../../../core/storage/index.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { clusterHome } from '../../../core/storage/postgres/replicas.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { TRIGGER_LEASES } from '../trigger-namespaces.ts'

/** A worker may have moved to another node, which then stores a later expiry. */
const extendLeases = statement<
  { namespace: string; keys: string[]; expiriesMs: number[]; nowMs: number },
  KeyValue
>(`
  WITH extended AS (
    UPDATE mpreg.pair p SET expires = greatest(p.expires, given.expires)
    FROM unnest(@keys::text[], @expiriesMs::bigint[]) AS given (key, expires)
    WHERE namespace = @namespace AND p.key = given.key AND p.expires > @nowMs)
  SELECT key, value FROM mpreg.pair
  WHERE namespace = @namespace AND expires > @nowMs`)

export class TriggerLeaseTable {
  readonly #query: Query
  readonly #namespace: string

  constructor(query: Query, cluster: string) {
    this.#query = query
    this.#namespace = clusterHome(cluster) + TRIGGER_LEASES
  }

  /**
   * A lease that has expired or was removed does not come back.
   * @param expiriesMs The new expiry of each lease by its key, in Unix milliseconds.
   * @returns All leases of the cluster.
   */
  extend(expiriesMs: ReadonlyMap<string, number>, nowMs: number): Promise<KeyValue[]> {
    return extendLeases(this.#query, {
      namespace: this.#namespace,
      keys: [...expiriesMs.keys()],
      expiriesMs: [...expiriesMs.values()],
      nowMs,
    })
  }
}
