/** Opens the pairs that a cluster's nodes share, for a thread that has no storage of its own. */
import { Database } from '../../../core/storage/postgres/database.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { clusterHome } from '../../../core/storage/postgres/replicas.ts'
import { SharedPairs } from '../../../core/storage/postgres/shared-pairs.ts'

interface Place {
  readonly url: string
  readonly cluster: string
  readonly node: string
}

/** The connections stay open until the thread ends. The schema must exist. */
export async function openClusterPairs({ cluster, node, url }: Place) {
  const database = new Database({ url, node, connectionsMax: undefined, onListening: () => {} })
  await database.open()
  const query: Query = (sql, values = []) => database.query(sql, values)
  return (namespace: string) => new SharedPairs(query, clusterHome(cluster) + namespace)
}
