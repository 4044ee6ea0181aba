/**
 * Decides whose state a replica's pairs are. A replica never returns under its name, so what must
 * outlive it is stored for the whole cluster, and the rest is deleted after it has ended.
 */
import type { SharedStorage } from '../../storage/index.ts'

const CLUSTER_NAMESPACES: ReadonlySet<string> = new Set([
  'baselines',
  'silences',
  'tokens.known',
  'tokens.revoked',
  'users.revoked',
])

export function withClusterKeys(storage: SharedStorage): SharedStorage {
  const of = (namespace: string) =>
    CLUSTER_NAMESPACES.has(namespace) ? storage.replicas.clusterKeys : storage.keys
  const keys: SharedStorage['keys'] = {
    get: (...args) => of(args[0]).get(...args),
    put: (...args) => of(args[0]).put(...args),
    remove: (...args) => of(args[0]).remove(...args),
    list: (...args) => of(args[0]).list(...args),
    page: (...args) => of(args[0]).page(...args),
  }
  return Object.create(storage, { keys: { value: keys } })
}
