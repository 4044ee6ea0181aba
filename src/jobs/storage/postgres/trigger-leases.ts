/** Extends many leases on triggers with one statement. They are among the cluster's pairs. */
import type { Query } from '../../../core/storage/postgres/query.ts'
import { clusterHome } from '../../../core/storage/postgres/replicas.ts'
import { statement } from '../../../core/storage/postgres/statement.ts'
import { TRIGGER_LEASES } from '../trigger-namespaces.ts'

/** A worker may have moved to another node, which then stores a later expiry. */
const extendLeases = statement<
  { namespace: string; keys: readonly string[]; nowMs: number; expiresMs: number },
  { key: string }
>(`
  UPDATE mpreg.pair SET expires = greatest(expires, @expiresMs)
  WHERE namespace = @namespace AND key = ANY (@keys::text[]) AND expires > @nowMs
  RETURNING key`)

export class TriggerLeaseTable {
  readonly #query: Query
  readonly #namespace: string

  constructor(query: Query, cluster: string) {
    this.#query = query
    this.#namespace = clusterHome(cluster) + TRIGGER_LEASES
  }

  /** Returns the keys of the extended leases. One that has expired or was removed stays gone. */
  async extend(keys: readonly string[], nowMs: number, expiresMs: number): Promise<string[]> {
    const given = { namespace: this.#namespace, keys, nowMs, expiresMs }
    return (await extendLeases(this.#query, given)).map(({ key }) => key)
  }
}
